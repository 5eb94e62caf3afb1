// Package modules tests directors and nodes whose kernel lacks a module. The tests unload and
// hide modules, so hack/kerneltest runs them in a guest of their own and never on the host.
package modules
