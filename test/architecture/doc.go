// Package architecture tests the structure of the module: transitive dependencies, which the linter
// does not follow, and the size of types, packages and files.
package architecture
