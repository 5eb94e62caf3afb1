package forwarding

import (
	"reflect"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestEveryFieldIsADirectorSettingOrWorksWithKubeProxy(t *testing.T) {
	// These fields are no reason to keep a Service with the directors.
	harmless := []string{
		// They describe the Service, or the manager has decided them.
		"DirectorPoolName", "Addresses", "Ports", "SourceRanges", "InternalClients", "ForwardingMethod", "ServiceName",
		// kube-proxy has an equivalent.
		"Persistence", "Drain",
		// They modify another setting, or only the directors' own forwarding.
		"SchedulerFlags", "NAT", "OnFailure", "WhenAllFail", "FlowCache", "Quorum",
		// The API server refuses them beside serviceName.
		"NodeSelector", "Floating",
	}
	example := fields.Filled[v1alpha1.VirtualServerSpec]()
	example.PassiveDetection, example.OnNodeFailure = v1alpha1.PassiveDetectionEnabled, v1alpha1.OnFailureRemove
	for field, value := range reflect.ValueOf(example).Fields() {
		spec := v1alpha1.VirtualServerSpec{Scheduler: v1alpha1.SchedulerRoundRobin}
		reflect.ValueOf(&spec).Elem().FieldByIndex(field.Index).Set(value)
		if setting := DirectorSetting(&spec); (setting == "") != slices.Contains(harmless, field.Name) {
			t.Errorf("spec.%s must be either in DirectorSetting in controllers/service/forwarding/stored.go, "+
				"if kube-proxy lacks it, or in this test's list of harmless fields", field.Name)
		}
	}
}
