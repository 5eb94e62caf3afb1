// Package lifecycle is the part of the robustness suite that replaces things instead of breaking them: pods,
// nodes, objects and etcd. See docs/dev/robustness.md.
package lifecycle
