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
          RealServerNode tells which pods of one node the real-server agent there has
          prepared. It is made and written by that agent, is named as its node and goes
          with it. A director sends nothing for a VIP to a pod that is not listed here
          with it.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: spec says which node this is of.
            properties:
              nodeName:
                description: nodeName is the node that the agent runs on.
                maxLength: 253
                minLength: 1
                type: string
            required:
            - nodeName
            type: object
            x-kubernetes-validations:
            - message: spec cannot be changed
              rule: self == oldSelf
          status:
            description: status is what the agent reports of the node's pods.
            properties:
              addresses:
                description: |-
                  addresses are the addresses of all interfaces of the node, with their prefix
                  lengths, such as 192.168.11.31/24. VIPs, loopback and link-local addresses are
                  left out. If there are more than 64, the rest is left out too.
                items:
                  maxLength: 49
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              capabilities:
                description: |-
                  capabilities are the behaviors that the agent has enabled because all directors support
                  them. Directors use a behavior for this node only while it is listed here.
                items:
                  description: |-
                    Capability names a behavior that directors and agents can use only together. Each of them
                    lists its capabilities in its status, so that old and new versions agree during an upgrade.
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: set
              conditions:
                description: conditions are Ready and ConnectionsTracked.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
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
              counts:
                description: counts are how many pods there are of each kind.
                properties:
                  networkNamespaces:
                    description: |-
                      networkNamespaces is in how many network namespaces the agent keeps VIPs and
                      sysctls, or has yet to put them back. The node's own counts if pods in the
                      node's network have VIPs. An uninstallation waits until it is 0, or not set.
                    format: int32
                    minimum: 0
                    type: integer
                  pods:
                    description: pods is how many are to have VIPs.
                    format: int32
                    minimum: 0
                    type: integer
                  prepared:
                    description: prepared is how many have all of those that they
                      are to have.
                    format: int32
                    minimum: 0
                    type: integer
                required:
                - pods
                - prepared
                type: object
              handOnProblem:
                description: |-
                  handOnProblem is why the node hands connections on to none of its pods although some are
                  real servers, and what helps. It is empty if nothing keeps it from that.
                maxLength: 512
                minLength: 1
                type: string
              handedOnPods:
                description: |-
                  handedOnPods are the UIDs, in order, of the node's pods that the agent knows for these
                  VirtualServers. Directors send the node nothing for others: while no agent runs, nobody
                  tells the node of new pods.
                items:
                  maxLength: 128
                  type: string
                maxItems: 1024
                type: array
                x-kubernetes-list-type: set
              pods:
                description: pods are the pods that are to have VIPs, or have them,
                  ordered by uid.
                items:
                  description: PreparedPod is a pod and the VIPs that it has.
                  properties:
                    addresses:
                      description: addresses are the VIPs that the pod has on its
                        lo, and is silent about.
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
                        podAddresses are the addresses of that network namespace. What is sent to
                        another address of the pod would meet a namespace that is not prepared.
                      items:
                        maxLength: 45
                        type: string
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: set
                    problem:
                      description: problem says why a VIP that is wanted is missing
                        above, in words.
                      maxLength: 256
                      type: string
                    reason:
                      description: |-
                        reason is OwnNetworkStack if the pod can never have a VIP, because its
                        container runtime gives it a network stack of its own. Otherwise it is empty.
                      maxLength: 64
                      type: string
                    sandbox:
                      description: |-
                        sandbox is the container runtime's name of the network namespace that was
                        prepared. A pod whose sandbox was made anew is prepared anew.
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
              virtualServers:
                description: |-
                  virtualServers are those whose connections the node hands on to pods of its own, as
                  NAMESPACE/NAME, in order. Directors send the node nothing for others.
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
        - message: a RealServerNode must be named as its node
          rule: self.metadata.name == self.spec.nodeName
    served: true
    storage: true
    subresources:
      status: {}
