package v1alpha1

// AnnotationChosenDirector marks a Node that the manager has labeled as a director node. The
// manager labels nodes only while no user has, and removes its labels again.
const AnnotationChosenDirector = "lvs-operator.io/chosen-director"
