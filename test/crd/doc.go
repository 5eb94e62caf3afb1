// Package crd tests the generated CustomResourceDefinitions. Tests with the build tag envtest
// validate objects against a real API server; start with rules_test.go. The other tests inspect the
// schemas.
package crd
