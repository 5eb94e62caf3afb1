// Package robustness runs the schedules of hack/robustness on the rig. Use make robustness.
package robustness
