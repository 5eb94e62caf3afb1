---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: directorpools.lvs-operator.io
spec:
  group: lvs-operator.io
  names:
    kind: DirectorPool
    listKind: DirectorPoolList
    plural: directorpools
    shortNames:
    - dp
    singular: directorpool
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.interface.name
      name: Interface
      type: string
    - jsonPath: .spec.guard
      name: Guard
      type: string
    - jsonPath: .status.used
      name: Used
      type: string
    - jsonPath: .metadata.annotations.lvs-operator\.io/removal
      name: Removal
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          DirectorPool is a set of nodes that serve VirtualServers together: one of
          its directors announces a VIP, the others stand by for it. It says too which
          namespaces may have which addresses.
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
            description: spec says which nodes the pool has and what they may serve.
            properties:
              allow:
                description: |-
                  allow says which namespaces may serve which VIPs by which real servers.
                  What no entry allows is refused, and with no entry nothing is served:
                  anybody who can make a VirtualServer could otherwise take over any
                  address of the network.
                items:
                  description: |-
                    AllowRule allows VIPs and real servers to namespaces. A VIP and its real
                    servers need not be allowed by the same rule.
                  properties:
                    addresses:
                      description: 'addresses are the VIPs: addresses, ranges and
                        networks.'
                      items:
                        description: |-
                          AddressRange is a set of addresses of one family: a single address
                          ("192.168.11.200"), a range with both ends in it
                          ("192.168.11.200-192.168.11.220") or a network in CIDR notation
                          ("192.168.11.0/24"). A range that ends before it begins holds no address.
                        maxLength: 91
                        minLength: 2
                        type: string
                        x-kubernetes-validations:
                        - message: must be an address in canonical form, a range ADDRESS-ADDRESS
                            or a network ADDRESS/LENGTH
                          rule: self.matches('[-/]') || isIP(self) && ip.isCanonical(self)
                        - message: must be a network in CIDR notation, in canonical
                            form and without host bits
                          rule: '!self.contains(''/'') || isCIDR(self) && string(cidr(self).masked())
                            == self'
                        - message: must begin with an address in canonical form
                          rule: '!self.contains(''-'') || isIP(self.substring(0, self.indexOf(''-'')))
                            && ip.isCanonical(self.substring(0, self.indexOf(''-'')))'
                        - message: must end with an address in canonical form
                          rule: '!self.contains(''-'') || isIP(self.substring(self.indexOf(''-'')
                            + 1)) && ip.isCanonical(self.substring(self.indexOf(''-'')
                            + 1))'
                        - message: must begin and end with addresses of one family
                          rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                            == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    name:
                      description: |-
                        name is what Services ask for that want an address of this entry, by the annotation
                        lvs-operator.io/range. Entries of a pool have different names.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespaceSelector:
                      default: {}
                      description: |-
                        namespaceSelector selects the namespaces whose VirtualServers may; {},
                        the default, selects them all.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    realServers:
                      description: |-
                        realServers are the addresses that real servers may have: addresses,
                        ranges and networks.
                      items:
                        description: |-
                          AddressRange is a set of addresses of one family: a single address
                          ("192.168.11.200"), a range with both ends in it
                          ("192.168.11.200-192.168.11.220") or a network in CIDR notation
                          ("192.168.11.0/24"). A range that ends before it begins holds no address.
                        maxLength: 91
                        minLength: 2
                        type: string
                        x-kubernetes-validations:
                        - message: must be an address in canonical form, a range ADDRESS-ADDRESS
                            or a network ADDRESS/LENGTH
                          rule: self.matches('[-/]') || isIP(self) && ip.isCanonical(self)
                        - message: must be a network in CIDR notation, in canonical
                            form and without host bits
                          rule: '!self.contains(''/'') || isCIDR(self) && string(cidr(self).masked())
                            == self'
                        - message: must begin with an address in canonical form
                          rule: '!self.contains(''-'') || isIP(self.substring(0, self.indexOf(''-'')))
                            && ip.isCanonical(self.substring(0, self.indexOf(''-'')))'
                        - message: must end with an address in canonical form
                          rule: '!self.contains(''-'') || isIP(self.substring(self.indexOf(''-'')
                            + 1)) && ip.isCanonical(self.substring(self.indexOf(''-'')
                            + 1))'
                        - message: must begin and end with addresses of one family
                          rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                            == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    serviceSelector:
                      description: |-
                        serviceSelector selects the Services that get one of the addresses, by their labels. Left
                        out, it selects all. A Service that loses the labels keeps its address. Whoever may edit a
                        Service can label it: use namespaceSelector to keep tenants apart.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    services:
                      description: |-
                        services says which Services of type LoadBalancer get one of the addresses. Automatic:
                        all, from the first entry that has a free one. OnRequest: those that ask for the address,
                        or for the entry by its name. Never: none, which is the default. Addresses that end in 0 or 255 are
                        given only to Services that ask for them.
                      enum:
                      - Automatic
                      - OnRequest
                      - Never
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: needs a name, by which Services can ask for an address
                      of it
                    rule: '!has(self.services) || self.services == ''Never'' || has(self.name)'
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: each name can be given to one entry only
                  rule: self.all(a, !has(a.name) || self.exists_one(b, has(b.name)
                    && b.name == a.name))
              announcement:
                default: {}
                description: announcement says how VIPs are announced.
                properties:
                  refreshInterval:
                    default: 60s
                    description: |-
                      refreshInterval is the time between the unasked announcements
                      (gratuitous ARP, unsolicited neighbour advertisements) that an active
                      director goes on sending for each VIP, 1s to 1h. They repair the caches
                      of hosts that have missed a takeover.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 1s to 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                type: object
              connectionSync:
                default: {}
                description: |-
                  connectionSync says whether the directors share their connections, so that
                  those that are open live on at another director.
                properties:
                  group:
                    default: 224.0.0.81
                    description: |-
                      group is the IPv4 multicast address that connections are sent to. Those of
                      224.0.0.0/24 reach all of a segment; others need an IGMP querier on it where
                      switches snoop.
                    maxLength: 15
                    minLength: 9
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IPv4 multicast address, 224.0.0.0 to 239.255.255.255
                      rule: isIP(self) && cidr('224.0.0.0/4').containsIP(self)
                  interface:
                    description: |-
                      interface is the network interface that connections are sent on. It needs an
                      IPv4 address. Left out, it is the announcement interface.
                    properties:
                      name:
                        description: name is the interface's name on every node of
                          the pool.
                        maxLength: 15
                        minLength: 1
                        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.@+-]*$
                        type: string
                        x-kubernetes-validations:
                        - message: 'must be an interface to the network that clients
                            come from: not lo, and not dummy-lvs, which is the directors''
                            own'
                          rule: '!(self in [''lo'', ''dummy-lvs''])'
                    required:
                    - name
                    type: object
                  mode:
                    default: Enabled
                    description: |-
                      mode is Enabled, or Disabled: then a connection lives through a takeover only
                      while the machine of the director before still answers. Enabled takes
                      bandwidth on the interface, 36 bytes (IPv6: 72) for each time that a
                      connection is sent, and memory on each director for the connections of all.

                      Nothing is encrypted or signed: whoever can send to the group and port with
                      the address of a director can make its kernel send packets of a connection to
                      any real server of the VIP. The guard drops what comes from other addresses;
                      with spec.guard Disabled everybody on the segment is believed. On a segment
                      that is not trusted say Disabled, or give interface another one.
                    enum:
                    - Enabled
                    - Disabled
                    type: string
                  port:
                    default: 8848
                    description: |-
                      port is the UDP port that connections are sent to. Where net.ipv4.vs.sync_ports
                      of a node is above 1, as many ports from this one on are used.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  syncID:
                    description: |-
                      syncID tells this pool from others that send to the same group and port, 0 to
                      255; the directors of a pool have the same one. With 0 a director takes what
                      any pool sends. Left out, it comes from the pool's UID and is not 0: two pools
                      on one segment have the same one by a chance of 1 in 255, and then take in
                      each other's connections, which serve no purpose there.
                    format: int32
                    maximum: 255
                    minimum: 0
                    type: integer
                type: object
              election:
                default: {}
                description: |-
                  election says which of the pool's directors serves the VIPs of a group: the
                  one that holds the Lease POOL-GROUP, such as default-0, in the operator's
                  namespace.
                properties:
                  groups:
                    default: 1
                    description: |-
                      groups is the number of groups that the pool's VIPs are divided into, 1 to 32.
                      VIPs of one group are served by one director at a time. With more groups than
                      one the directors share them, as many for each as for any other of the same
                      priority, and so all of them forward; neighbouring addresses fall into
                      different groups. Twice the number of directors is a good choice. Each group
                      costs a Lease that is renewed every third of leaseDuration. It cannot be
                      changed, since all directors have to agree on which group a VIP is in.
                    format: int32
                    maximum: 32
                    minimum: 1
                    type: integer
                  leaseDuration:
                    default: 3s
                    description: |-
                      leaseDuration is how long the Lease is valid after a renewal, which its
                      holder sends every third of it: whole seconds, 2s to 60s. When the holder's
                      process dies alone, or gossip cannot pass, another director takes over that
                      long after its last renewal; a machine that dies is replaced sooner. An API
                      server that is slower than a third of it cannot be kept up with.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds (no fraction, no ms), from 2s
                        to 60s
                      rule: duration(self) >= duration('2s') && duration(self) <=
                        duration('60s') && !self.contains('.') && !self.contains('ms')
                  preemption:
                    default: {}
                    description: |-
                      preemption says whether a director takes the VIPs from one of lower
                      priority that serves them, or a group from an equal that has more of them.
                    properties:
                      delay:
                        description: |-
                          delay is how long a director must have been ready to serve before it takes
                          the VIPs from another that serves them, 0s to 1h. It is what keeps a machine
                          that fails again and again from taking the VIPs each time (VRRP's
                          preempt_delay). Left out, it is 30s with connectionSync and 5s without. With
                          connectionSync it is also how long a machine that has just come up listens to
                          the connections of the others before it takes the VIPs, and ranks last until
                          then: connections are sent again every 10s, and with less than 15s some of
                          those that are open may be reset.
                        maxLength: 32
                        pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                        type: string
                        x-kubernetes-validations:
                        - message: must be from 0s to 1h
                          rule: duration(self) >= duration('0s') && duration(self)
                            <= duration('1h')
                      policy:
                        default: HigherPriority
                        description: |-
                          policy is HigherPriority, as VRRP does it, or Never: whoever serves goes on
                          until it cannot, whatever its priority. Never is VRRP's nopreempt. With
                          several groups it means too that a director that comes back gets none until
                          another one fails.
                        enum:
                        - HigherPriority
                        - Never
                        type: string
                    type: object
                  priorities:
                    description: |-
                      priorities give directors priorities by their nodes' labels: the first
                      entry that selects the node counts, and a node that none selects has 0. Of
                      those that could serve the one with the highest priority does, as with
                      VRRP; among equals whoever serves goes on, or, with several groups, gives some
                      of them to one that has less.
                    items:
                      description: NodePriority is the priority of the directors on
                        some nodes.
                      properties:
                        nodeSelector:
                          description: nodeSelector selects the nodes.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        priority:
                          description: priority of the directors there, 0 to 1000.
                            A higher one is preferred.
                          format: int32
                          maximum: 1000
                          minimum: 0
                          type: integer
                      required:
                      - nodeSelector
                      - priority
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
                x-kubernetes-validations:
                - message: 'groups cannot be changed: make a new DirectorPool'
                  rule: '(has(self.groups) ? self.groups : 1) == (has(oldSelf.groups)
                    ? oldSelf.groups : 1)'
              gossip:
                default: {}
                description: |-
                  gossip says how the pool's directors hear of each other without the API
                  server.
                properties:
                  port:
                    default: 7956
                    description: |-
                      port is the port of TCP and UDP that the directors use on their nodes, 1024
                      to 65535. It has to be open between them. While it is being changed, the
                      directors that have not heard of it yet are not heard.
                    format: int32
                    maximum: 65535
                    minimum: 1024
                    type: integer
                  probeInterval:
                    default: 100ms
                    description: |-
                      probeInterval is how often a director asks another whether it is there, 50ms
                      to 1s. One that died is known to be after about four of them, and not before
                      300ms. An active one that is silent for one and three quarters of them, 175ms
                      at least, and whose machine does not answer ARP or neighbour solicitations for
                      100ms more, is replaced. A network that loses packets, or nodes that stand still for
                      moments, such as virtual machines that are moved, may need more.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 50ms to 1s
                      rule: duration(self) >= duration('50ms') && duration(self) <=
                        duration('1s')
                type: object
              guard:
                default: Enabled
                description: |-
                  guard says whether the directors keep an nftables table of their own
                  that lets packets of the VIPs pass by the NAT rules and connection
                  tracking of others (kube-proxy, the network plugin), and drops what
                  arrives for a VIP on a port that is not served. Disabled is for nodes
                  without either; no director can then be a real server.
                enum:
                - Enabled
                - Disabled
                type: string
              interface:
                description: |-
                  interface is the network interface that VIPs are announced on. Left out,
                  it is the one whose network holds the VIP.
                properties:
                  name:
                    description: name is the interface's name on every node of the
                      pool.
                    maxLength: 15
                    minLength: 1
                    pattern: ^[A-Za-z0-9_][A-Za-z0-9_.@+-]*$
                    type: string
                    x-kubernetes-validations:
                    - message: 'must be an interface to the network that clients come
                        from: not lo, and not dummy-lvs, which is the directors''
                        own'
                      rule: '!(self in [''lo'', ''dummy-lvs''])'
                required:
                - name
                type: object
              ipvs:
                default: {}
                description: ipvs holds IPVS's settings, which are one for a whole
                  node.
                properties:
                  tcpFinTimeout:
                    default: 2m
                    description: |-
                      tcpFinTimeout is how long a TCP connection that the client has begun to
                      close is remembered: whole seconds, 1s to 744h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds (no fraction, no ms), from 1s
                        to 744h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('744h') && !self.contains('.') && !self.contains('ms')
                  tcpTimeout:
                    default: 15m
                    description: |-
                      tcpTimeout is how long a TCP connection without packets is remembered:
                      whole seconds, 1s to 744h. Clients must send keep-alives more often.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds (no fraction, no ms), from 1s
                        to 744h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('744h') && !self.contains('.') && !self.contains('ms')
                  udpTimeout:
                    default: 5m
                    description: |-
                      udpTimeout is how long after its last datagram a UDP client is still
                      sent to the same real server: whole seconds, 1s to 744h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds (no fraction, no ms), from 1s
                        to 744h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('744h') && !self.contains('.') && !self.contains('ms')
                type: object
              nodeSelector:
                description: |-
                  nodeSelector selects the nodes whose directors belong to the pool, among
                  those that a director runs on; {} selects them all. A node that several
                  pools select belongs to the oldest of them.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              notify:
                description: |-
                  notify says who is told of what happens besides Kubernetes' events. keepalived:
                  notify_master, notify_backup, notify_up, notify_down, quorum_up, quorum_down.
                properties:
                  url:
                    description: |-
                      url gets a POST with a JSON object for each event of a VirtualServer and of a director, and
                      for each change of role: http://10.0.0.9:8080/lvs. Directors try 5 times, for 5s each, and wait for
                      nobody: of more than 256 messages that wait some are lost.
                    maxLength: 1024
                    minLength: 8
                    type: string
                    x-kubernetes-validations:
                    - message: must be a URL that begins with http:// or https://
                      rule: isURL(self) && url(self).getScheme() in ['http', 'https']
                        && url(self).getHost() != ''
                required:
                - url
                type: object
            required:
            - nodeSelector
            type: object
          status:
            description: status counts the addresses that Services have. Only the
              manager writes it.
            properties:
              ranges:
                description: ranges are the entries of spec.allow that have addresses
                  for Services.
                items:
                  description: RangeStatus counts the addresses of one entry.
                  properties:
                    addresses:
                      description: addresses is how many it has; 2147483647 stands
                        for more.
                      format: int32
                      minimum: 0
                      type: integer
                    name:
                      description: name is the entry's.
                      maxLength: 63
                      minLength: 1
                      type: string
                    used:
                      description: used is how many of them Services have.
                      format: int32
                      minimum: 0
                      type: integer
                  required:
                  - addresses
                  - name
                  - used
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              used:
                description: used says how many addresses Services have, and how many
                  there are, such as 4/21.
                maxLength: 64
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'the name must be a DNS label: at most 63 lower-case letters, digits
            and hyphens'
          rule: self.metadata.name.size() <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
