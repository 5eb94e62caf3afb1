// Package modules tests directors and nodes whose kernel lacks a module, or has other settings that no namespace
// confines. The tests unload and hide modules, so hack/kerneltest runs them in a separate guest and never on the
// host. Start with block in block_guest_test.go.
package modules
