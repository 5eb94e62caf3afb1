// Package soak tests on the rig that nothing grows with traffic and takeovers. TestSoak of package native replaces many
// more objects, but has no IPVS. This test has a package of its own, so that only make test-soak runs it.
package soak
