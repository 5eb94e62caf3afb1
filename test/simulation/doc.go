// Package simulation tests the roles and announcements of real directors, in the simulation of hack/simulation.
package simulation
