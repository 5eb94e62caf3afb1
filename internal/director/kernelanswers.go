package director

import (
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arming"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// failStatic returns the state of the rules on all announcement interfaces.
func (s *session) failStatic() arming.Status {
	status := arming.Status{Unavailable: s.cfg.Network.FailStatic == nil}
	for _, l := range s.links.all() {
		status = status.Or(l.armer.Status())
	}
	return status
}

// kernelAnswers reports whether the kernel answers every request for a VIP, by rules or by a copy.
func (s *session) kernelAnswers() bool {
	_, _, _, hasCopies := s.Plans.Store.Counts()
	return hasCopies || s.failStatic().Answers
}

func (s *session) answering(view *state.View, isActive bool) conditions.Answering {
	switch needsCopies := s.failStatic().Unavailable; {
	case s.kernelAnswers():
		return conditions.AnsweringAlone
	case !isActive:
		return conditions.AnsweringStandby
	case needsCopies && view.Host.Facts.AdoptsAddresses():
		return conditions.AnsweringUnsafe
	case needsCopies && view.Pool.BGP.RestrictsL2():
		return conditions.AnsweringRestricted
	default:
		return conditions.AnsweringPeer
	}
}
