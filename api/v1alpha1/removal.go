package v1alpha1

// AnnotationRemoval on a DirectorPool signals an uninstallation. Its value is the UID of the
// director DaemonSet. That DaemonSet's directors leave the pool and restore their nodes; directors
// of a later installation ignore it. `director uninstall` sets it, and the operator never removes
// it.
const AnnotationRemoval = "lvs-operator.io/removal"
