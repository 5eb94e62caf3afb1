// Package keepalived reads keepalived.conf as keepalived 2 does, and reports where that differs from
// the file's apparent intent.
//
// The preprocessor turns files into statements, and the parser arranges them by the table in
// keywords.go. The remaining files read the nodes that have an equivalent; every other node is reported.
package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const maxHosts = 16

// Read returns a Config for each of the hosts that share a file through conditions such as "@lb1".
// Without configIDs, it uses the names in the conditions.
func Read(file source.File, configIDs []string, loader *source.Loader, report source.Report) (configs []*model.Config, err error) {
	if len(configIDs) == 0 {
		if configIDs, err = findHosts(file, *loader); err != nil {
			return nil, err
		}
	}
	start := source.Pos{File: file.Name, Line: 1}
	for _, id := range configIDs {
		p, err := preprocess(file, id, loader, report)
		if err != nil {
			return nil, err
		}
		if len(p.configIDs) > 0 {
			report.Notef(start, "the conditions are evaluated for %s; --config-id selects the hosts", cmp.Or(id, "any other host"))
		}
		root, err := parse(p.statements, report)
		if err != nil {
			return nil, err
		}
		config := &model.Config{Pos: start}
		if err := readVirtualServers(root, config); err != nil {
			return nil, err
		}
		routers, err := readRouters(root, *config)
		if err != nil {
			return nil, err
		}
		root.reportUnread()
		configs = append(configs, routers...)
	}
	return configs, nil
}

// findHosts returns the names in a file's conditions. A single name implies a peer, which is "". The
// loader is a copy, so that this pass does not count toward its limits.
func findHosts(file source.File, loader source.Loader) ([]string, error) {
	p, err := preprocess(file, "", &loader, source.Report{})
	ids := slices.Sorted(maps.Keys(p.configIDs))
	switch {
	case len(ids) == 0:
		return []string{""}, err
	case len(ids) == 1:
		return append(ids, ""), nil
	case len(ids) > maxHosts:
		return nil, fmt.Errorf("%s: the conditions exceed the limit of %d hosts; select some with --config-id", file.Name, maxHosts)
	}
	// An error that applies to a named host occurs again when the file is read for it.
	return ids, nil
}
