// Package released checks the current source against a snapshot of the last release: its names, manifests, chart
// values and stored state. A failure means that a change breaks users, so never edit testdata to make a test pass.
// docs/dev/releasing.md describes the snapshot.
package released
