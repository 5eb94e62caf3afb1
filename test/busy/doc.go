// Package busy tests on the rig that a removed server loses even its busiest clients.
//
// The kernel deletes a connection entry with its next tick, so only a packet between two ticks can save the entry. The
// guest of package rig wakes its programs at ticks. These scenarios therefore have a guest of their own, with precise timers.
package busy
