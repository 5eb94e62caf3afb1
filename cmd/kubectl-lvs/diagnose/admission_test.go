package diagnose

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func rejected(reason string) change {
	return func(s *site) {
		s.vs.Status.Conditions[0].Status = "False"
		s.vs.Status.Conditions[0].Reason = reason
	}
}

func TestAddressThatCannotBeUsed(t *testing.T) {
	addressIsReserved := rejected(v1alpha1.ReasonAddressReserved)
	wantResults(t, []siteCase{
		{
			name:      "a claimed address may be answered by a cloud",
			changes:   []change{rejected(v1alpha1.ReasonAddressClaimed)},
			wantCause: "AddressClaimed",
			wantText:  "a cloud or proxy ARP",
		},
		{
			name:      "a reserved address may have been left on a node",
			changes:   []change{addressIsReserved},
			wantCause: "AddressReserved",
			wantText:  "remove it from that node",
		},
		{
			name:      "a reserved address of a Service is changed in the Service",
			changes:   []change{ofService, addressIsReserved},
			wantCause: "AddressReserved",
			wantText:  "edit service web",
		},
		{
			name:      "a used address of a Service is changed in the Service",
			changes:   []change{ofService, rejected(v1alpha1.ReasonAddressInUse)},
			wantCause: "AddressInUse",
			wantText:  "edit service web",
		},
	})
}
