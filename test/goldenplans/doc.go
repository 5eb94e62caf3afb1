// Package goldenplans holds golden tests for package plan. Each file in testdata has Kubernetes
// objects as YAML, and the planned state, checks and rejections as text. goldenplans_test.go
// describes the format; run the test with -update to rewrite the expected output.
package goldenplans
