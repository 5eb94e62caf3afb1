---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: directors.lvs-operator.io
spec:
  group: lvs-operator.io
  names:
    kind: Director
    listKind: DirectorList
    plural: directors
    shortNames:
    - dir
    singular: director
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.directorPoolName
      name: Pool
      type: string
    - jsonPath: .status.display.active
      name: Active
      type: string
    - jsonPath: .status.counts.virtualIPs
      name: VIPs
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Alive")].status
      name: Alive
      type: string
    - jsonPath: .status.address
      name: Address
      priority: 1
      type: string
    - jsonPath: .status.interface
      name: Interface
      priority: 1
      type: string
    - jsonPath: .status.kernelVersion
      name: Kernel
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Director tells how the director of one node is. It is made and written by
          that director, is named as its node and goes with it.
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
            description: spec says which director this is.
            properties:
              directorPoolName:
                description: directorPoolName is the DirectorPool that it belongs
                  to.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              nodeName:
                description: nodeName is the node that the director runs on.
                maxLength: 253
                minLength: 1
                type: string
            required:
            - directorPoolName
            - nodeName
            type: object
            x-kubernetes-validations:
            - message: spec cannot be changed
              rule: self == oldSelf
          status:
            description: status is what the director reports of itself.
            properties:
              address:
                description: address is the node's own address on the announcement
                  interface.
                maxLength: 45
                type: string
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
                  capabilities are the behaviors that this director's version supports. Agents enable one
                  only when every live director lists it.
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
                description: |-
                  conditions are Ready, Candidate, APIReachable, AddressConflict,
                  AnnouncementsSeen, KernelAnswers, IPVSAvailable, FullyProgrammed and
                  ConnectionsSynced; and Alive, which the active director writes of all.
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
              connectionTableSize:
                description: |-
                  connectionTableSize is the largest number of buckets that IPVS's connection
                  table may have. From Linux 7.2 on the table grows up to it.
                format: int64
                minimum: 0
                type: integer
              counts:
                description: counts are how much the director has in its kernel.
                properties:
                  destinations:
                    description: destinations is the number of IPVS destinations.
                    format: int32
                    minimum: 0
                    type: integer
                  services:
                    description: services is the number of IPVS services.
                    format: int32
                    minimum: 0
                    type: integer
                  virtualIPs:
                    description: virtualIPs is the number of VIPs.
                    format: int32
                    minimum: 0
                    type: integer
                required:
                - destinations
                - services
                - virtualIPs
                type: object
              display:
                description: |-
                  display holds texts for the columns of kubectl get, and nothing that is
                  not said elsewhere.
                properties:
                  active:
                    description: |-
                      active says how many groups of how many the director is active for:
                      "1/1 groups". Of a director that is not Alive it counts for nothing.
                    maxLength: 32
                    type: string
                type: object
              groups:
                description: groups are the groups of VIPs that this director is active
                  for.
                items:
                  description: GroupStatus tells of a group that a director is active
                    for.
                  properties:
                    epoch:
                      description: |-
                        epoch counts the group's changes of hands. Of two directors that claim a
                        group the one with the higher epoch is right.
                      format: int64
                      minimum: 0
                      type: integer
                    group:
                      description: group is the group's number.
                      format: int32
                      minimum: 0
                      type: integer
                    since:
                      description: since is when the director became active for the
                        group.
                      format: date-time
                      type: string
                  required:
                  - group
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - group
                x-kubernetes-list-type: map
              interface:
                description: interface is the network interface that VIPs are announced
                  on.
                maxLength: 15
                type: string
              ipv6Address:
                description: |-
                  ipv6Address is the node's own IPv6 address on the announcement interface, if
                  it has one.
                maxLength: 45
                type: string
              kernelVersion:
                description: kernelVersion is the node's kernel release.
                maxLength: 64
                type: string
              kubeProxyMode:
                description: |-
                  kubeProxyMode is the mode of kube-proxy on the node. In ipvs mode it deletes IPVS
                  services that it knows by an address. Then all directors of the pool know theirs by
                  firewall marks. It is empty without kube-proxy, and with the legacy variant of iptables.
                enum:
                - ipvs
                - iptables
                - nftables
                type: string
              lastTransition:
                description: |-
                  lastTransition is the last time that the director became active or
                  stopped being so.
                properties:
                  gap:
                    description: |-
                      gap is how long nobody announced the VIPs, as far as the director could
                      measure it.
                    maxLength: 32
                    type: string
                  reason:
                    description: reason says what happened and why.
                    maxLength: 256
                    minLength: 1
                    type: string
                  time:
                    description: time is when it happened.
                    format: date-time
                    type: string
                required:
                - reason
                - time
                type: object
              mac:
                description: mac is that interface's hardware address.
                maxLength: 59
                type: string
              missingModules:
                description: |-
                  missingModules are the kernel modules that the node lacks, each with the feature
                  that does not work without it. All other features work. The director looks for
                  them again every 30 seconds, so a module that is loaded later needs no restart.
                items:
                  description: MissingModule is a part of the kernel that a node lacks.
                  properties:
                    feature:
                      description: feature is what needs the module, and what happens
                        without it.
                      maxLength: 512
                      minLength: 1
                      type: string
                    name:
                      description: |-
                        name is the name of the module, such as nft_socket. A part that cannot be built
                        as a module is named by its build option, such as CONFIG_IP_VS_PROTO_SCTP.
                      maxLength: 64
                      minLength: 1
                      type: string
                  required:
                  - feature
                  - name
                  type: object
                maxItems: 48
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              occupiedAddresses:
                description: |-
                  occupiedAddresses are the new VIPs that the director does not serve, since another host
                  answers for them; the first 64 in order. A new Service gets another address then.
                items:
                  maxLength: 45
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              schedulers:
                description: |-
                  schedulers are the IPVS schedulers that have been found in the kernel.
                  One that is missing here may still be loaded when a VirtualServer needs
                  it.
                items:
                  maxLength: 16
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
              syncAddress:
                description: |-
                  syncAddress is the address from which this director sends its connections to
                  the others of the pool, and from which these take them; empty while it does
                  not.
                maxLength: 45
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: a Director must be named as its node
          rule: self.metadata.name == self.spec.nodeName
    served: true
    storage: true
    subresources:
      status: {}
