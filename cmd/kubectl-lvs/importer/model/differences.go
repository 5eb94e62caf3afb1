package model

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// reportDifferences warns about the settings that are imported as they are, but may not behave as the user expects.
func reportDifferences(report source.Report, at source.Pos, spec *v1alpha1.VirtualServerSpec) {
	if spec.Persistence != nil {
		report.Warnf(at, "persistent clients leave a real server that has weight 0 or is quiesced, whereas Linux keeps them by default; "+
			"to keep them, set the chart value pool.ipvs.persistenceAtZeroWeight to Keep, which affects all VirtualServers of the pool")
	}
	// UDP flows are not drained.
	drains := slices.ContainsFunc(spec.Ports, func(p v1alpha1.Port) bool { return p.Protocol != v1alpha1.ProtocolUDP })
	if spec.SorryServer != nil && drains {
		report.Warnf(at, "the sorry server keeps its open connections for up to 30 s after the real servers return; "+
			"if both must never be in use at once, as with a standby database, set drain.timeout to 0s")
	}
	for _, check := range spec.HealthChecks {
		if ignoresBody(check) {
			report.Warnf(at, "the HTTP check reads only the headers, so a page that hangs after them passes; "+
				`to read the page too, set http.body.matches to "^"`)
		}
	}
}

func ignoresBody(check v1alpha1.HealthCheck) bool {
	return check.HTTP != nil && check.HTTP.Body == nil && check.HTTP.Method != "HEAD"
}
