package netstate

import "errors"

// Progress tracks the operations of one key's Diff as they are applied, and determines which ones
// to skip after a failure. State starts as the observed state and is kept up to date.
//
// A service depends only on its VIP, so its failure does not stop other services. A marked service
// and its unmarked counterpart count as one, under the unmarked key, because one replaces the
// other.
type Progress struct {
	State State
	// errs holds all failures, and refused the first one of each service.
	errs    []error
	refused map[ServiceKey]error
	// stuck are the services whose remaining operations are skipped.
	stuck map[ServiceKey]struct{}
	// halted means that all remaining operations are skipped.
	halted bool
}

// Allows reports whether an operation may be applied, given the failures so far.
func (p *Progress) Allows(op Op) bool {
	service, ofService := subject(op)
	switch {
	case p.halted:
		return false
	case ofService:
		_, stuck := p.stuck[service]
		return !stuck
	case len(p.stuck) == 0:
		return true
	}
	if guard, isGuard := op.(GuardChange); isGuard && guard.Verb != Del {
		return true
	}
	address, isAddress := op.(AddressChange)
	if !isAddress || address.Verb == Del {
		// The VIP and its guard entry must outlast every service.
		return false
	}
	// On any other link, the address makes the kernel answer ARP for the VIP. That would attract clients in vain
	// unless at least one service works.
	return address.Entry.Link == DummyLink || p.Usable()
}

// Done records that an operation was applied.
func (p *Progress) Done(op Op) { p.State.Apply(op) }

// Failed records that an operation failed.
func (p *Progress) Failed(op Op, err error) {
	p.errs = append(p.errs, err)
	service, ofService := subject(op)
	if !ofService || p.unguarded(op) {
		p.halted = true
		return
	}
	if p.refused == nil {
		p.refused, p.stuck = map[ServiceKey]error{}, map[ServiceKey]struct{}{}
	}
	if _, known := p.refused[service]; !known {
		p.refused[service] = err
	}
	// A service that could not be edited still exists, and needs its destinations.
	if change, isService := op.(ServiceChange); !isService || change.Verb != Set {
		p.stuck[service] = struct{}{}
	}
}

// unguarded reports whether op is a guard change while the VIP has no guard entry yet. After its
// failure, adding that entry could cut off a working service, and the VIP must not be added without
// it. A service whose source ranges failed is cut off on purpose.
func (p *Progress) unguarded(op Op) bool {
	change, isGuard := op.(GuardChange)
	_, drops := p.State.Guard[GuardKey{VIP: change.Entry.VIP}]
	return isGuard && !drops && !change.Entry.Qualifies()
}

// Halt skips all remaining operations.
func (p *Progress) Halt() { p.halted = true }

// Err returns all failures, or nil.
func (p *Progress) Err() error { return errors.Join(p.errs...) }

// Refused returns the first error of each failed service. It is nil if none failed, or if the whole
// key did.
func (p *Progress) Refused() map[ServiceKey]error {
	if p.halted {
		return nil
	}
	return p.refused
}

// Usable reports whether the VIP has at least one service that is complete, apart from a failed
// edit.
func (p *Progress) Usable() bool {
	for service := range p.State.Services {
		if _, stuck := p.stuck[service.Unmarked()]; !stuck && !p.halted {
			return true
		}
	}
	return false
}

// subject returns the service that an operation concerns, or false if it concerns the VIP.
func subject(op Op) (ServiceKey, bool) {
	switch change := op.(type) {
	case ServiceChange:
		return change.Entry.Unmarked(), true
	case DestinationChange:
		return change.Entry.Service.Unmarked(), true
	case GuardChange:
		return change.Entry.service().Unmarked(), change.Entry.isService()
	default:
		return ServiceKey{}, false
	}
}
