// Package docs tests the documentation: its links, its chart values, the completeness of its reference pages and,
// with the build tag envtest, its manifests. markdown_test.go has the shared parser.
package docs
