// Package artifacts tests the output of make release as a user would install it, without a cluster.
// make test-release runs it, and then TestRelease of test/e2e.
package artifacts
