package diagnose

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// The diagnosis reads typed fields, because messages may change. This file derives those fields for
// directors up to 0.3.0, which send none. Their messages can no longer change.

// causeOf also works for a server from a status, whose reason starts with the cause by the API's contract.
func causeOf(server *telemetry.Server) string {
	prefix, _, _ := strings.Cut(server.Reason, ":")
	return cmp.Or(server.Cause, prefix)
}

// natCommand returns the command for the causes RepliesDropped and FTPHelperLoaded, or "".
func natCommand(server *telemetry.Server) string {
	_, allow, _ := strings.Cut(server.Reason, "; allow them: ")
	_, unload, _ := strings.Cut(server.Reason, "; unload it: ")
	return cmp.Or(server.Command, allow, unload)
}

func firewallCommand(chain *telemetry.Chain) string {
	_, command, _ := strings.Cut(chain.Advice, ": ")
	return cmp.Or(chain.Command, command)
}

// reportsConflict reports whether a director has seen a host outside the pool answer for a VIP.
func reportsConflict(status *v1alpha1.DirectorStatus, vip netip.Addr) bool {
	vips := status.ConflictingAddresses
	c := conditionOf(status.Conditions, v1alpha1.ConditionAddressConflict)
	if len(vips) == 0 {
		vips = strings.FieldsFunc(c.Message, func(r rune) bool { return strings.ContainsRune(" ,;()", r) })
	}
	return c.Reason == v1alpha1.ReasonAddressClaimed && slices.Contains(vips, vip.String())
}
