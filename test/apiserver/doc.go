// Package apiserver starts a real API server with the operator's CustomResourceDefinitions, for
// tests with the build tag envtest. Use New for one test, or Main for a whole package.
package apiserver
