package netdev

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestRankOf(t *testing.T) {
	for name, tc := range map[string]struct {
		flags int
		want  netstate.AddressRank
	}{
		"static":                      {unix.IFA_F_PERMANENT, netstate.PermanentAddress},
		"static, just added":          {unix.IFA_F_PERMANENT | unix.IFA_F_TENTATIVE, netstate.PermanentAddress},
		"DHCP":                        {0, netstate.LeasedAddress},
		"SLAAC":                       {unix.IFA_F_MANAGETEMPADDR | unix.IFA_F_STABLE_PRIVACY, netstate.LeasedAddress},
		"keepalived":                  {unix.IFA_F_PERMANENT | unix.IFA_F_SECONDARY, netstate.TransientAddress},
		"privacy":                     {unix.IFA_F_TEMPORARY, netstate.TransientAddress},
		"of a withdrawn prefix":       {unix.IFA_F_DEPRECATED, netstate.TransientAddress},
		"in use by another host, too": {unix.IFA_F_PERMANENT | unix.IFA_F_DADFAILED, netstate.TransientAddress},
	} {
		if got := RankOf(tc.flags); got != tc.want {
			t.Errorf("%s: rank %d, want %d", name, got, tc.want)
		}
	}
}
