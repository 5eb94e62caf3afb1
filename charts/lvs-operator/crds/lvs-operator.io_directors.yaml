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
    categories:
    - lvs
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
    - jsonPath: .status.display.state
      name: State
      type: string
    - jsonPath: .status.counts.virtualIPs
      name: VIPs
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Alive")].status
      name: Alive
      type: string
    - jsonPath: .status.display.active
      name: Active
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      priority: 1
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
    - jsonPath: .status.version
      name: Version
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Director reports the state of the director on one node. That director creates and updates it. It has the node's name and is deleted with the node.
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
            description: spec identifies the director.
            properties:
              directorPoolName:
                description: directorPoolName is the name of the DirectorPool that
                  the director belongs to.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              nodeName:
                description: nodeName is the name of the node that the director runs
                  on.
                maxLength: 253
                minLength: 1
                type: string
            required:
            - directorPoolName
            - nodeName
            type: object
            x-kubernetes-validations:
            - message: spec is immutable
              rule: self == oldSelf
          status:
            description: status is the observed state of the director.
            properties:
              address:
                description: address is the node's address on the announcement interface.
                maxLength: 45
                type: string
              addresses:
                description: |-
                  addresses are up to 64 addresses of the node's interfaces, with prefix lengths, such as 192.168.11.31/24. VIPs, loopback addresses and link-local addresses are omitted.
                items:
                  maxLength: 49
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              bgpPeers:
                description: bgpPeers are the director's sessions with the peers that
                  select its node.
                items:
                  description: BGPPeerStatus is the state of a director's session
                    with one router.
                  properties:
                    address:
                      description: address is the router's address, if it is known.
                      maxLength: 45
                      type: string
                    bfd:
                      description: bfd is Up, Down, or PortTaken if another program
                        on the node uses BFD. It is empty without BFD.
                      maxLength: 32
                      type: string
                    families:
                      description: families are the families that both sides support
                        and for which the director has a next hop.
                      items:
                        description: BGPFamily is an address family.
                        enum:
                        - IPv4
                        - IPv6
                        type: string
                      maxItems: 2
                      type: array
                      x-kubernetes-list-type: set
                    gracefulRestart:
                      description: |-
                        gracefulRestart is Negotiated, or NotOffered if the router lacks the capability, so that a restart of the director removes its routes. It is empty unless the peer sets gracefulRestart and the session is established.
                      maxLength: 32
                      type: string
                    lastError:
                      description: lastError is why the last session or attempt failed.
                        It stays after the session has recovered.
                      maxLength: 512
                      type: string
                    name:
                      description: name is the peer's name in the DirectorPool.
                      maxLength: 63
                      minLength: 1
                      type: string
                    routes:
                      description: routes is the number of VIPs and aggregates that
                        are advertised to the router. Its policy may reject them.
                      format: int32
                      minimum: 0
                      type: integer
                    since:
                      description: since is when the session was established or lost,
                        or when the director first tried to connect.
                      format: date-time
                      type: string
                    state:
                      description: state is Established, Connecting, or Idle if the
                        director cannot attempt to connect.
                      maxLength: 32
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              bootID:
                description: |-
                  bootID identifies the boot of the node during which this status was written, like nodeInfo.bootID of a Node. After a reboot, the status is outdated until this field has changed.
                maxLength: 64
                type: string
              capabilities:
                description: |-
                  capabilities are the behaviors that this director supports. Only ControlPlane depends on its settings. Version 0.9.0 disables the others unless every director lists them.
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
                description: |-
                  conditions are Ready, Candidate, APIReachable, AddressConflict, AnnouncementsSeen, KernelAnswers, IPVSAvailable, FullyProgrammed, ConnectionsSynced and Alive, and where they apply EarlyTakeover, InterfacesReady, GatewaysReady, RoutesAdvertised, RoutePolicyEnforced and TablesMatch. The active director writes Alive for all directors. While Alive is False, the rest of the status is stale.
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
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              conflictingAddresses:
                description: |-
                  conflictingAddresses are up to 64 announced VIPs for which a host outside the pool also answers. Some clients reach that host instead. The condition AddressConflict names its MAC address.
                items:
                  maxLength: 45
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              connectionTableSize:
                description: |-
                  connectionTableSize is the maximum number of buckets in the IPVS connection table. Since Linux 7.1, the table grows to this size on demand.
                format: int64
                minimum: 0
                type: integer
              counts:
                description: counts are the numbers of objects programmed in the kernel.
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
                description: display holds preformatted values for the columns of
                  kubectl get.
                properties:
                  active:
                    description: |-
                      active is the number of active groups out of all groups, such as "1/1 groups". It is stale while the Alive condition is False.
                    maxLength: 32
                    type: string
                  state:
                    description: |-
                      state is Active, Standby or Down. The first two are followed by ",NotReady" unless the director is ready and a candidate. The writer of the Alive condition writes it, so it is stale only while no director of the pool runs.
                    maxLength: 32
                    type: string
                type: object
              groups:
                description: groups are the VIP groups for which this director is
                  active.
                items:
                  description: GroupStatus describes a VIP group for which a director
                    is active.
                  properties:
                    epoch:
                      description: |-
                        epoch increases each time that the group changes its active director. If two directors report the same group, the higher epoch is current.
                      format: int64
                      minimum: 0
                      type: integer
                    group:
                      description: group is the group's number.
                      format: int32
                      minimum: 0
                      type: integer
                    since:
                      description: since is the time at which the director became
                        active for the group.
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
                description: interface is the primary announcement interface, which
                  address, ipv6Address and mac describe.
                maxLength: 15
                type: string
              ipv6Address:
                description: ipv6Address is the node's IPv6 address on the announcement
                  interface, if it has one.
                maxLength: 45
                type: string
              kernelVersion:
                description: kernelVersion is the node's kernel release.
                maxLength: 64
                type: string
              kubeProxyMode:
                description: |-
                  kubeProxyMode is the mode of kube-proxy on the node. If any director reports ipvs, all directors in the pool identify their IPVS services by firewall mark, so that kube-proxy does not delete them. It is empty if kube-proxy is absent or uses iptables-legacy.
                enum:
                - ipvs
                - iptables
                - nftables
                type: string
              lastTransition:
                description: lastTransition describes the director's most recent change
                  between active and standby.
                properties:
                  gap:
                    description: gap is how long no director announced the VIPs, as
                      measured by this director.
                    maxLength: 32
                    type: string
                  reason:
                    description: reason describes the change and its cause.
                    maxLength: 256
                    minLength: 1
                    type: string
                  time:
                    description: time is the time of the change.
                    format: date-time
                    type: string
                required:
                - reason
                - time
                type: object
              mac:
                description: mac is the MAC address of the announcement interface.
                maxLength: 59
                type: string
              missingModules:
                description: |-
                  missingModules are the kernel modules that the node lacks, with the affected features. The director checks again every 30 seconds, so it needs no restart after a module is loaded.
                items:
                  description: MissingModule is a kernel module or build option that
                    a node lacks.
                  properties:
                    feature:
                      description: feature describes the feature that needs the module,
                        and the effect of its absence.
                      maxLength: 512
                      minLength: 1
                      type: string
                    name:
                      description: |-
                        name is the module name, such as nft_socket, or the build option, such as CONFIG_IP_VS_PROTO_SCTP.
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
                  occupiedAddresses are up to 64 new VIPs, sorted, that the director has not programmed because another host answers for them. The manager assigns a different address to a new Service.
                items:
                  maxLength: 45
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              schedulers:
                description: schedulers are the IPVS schedulers found in the kernel.
                  The kernel may load others on demand.
                items:
                  maxLength: 16
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
              secondaryInterfaces:
                description: secondaryInterfaces are the other interfaces on which
                  VIPs or gateways are announced.
                items:
                  description: SecondaryInterface is a further interface on which
                    a director announces VIPs or gateways.
                  properties:
                    addresses:
                      description: |-
                        addresses are the node's addresses in the networks that the DirectorPool uses on this interface, with prefix lengths. They stay listed while the interface is down.
                      items:
                        maxLength: 49
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    mac:
                      description: mac is the MAC address of the interface. It is
                        empty while the interface does not exist.
                      maxLength: 59
                      type: string
                    name:
                      description: name is the name of the interface.
                      maxLength: 15
                      minLength: 1
                      type: string
                    unnumberedNetworks:
                      description: |-
                        unnumberedNetworks are the networks that the DirectorPool uses on this interface, and to which the node has only a link route, such as 192.168.30.0/24.
                      items:
                        maxLength: 49
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - name
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              syncAddress:
                description: |-
                  syncAddress is the source address of this director's connection sync messages. Peers accept these messages only from this address. It is empty if connection sync is disabled or has failed.
                maxLength: 45
                type: string
              syncPorts:
                description: |-
                  syncPorts is the number of UDP ports that this director's sync daemons use, from the sysctl net.ipv4.vs.sync_ports.
                format: int32
                maximum: 64
                minimum: 1
                type: integer
              version:
                description: version is the version of the director's program, such
                  as v0.9.0.
                maxLength: 64
                type: string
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
