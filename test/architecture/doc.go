// Package architecture tests the structure of the module: transitive dependencies, which the linter
// does not follow, the length of files, and package comments.
package architecture
