package v1alpha1

// AnnotationRemoval on a DirectorPool signals an uninstallation. Its value is the UID of the
// director DaemonSet. That DaemonSet's directors leave the pool and restore their nodes; directors
// of a later installation ignore it. `director uninstall` sets it, and the operator never removes
// it. The empty value, which the chart sets, has no effect.
const AnnotationRemoval = "lvs-operator.io/removal"

// AnnotationAllowUninstall with the value "true" lets the operator be uninstalled although the annotated
// VirtualServer is the VIP of the API server.
const AnnotationAllowUninstall = "lvs-operator.io/allow-uninstall"

// AnnotationUninstallHook has the value "false" on the DaemonSets of a chart release that has no uninstall hook.
const AnnotationUninstallHook = "lvs-operator.io/uninstall-hook"
