// Package docs tests the documentation: its links, its chart values and,
// with the build tag envtest, its manifests. markdown_test.go has the shared parser.
package docs
