---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: realservernodes.lvs-operator.io
spec:
  group: lvs-operator.io
  names:
    categories:
    - lvs
    kind: RealServerNode
    listKind: RealServerNodeList
    plural: realservernodes
    shortNames:
    - rsn
    singular: realservernode
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.counts.pods
      name: Pods
      type: integer
    - jsonPath: .status.counts.prepared
      name: Prepared
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          RealServerNode reports which pods on a node are prepared to receive traffic. The node's agent creates and updates it. It has the node's name and is deleted with the node. Directors send traffic only to pods that it lists.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object. Servers should convert recognized schemas to the latest internal value, and may reject unrecognized values. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents. Servers may infer this from the endpoint the client submits requests to. Cannot be updated. In CamelCase. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: spec identifies the node.
            properties:
              nodeName:
                description: nodeName is the name of the node that the agent runs
                  on.
                maxLength: 253
                minLength: 1
                type: string
            required:
            - nodeName
            type: object
            x-kubernetes-validations:
            - message: spec is immutable
              rule: self == oldSelf
          status:
            description: status is the observed state of the node and its pods.
            properties:
              addresses:
                description: |-
                  addresses are up to 64 addresses of the node's interfaces, with prefix lengths, such as 192.168.11.31/24. VIPs, loopback addresses and link-local addresses are omitted. Directors know the node by the first address on their network, so that one stays first while it exists.
                items:
                  maxLength: 49
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              capabilities:
                description: |-
                  capabilities are the behaviors that the agent supports. Version 0.9.0 uses them only on nodes that list them.
                items:
                  description: |-
                    Capability names a behavior of a director or an agent. Each lists its capabilities in its status, because version 0.9.0 reads them during a rolling update, and disables what is missing.
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: set
              conditions:
                description: conditions are Ready, ConnectionsTracked and FlowCache.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition. This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              conntrack:
                description: |-
                  conntrack is Dropping while the node drops new connections because its conntrack table is full. Directors then ignore the timeouts of their health checks of the node's pods. Otherwise it is empty.
                maxLength: 64
                type: string
              counts:
                description: counts summarizes the pods that use direct routing.
                properties:
                  networkNamespaces:
                    description: |-
                      networkNamespaces is the number of network namespaces that the agent has changed and not yet restored. It includes the node's own if hostNetwork pods have VIPs. Uninstallation waits until it is 0 or unset.
                    format: int32
                    minimum: 0
                    type: integer
                  pods:
                    description: pods is the number of pods that need VIPs.
                    format: int32
                    minimum: 0
                    type: integer
                  prepared:
                    description: prepared is the number of pods that have all their
                      VIPs.
                    format: int32
                    minimum: 0
                    type: integer
                required:
                - pods
                - prepared
                type: object
              egress:
                description: egress lists the VirtualServers from whose addresses
                  pods of this node open connections, sorted by name.
                items:
                  description: NodeEgress is an agent's report on a VirtualServer
                    whose egress selects pods of its node.
                  properties:
                    finishingPods:
                      description: |-
                        finishingPods are the sorted UIDs of the pods that are no longer selected, and still have TCP connections from the VIP. The node keeps its range until those have ended.
                      items:
                        maxLength: 128
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    message:
                      description: message explains the reason. Without one, it describes
                        the connections that do not have the VIP.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    observedGeneration:
                      description: observedGeneration is the generation of the VirtualServer
                        that the node has applied.
                      format: int64
                      minimum: 1
                      type: integer
                    pods:
                      description: pods are the sorted UIDs of the pods whose connections
                        the node translates.
                      items:
                        maxLength: 128
                        type: string
                      maxItems: 1024
                      type: array
                      x-kubernetes-list-type: atomic
                    ports:
                      description: ports are the source ports of the node's new connections.
                      properties:
                        first:
                          description: first is the lowest port.
                          format: int32
                          maximum: 65535
                          minimum: 4096
                          type: integer
                        last:
                          description: last is the highest port.
                          format: int32
                          maximum: 65535
                          minimum: 4096
                          type: integer
                      required:
                      - first
                      - last
                      type: object
                    reason:
                      description: reason is that of the condition EgressReady. It
                        is empty if egress works on this node.
                      maxLength: 64
                      minLength: 1
                      type: string
                    reservedPorts:
                      description: |-
                        reservedPorts include ports, and those that older connections may use. Directors return replies only for these, except where the VIP serves a port. Defaults to ports.
                      properties:
                        first:
                          description: first is the lowest port.
                          format: int32
                          maximum: 65535
                          minimum: 4096
                          type: integer
                        last:
                          description: last is the highest port.
                          format: int32
                          maximum: 65535
                          minimum: 4096
                          type: integer
                      required:
                      - first
                      - last
                      type: object
                    virtualServer:
                      description: virtualServer has the form NAMESPACE/NAME.
                      maxLength: 317
                      minLength: 1
                      type: string
                  required:
                  - virtualServer
                  type: object
                maxItems: 1024
                type: array
                x-kubernetes-list-type: atomic
              handOnProblem:
                description: |-
                  handOnProblem explains why the node cannot forward connections to any of its pods, and how to fix it. It is empty if there is no problem.
                maxLength: 512
                minLength: 1
                type: string
              handedOnPods:
                description: |-
                  handedOnPods are the sorted UIDs of the pods to which the node forwards connections. Directors ignore other pods on the node, such as those created while the agent is down.
                items:
                  maxLength: 128
                  type: string
                maxItems: 1024
                type: array
                x-kubernetes-list-type: set
              pods:
                description: pods are the pods that need or have VIPs for direct routing,
                  sorted by UID.
                items:
                  description: PreparedPod describes a pod and the VIPs that the agent
                    has added to it.
                  properties:
                    addresses:
                      description: addresses are the VIPs on the pod's loopback interface.
                        The pod does not answer ARP for them.
                      items:
                        maxLength: 45
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    name:
                      description: name is the pod's name.
                      maxLength: 253
                      type: string
                    namespace:
                      description: namespace is the pod's namespace.
                      maxLength: 63
                      type: string
                    podAddresses:
                      description: |-
                        podAddresses are the IP addresses of the prepared sandbox. Directors send traffic only to these addresses of the pod.
                      items:
                        maxLength: 45
                        type: string
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: set
                    problem:
                      description: problem is a human-readable explanation of why
                        a required VIP is missing.
                      maxLength: 256
                      type: string
                    reason:
                      description: |-
                        reason is OwnNetworkStack if the pod's runtime has a separate network stack, so the pod can never have a VIP. Otherwise it is empty.
                      maxLength: 64
                      type: string
                    sandbox:
                      description: |-
                        sandbox is the container runtime's ID of the prepared pod sandbox. A recreated sandbox must be prepared again.
                      maxLength: 128
                      type: string
                    uid:
                      description: uid is the pod's UID.
                      maxLength: 128
                      minLength: 1
                      type: string
                  required:
                  - uid
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - uid
                x-kubernetes-list-type: map
              reversePathFilters:
                description: reversePathFilters are the rules in the node's firewall
                  that drop IPv6 connections to its pods.
                items:
                  description: ReversePathFilter is a rule in a node's firewall that
                    drops IPv6 connections to the node's pods.
                  properties:
                    addresses:
                      description: addresses are the affected VIPs, sorted.
                      items:
                        maxLength: 45
                        type: string
                      maxItems: 1024
                      type: array
                      x-kubernetes-list-type: atomic
                    message:
                      description: message names the filter, the interface and the
                        remedy.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    reason:
                      description: reason is ReversePathFiltered, or PossiblyFiltered
                        if some or all clients may pass.
                      maxLength: 64
                      type: string
                  required:
                  - message
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              unnumberedNetworks:
                description: |-
                  unnumberedNetworks are up to 64 networks to which the node has a link route, on an interface without an address of that family. Services can get addresses from them.
                items:
                  maxLength: 49
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              virtualServers:
                description: |-
                  virtualServers are the VirtualServers, as sorted NAMESPACE/NAME strings, whose connections the node forwards to its pods. Directors use the forwarding method Node on this node only for these.
                items:
                  maxLength: 317
                  type: string
                maxItems: 4096
                type: array
                x-kubernetes-list-type: set
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must equal spec.nodeName
          rule: self.metadata.name == self.spec.nodeName
    served: true
    storage: true
    subresources:
      status: {}
