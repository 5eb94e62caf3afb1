package v1alpha1

// ReasonTooLarge means that addresses times ports times real servers, with their health checks, exceed the limit
// for one VirtualServer. Directors refuse the VirtualServer if its realServers alone exceed it. Otherwise they
// leave out the pods and endpoints that do not fit.
const ReasonTooLarge = "TooLarge"
