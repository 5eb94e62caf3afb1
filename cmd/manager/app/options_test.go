package app

import (
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
)

func TestDefaultsAndExplicitChoices(t *testing.T) {
	if o, err := parse(nil); err != nil || o.internalClients != forwarding.Auto || !o.excludedStandby {
		t.Errorf("got %s, %t and the error %v, want Auto and an excluded standby", o.internalClients, o.excludedStandby, err)
	}
	o, err := parse([]string{"--internal-clients=Directors", "--excluded-standby=false"})
	if err != nil || o.internalClients != forwarding.Directors || o.excludedStandby {
		t.Errorf("got %s, %t and the error %v, want Directors and no excluded standby", o.internalClients, o.excludedStandby, err)
	}
}

func TestExtraClasses(t *testing.T) {
	o, err := parse([]string{"--extra-classes=metallb,io.cilium/l2-announcer"})
	if want := []string{"metallb", "io.cilium/l2-announcer"}; err != nil || !slices.Equal(o.extraClasses, want) {
		t.Errorf("got %v and error %v, want %v", o.extraClasses, err, want)
	}
	if _, err := parse([]string{"--extra-classes=two words"}); err == nil {
		t.Error("an invalid class was accepted")
	}
}

func TestServicesForwardingMethod(t *testing.T) {
	for value, valid := range map[string]bool{"": true, "ClusterProxy": true, "DR": false, "kube-proxy": false} {
		o, err := parse([]string{"--services-forwarding-method=" + value})
		if (err == nil) != valid || string(o.forwardingMethod) != value {
			t.Errorf("%q gives %q and the error %v", value, o.forwardingMethod, err)
		}
	}
}

func TestDirectorAffinity(t *testing.T) {
	const valid = `{"nodeSelectorTerms": [{"matchExpressions": [{"key": "edge", "operator": "Exists"}]}]}`
	if o, err := parse([]string{"--director-affinity", valid}); err != nil || o.directorAffinity == nil {
		t.Errorf("a valid affinity gives %v and the error %v", o.directorAffinity, err)
	}
	for _, invalid := range []string{"edge=true", "{}", `{"nodeSelectorTerms": [{"matchExpressions": [{"key": "edge", "operator": "Is"}]}]}`} {
		if _, err := parse([]string{"--director-affinity", invalid}); err == nil {
			t.Errorf("the affinity %s is accepted", invalid)
		}
	}
}
