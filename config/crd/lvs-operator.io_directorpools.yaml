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
    categories:
    - lvs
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
          DirectorPool is a set of directors that provide high availability for VirtualServers: one director announces each VIP, and the others are standbys. It also defines which addresses and real servers each namespace may use.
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
            description: spec defines the pool's nodes, permissions and settings.
            properties:
              allow:
                description: |-
                  allow grants VIPs and real servers to namespaces. Anything that no entry grants is rejected, so that users cannot take over arbitrary addresses on the network. With no entries, all VirtualServers are rejected.
                items:
                  description: |-
                    AllowRule grants VIPs and real servers to namespaces. Rules are additive: a VIP and its real servers can come from different rules.
                  properties:
                    addresses:
                      description: addresses are the allowed VIPs, as single addresses,
                        FIRST-LAST ranges or CIDRs.
                      items:
                        description: |-
                          AddressRange is a set of addresses of one family: a single address ("192.168.11.200"), an inclusive range ("192.168.11.200-192.168.11.220") or a CIDR ("192.168.11.0/24"). A range whose end precedes its start is empty.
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
                        - message: must begin and end with addresses of the same family
                          rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                            == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    egress:
                      description: |-
                        egress determines whether pods may open connections from this entry's addresses, and so pass the firewalls that trust them. Defaults to Denied.
                      enum:
                      - Allowed
                      - Denied
                      type: string
                    name:
                      description: |-
                        name identifies the entry in the Service annotation lvs-operator.io/range. It must be unique in the pool, and is required if services is Automatic or OnRequest.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespaceSelector:
                      default: {}
                      description: namespaceSelector selects the namespaces that may
                        use this entry. Defaults to all namespaces.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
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
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    nodes:
                      description: nodes allows VirtualServers to use nodeSelector.
                        If omitted, no node is allowed.
                      properties:
                        apiServerCheck:
                          description: |-
                            apiServerCheck determines whether health checks may have the type APIServer, which uses the operator's credentials. Defaults to Denied. Allow it only for the operator's own namespace.
                          enum:
                          - Allowed
                          - Denied
                          type: string
                        ports:
                          description: ports are the nodes' own ports. Clients of
                            a VIP can reach whatever listens there.
                          items:
                            description: GrantedPort is a port or a range of ports
                              of nodes.
                            properties:
                              endPort:
                                description: endPort is the last port of the range.
                                  Defaults to port.
                                format: int32
                                maximum: 65535
                                minimum: 1
                                type: integer
                              port:
                                description: port is the port, or the first of the
                                  range.
                                format: int32
                                maximum: 65535
                                minimum: 1
                                type: integer
                              protocol:
                                default: TCP
                                description: protocol is the transport protocol. Defaults
                                  to TCP.
                                enum:
                                - TCP
                                - UDP
                                - SCTP
                                type: string
                            required:
                            - port
                            type: object
                            x-kubernetes-validations:
                            - message: endPort must not be less than port
                              rule: '!has(self.endPort) || self.endPort >= self.port'
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        selector:
                          description: selector selects the nodes. Defaults to all
                            nodes.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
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
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      required:
                      - ports
                      type: object
                    realServers:
                      description: |-
                        realServers are the allowed real server addresses, as single addresses, FIRST-LAST ranges or CIDRs. A namespace's own pods are always allowed. The namespace can direct health checks to any port of these hosts.
                      items:
                        description: |-
                          AddressRange is a set of addresses of one family: a single address ("192.168.11.200"), an inclusive range ("192.168.11.200-192.168.11.220") or a CIDR ("192.168.11.0/24"). A range whose end precedes its start is empty.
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
                        - message: must begin and end with addresses of the same family
                          rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                            == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: set
                    serviceSelector:
                      description: |-
                        serviceSelector restricts the entry to Services with matching labels. Defaults to all Services. A Service that stops matching keeps its address. Anyone who can edit a Service can label it, so use namespaceSelector to isolate tenants.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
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
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    services:
                      description: |-
                        services determines which Services of type LoadBalancer get addresses from this entry. Automatic: any Service; the first matching entry with a free address is used. OnRequest: only Services that request the entry or one of its addresses. Never, the default: none. Addresses that end in 0 or 255 are assigned only on request. An OnRequest range also reserves its addresses against larger entries, unless its entry has all of their addresses of that family.
                      enum:
                      - Automatic
                      - OnRequest
                      - Never
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: name is required if services is Automatic or OnRequest
                    rule: '!has(self.services) || self.services == ''Never'' || has(self.name)'
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: entry names must be unique
                  rule: self.all(a, !has(a.name) || self.exists_one(b, has(b.name)
                    && b.name == a.name))
              announcement:
                default: {}
                description: announcement configures ARP and NDP announcements.
                properties:
                  refreshInterval:
                    default: 60s
                    description: |-
                      refreshInterval is the time between the gratuitous ARP packets or unsolicited neighbor advertisements that the active director sends for each VIP. They correct the caches of hosts that missed a takeover. Defaults to 60s. The valid range is 1s to 1h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 1s to 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                type: object
              bgp:
                description: |-
                  bgp makes the directors advertise each VIP to routers as a host route, in addition to ARP and NDP. VIPs may then be on any network, and all directors forward those whose scheduler is mh.
                properties:
                  communities:
                    description: |-
                      communities are attached to every route: A:B, a large community A:B:C, no-export or no-advertise.
                    items:
                      description: BGPCommunity is a community (RFC 1997) or a large
                        community (RFC 8092).
                      maxLength: 32
                      minLength: 3
                      type: string
                      x-kubernetes-validations:
                      - message: must be A:B with numbers up to 65535, A:B:C with
                          numbers up to 4294967295, no-export or no-advertise
                        rule: 'self in [''no-export'', ''no-advertise''] || self.matches(''^[0-9]{1,10}(:[0-9]{1,10}){1,2}$'')
                          && self.split('':'', 3).all(n, int(n) <= (self.indexOf('':'')
                          == self.lastIndexOf('':'') ? 65535 : 4294967295))'
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  localASN:
                    description: |-
                      localASN is the directors' AS number, unless a peer sets another. Changing it restarts all sessions. The valid range is 1 to 4294967294.
                    format: int64
                    maximum: 4294967294
                    minimum: 1
                    type: integer
                  localPreference:
                    default: 100
                    description: |-
                      localPreference is sent to peers in the directors' own AS. Defaults to 100. The valid range is 1 to 4294967295.
                    format: int64
                    maximum: 4294967295
                    minimum: 1
                    type: integer
                  peers:
                    description: peers are the routers. Directors connect to them,
                      and accept neither connections nor routes.
                    items:
                      description: |-
                        BGPPeer is a router. Changing its address, AS numbers, port, families, sourceNetwork, hops, password or gracefulRestart restarts its sessions.
                      properties:
                        address:
                          description: |-
                            address is the router's address. Defaults to the default gateway on each director's primary interface, preferably of IPv4.
                          maxLength: 45
                          minLength: 2
                          type: string
                          x-kubernetes-validations:
                          - message: must be a plain IP address such as 192.0.2.1
                              or 2001:db8::1, not a host name and without a suffix
                              such as /24
                            rule: isIP(self)
                          - message: 'must be in canonical form: lowercase, no leading
                              zeros, and :: for the longest run of zero groups'
                            rule: '!isIP(self) || ip.isCanonical(self)'
                          - message: 'must be a unicast address: not unspecified,
                              loopback, link-local, multicast or broadcast'
                            rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                        asn:
                          description: asn is the router's AS number. The valid range
                            is 1 to 4294967294.
                          format: int64
                          maximum: 4294967294
                          minimum: 1
                          type: integer
                        bfd:
                          description: |-
                            bfd enables Bidirectional Forwarding Detection, which the router must enable too. It then detects a dead director after interval times multiplier.
                          properties:
                            interval:
                              default: 300ms
                              description: interval is the time between packets. Defaults
                                to 300ms. The valid range is 50ms to 10s.
                              maxLength: 32
                              pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                              type: string
                              x-kubernetes-validations:
                              - message: must be from 50ms to 10s
                                rule: duration(self) >= duration('50ms') && duration(self)
                                  <= duration('10s')
                            multiplier:
                              default: 3
                              description: |-
                                multiplier is the number of lost packets that end the session. Defaults to 3. The valid range is 2 to 50.
                              format: int32
                              maximum: 50
                              minimum: 2
                              type: integer
                          type: object
                        families:
                          description: |-
                            families are the families of the VIPs that the peer receives. Defaults to the family of its address. The next hop is the director's address of that family on its primary interface, or on the network that it shares with a router in another AS. The router needs a route to it.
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
                            gracefulRestart makes the router keep a director's routes while its process restarts. It is off by default, and meant for a pool with one director, because it slows the takeover after a crash. It cannot be combined with bfd, with which routers differ in whether they keep the routes.
                          properties:
                            restartTime:
                              default: 120s
                              description: |-
                                restartTime is how long the router keeps the routes of a stopped or killed director, in whole seconds. It must cover the start of the next pod, including the image pull. Defaults to 120s. The valid range is 10s to 1h.
                              maxLength: 32
                              pattern: ^([0-9]{1,9}(s|m|h))+$
                              type: string
                              x-kubernetes-validations:
                              - message: must be from 10s to 1h
                                rule: duration(self) >= duration('10s') && duration(self)
                                  <= duration('1h')
                          type: object
                        holdTime:
                          default: 9s
                          description: |-
                            holdTime is how long the router keeps sending traffic to a dead director without BFD, in whole seconds. Defaults to 9s. A change applies to the next session. The valid range is 3s to 240s.
                          maxLength: 32
                          pattern: ^([0-9]{1,9}(s|m))+$
                          type: string
                          x-kubernetes-validations:
                          - message: must be from 3s to 240s
                            rule: duration(self) >= duration('3s') && duration(self)
                              <= duration('240s')
                        hops:
                          description: |-
                            hops is the TTL of a session with another AS. Defaults to 1, which reaches only a router on the director's own network. With bfd, a higher value selects multihop BFD and counts as 255. The valid range is 1 to 255.
                          format: int32
                          maximum: 255
                          minimum: 1
                          type: integer
                        localASN:
                          description: localASN is the directors' AS number in this
                            session. Defaults to the pool's. The valid range is 1
                            to 4294967294.
                          format: int64
                          maximum: 4294967294
                          minimum: 1
                          type: integer
                        name:
                          description: name identifies the peer in statuses and metrics.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        nodeSelector:
                          description: nodeSelector selects the directors that connect
                            to this peer. Defaults to all.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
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
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        passwordKey:
                          description: |-
                            passwordKey is a key of the Secret lvs-bgp in the operator's namespace. Its value, of at most 80 bytes, is the TCP MD5 password. Directors do not connect while the key is missing.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-._a-zA-Z0-9]+$
                          type: string
                        port:
                          default: 179
                          description: port is the router's TCP port. Defaults to
                            179.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        sourceNetwork:
                          description: |-
                            sourceNetwork is a CIDR. Each director connects from its own address in that network. By default the kernel chooses the address.
                          maxLength: 49
                          type: string
                          x-kubernetes-validations:
                          - message: must be a network in CIDR notation
                            rule: isCIDR(self)
                        ttlSecurity:
                          description: |-
                            ttlSecurity set to Enabled sends a TTL of 255, and accepts only packets from within hops (RFC 5082). The router must do the same. Defaults to Disabled.
                          enum:
                          - Enabled
                          - Disabled
                          type: string
                      required:
                      - asn
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: gracefulRestart cannot be combined with bfd
                        rule: '!has(self.bfd) || !has(self.gracefulRestart)'
                    maxItems: 32
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  rackLabel:
                    description: |-
                      rackLabel is the key of a node label whose value names the node's L2 network. Setting it lets directors be on several networks, between which they use IP tunnels. Setting or removing it can end open connections.
                    maxLength: 317
                    minLength: 1
                    pattern: ^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9][-A-Za-z0-9_.]{0,62}$
                    type: string
                  ranges:
                    description: ranges override these settings for some VIPs. The
                      first range that contains a VIP applies.
                    items:
                      description: BGPRange is the routing policy for some VIPs. It
                        grants no addresses.
                      properties:
                        addresses:
                          description: addresses are single addresses, FIRST-LAST
                            ranges or CIDRs.
                          items:
                            description: |-
                              AddressRange is a set of addresses of one family: a single address ("192.168.11.200"), an inclusive range ("192.168.11.200-192.168.11.220") or a CIDR ("192.168.11.0/24"). A range whose end precedes its start is empty.
                            maxLength: 91
                            minLength: 2
                            type: string
                            x-kubernetes-validations:
                            - message: must be an address in canonical form, a range
                                ADDRESS-ADDRESS or a network ADDRESS/LENGTH
                              rule: self.matches('[-/]') || isIP(self) && ip.isCanonical(self)
                            - message: must be a network in CIDR notation, in canonical
                                form and without host bits
                              rule: '!self.contains(''/'') || isCIDR(self) && string(cidr(self).masked())
                                == self'
                            - message: must begin with an address in canonical form
                              rule: '!self.contains(''-'') || isIP(self.substring(0,
                                self.indexOf(''-''))) && ip.isCanonical(self.substring(0,
                                self.indexOf(''-'')))'
                            - message: must end with an address in canonical form
                              rule: '!self.contains(''-'') || isIP(self.substring(self.indexOf(''-'')
                                + 1)) && ip.isCanonical(self.substring(self.indexOf(''-'')
                                + 1))'
                            - message: must begin and end with addresses of the same
                                family
                              rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                                == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                        aggregate:
                          description: aggregate adds a route for each network that
                            contains an advertised VIP. The host routes stay.
                          properties:
                            communities:
                              description: communities are attached in addition to
                                the pool's. Those of the range do not apply.
                              items:
                                description: BGPCommunity is a community (RFC 1997)
                                  or a large community (RFC 8092).
                                maxLength: 32
                                minLength: 3
                                type: string
                                x-kubernetes-validations:
                                - message: must be A:B with numbers up to 65535, A:B:C
                                    with numbers up to 4294967295, no-export or no-advertise
                                  rule: 'self in [''no-export'', ''no-advertise'']
                                    || self.matches(''^[0-9]{1,10}(:[0-9]{1,10}){1,2}$'')
                                    && self.split('':'', 3).all(n, int(n) <= (self.indexOf('':'')
                                    == self.lastIndexOf('':'') ? 65535 : 4294967295))'
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: set
                            ipv4PrefixLength:
                              description: ipv4PrefixLength is the length in bits,
                                from 8 to 31. If omitted, IPv4 has no aggregate.
                              format: int32
                              maximum: 31
                              minimum: 8
                              type: integer
                            ipv6PrefixLength:
                              description: ipv6PrefixLength is the length in bits,
                                from 16 to 127. If omitted, IPv6 has no aggregate.
                              format: int32
                              maximum: 127
                              minimum: 16
                              type: integer
                            localPreference:
                              description: localPreference replaces the pool's. The
                                valid range is 1 to 4294967295.
                              format: int64
                              maximum: 4294967295
                              minimum: 1
                              type: integer
                            peers:
                              description: peers are the names of the peers that receive
                                the routes. Defaults to the range's.
                              items:
                                maxLength: 63
                                type: string
                              maxItems: 32
                              minItems: 1
                              type: array
                              x-kubernetes-list-type: set
                          type: object
                          x-kubernetes-validations:
                          - message: ipv4PrefixLength or ipv6PrefixLength is required
                            rule: has(self.ipv4PrefixLength) || has(self.ipv6PrefixLength)
                        announce:
                          description: announce is L2 for ARP and NDP only, BGP for
                            routes only, or Both, the default.
                          enum:
                          - L2
                          - BGP
                          - Both
                          type: string
                        communities:
                          description: communities are attached in addition to the
                            pool's.
                          items:
                            description: BGPCommunity is a community (RFC 1997) or
                              a large community (RFC 8092).
                            maxLength: 32
                            minLength: 3
                            type: string
                            x-kubernetes-validations:
                            - message: must be A:B with numbers up to 65535, A:B:C
                                with numbers up to 4294967295, no-export or no-advertise
                              rule: 'self in [''no-export'', ''no-advertise''] ||
                                self.matches(''^[0-9]{1,10}(:[0-9]{1,10}){1,2}$'')
                                && self.split('':'', 3).all(n, int(n) <= (self.indexOf('':'')
                                == self.lastIndexOf('':'') ? 65535 : 4294967295))'
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: set
                        localPreference:
                          description: localPreference replaces the pool's. The valid
                            range is 1 to 4294967295.
                          format: int64
                          maximum: 4294967295
                          minimum: 1
                          type: integer
                        peers:
                          description: peers are the names of the peers that receive
                            the routes. Defaults to all.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                        withdraw:
                          description: withdraw replaces the pool's setting.
                          enum:
                          - Never
                          - WhenUnavailable
                          type: string
                      required:
                      - addresses
                      type: object
                      x-kubernetes-validations:
                      - message: announce L2 cannot be combined with settings for
                          routes
                        rule: '!has(self.announce) || self.announce != ''L2'' || !has(self.peers)
                          && !has(self.communities) && !has(self.localPreference)
                          && !has(self.aggregate) && !has(self.withdraw)'
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  withdraw:
                    description: withdraw determines whether a VIP without a usable
                      real server loses its route. Defaults to Never.
                    enum:
                    - Never
                    - WhenUnavailable
                    type: string
                required:
                - localASN
                - peers
                type: object
                x-kubernetes-validations:
                - message: ranges[].peers must be names in peers
                  rule: '!has(self.ranges) || self.ranges.all(r, !has(r.peers) ||
                    r.peers.all(n, self.peers.exists(p, p.name == n)))'
                - message: ranges[].aggregate.peers must be names in peers
                  rule: '!has(self.ranges) || self.ranges.all(r, !has(r.aggregate)
                    || !has(r.aggregate.peers) || r.aggregate.peers.all(n, self.peers.exists(p,
                    p.name == n)))'
              connectionSync:
                default: {}
                description: |-
                  connectionSync configures the replication of IPVS connections between directors, which lets open connections survive a takeover.
                properties:
                  group:
                    default: 224.0.0.81
                    description: |-
                      group is the IPv4 multicast address for sync messages. Defaults to 224.0.0.81. Addresses outside 224.0.0.0/24 need an IGMP querier if switches use IGMP snooping. Directors without IPv4 use ff12:: followed by this address, such as ff12::e000:51.
                    maxLength: 15
                    minLength: 9
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IPv4 multicast address, 224.0.0.0 to 239.255.255.255
                      rule: isIP(self) && cidr('224.0.0.0/4').containsIP(self)
                  interface:
                    description: |-
                      interface is the network interface for sync messages. It must have an IPv4 address on all directors, or only IPv6 addresses on all of them. Defaults to the announcement interface.
                    properties:
                      name:
                        description: name is the name of the interface. It must be
                          the same on every node of the pool.
                        maxLength: 15
                        minLength: 1
                        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.@+-]*$
                        type: string
                        x-kubernetes-validations:
                        - message: must be a network-facing interface, not lo or dummy-lvs
                          rule: '!(self in [''lo'', ''dummy-lvs''])'
                    required:
                    - name
                    type: object
                  mode:
                    default: Enabled
                    description: |-
                      mode is Enabled, the default, or Disabled. With Disabled, a connection survives a takeover only while the previous director's node is up. Enabled costs memory on each director for all connections in the pool.

                      Sync messages are neither encrypted nor authenticated. A host that spoofs a director's address can redirect a connection to any real server of the VIP. The guard drops messages from other addresses; without it, any host on the L2 network is trusted. On an untrusted network, use Disabled or a dedicated interface.
                    enum:
                    - Enabled
                    - Disabled
                    type: string
                  port:
                    default: 8848
                    description: |-
                      port is the UDP port for sync messages. Defaults to 8848. If the sysctl net.ipv4.vs.sync_ports is greater than 1, that many consecutive ports are used.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  syncID:
                    description: |-
                      syncID distinguishes pools that use the same multicast group and port. With 0, directors accept connections from any pool. Defaults to a nonzero value derived from the pool's UID. Set it only if several pools have their guard disabled. The valid range is 0 to 255.
                    format: int32
                    maximum: 255
                    minimum: 0
                    type: integer
                type: object
              egress:
                description: egress is required if an entry of allow grants egress.
                properties:
                  podNetworks:
                    description: |-
                      podNetworks contain the addresses of all pods, such as 10.244.0.0/16. Connections to them are not translated, and a pod outside them cannot use egress.
                    items:
                      description: |-
                        AddressRange is a set of addresses of one family: a single address ("192.168.11.200"), an inclusive range ("192.168.11.200-192.168.11.220") or a CIDR ("192.168.11.0/24"). A range whose end precedes its start is empty.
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
                      - message: must begin and end with addresses of the same family
                        rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                          == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                required:
                - podNetworks
                type: object
              election:
                default: {}
                description: |-
                  election configures how the active director of each VIP group is elected. The active director holds the Lease POOL-GROUP, such as default-0, in the operator's namespace.
                properties:
                  groups:
                    default: 1
                    description: |-
                      groups is the number of groups into which the pool's VIPs are divided. Each group has one active director, and directors of equal priority share the groups evenly. Consecutive addresses fall into different groups. To use all directors, set it to about twice their number. Each group needs its own Lease. Defaults to 1. It is immutable, because all directors must agree on each VIP's group. The valid range is 1 to 32.
                    format: int32
                    maximum: 32
                    minimum: 1
                    type: integer
                  leaseDuration:
                    default: 3s
                    description: |-
                      leaseDuration is how long a Lease is valid after a renewal, in whole seconds. Defaults to 3s. The holder renews it every third of this time. While the API server is slow, directors extend the Lease to six times its latency, up to 30s. It is the failover time if only the director process dies or gossip is blocked; a dead node is replaced sooner. The valid range is 2s to 60s.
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
                      preemption determines whether a director takes VIPs from a healthy director that has a lower priority or more groups.
                    properties:
                      delay:
                        description: |-
                          delay is how long a director must be ready before it preempts another (keepalived: preempt_delay). It keeps an unstable node from repeatedly taking the VIPs. Defaults to 30s with connection sync and 5s without. With connection sync, a newly started node also ranks last until it has received the open connections, or for this long if the active director cannot transfer them. The valid range is 0s to 1h.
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
                          policy is HigherPriority, the default, or Never (keepalived: nopreempt). With Never, the active director stays active regardless of priority, and a returning director gets no groups until another director fails.
                        enum:
                        - HigherPriority
                        - Never
                        type: string
                    type: object
                  priorities:
                    description: |-
                      priorities assigns priorities to directors by node label. The first matching entry applies, and other nodes have priority 0. As in VRRP, the eligible director with the highest priority becomes active. Among equals, the active director stays active, except to balance groups.
                    items:
                      description: NodePriority assigns a priority to the directors
                        on a set of nodes.
                      properties:
                        nodeSelector:
                          description: nodeSelector selects the nodes.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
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
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        priority:
                          description: |-
                            priority is the priority of the directors on these nodes. Higher values are preferred. The valid range is 0 to 1000.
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
                - message: 'groups is immutable: create a new DirectorPool'
                  rule: '(has(self.groups) ? self.groups : 1) == (has(oldSelf.groups)
                    ? oldSelf.groups : 1)'
              gateways:
                description: |-
                  gateways are the addresses through which real servers reply with the forwarding method NAT. The active director announces each one on the interface whose network contains it. Without a gateway, NAT requires nat.clientAddress Masqueraded.
                items:
                  description: Gateway is a router address for real servers, which
                    moves with the VIPs.
                  properties:
                    address:
                      description: |-
                        address is an unused address on a network of the directors. It answers ping, but accepts no connections and cannot be a VIP.
                      maxLength: 45
                      minLength: 2
                      type: string
                      x-kubernetes-validations:
                      - message: must be a plain IP address such as 192.0.2.1 or 2001:db8::1,
                          not a host name and without a suffix such as /24
                        rule: isIP(self)
                      - message: 'must be in canonical form: lowercase, no leading
                          zeros, and :: for the longest run of zero groups'
                        rule: '!isIP(self) || ip.isCanonical(self)'
                      - message: 'must be a unicast address: not unspecified, loopback,
                          link-local, multicast or broadcast'
                        rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                  required:
                  - address
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - address
                x-kubernetes-list-type: map
              gossip:
                default: {}
                description: gossip configures how directors monitor each other without
                  the API server.
                properties:
                  heartbeatInterval:
                    description: |-
                      heartbeatInterval is the time between an active director's heartbeats. If it is set, the director is replaced after 2.5 intervals of silence, unless its node answers ARP or NDP. A pause of the node or its network of 1.5 intervals can then cause a takeover. If it is unset, heartbeats are 50ms apart, and probeInterval determines the silence. The valid range is 10ms to 1s.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 10ms to 1s
                      rule: duration(self) >= duration('10ms') && duration(self) <=
                        duration('1s')
                  port:
                    default: 7956
                    description: |-
                      port is the TCP and UDP port for gossip. It must be open between all directors. Defaults to 7956. During a change, directors cannot reach peers that still use the old port. The valid range is 1024 to 65535.
                    format: int32
                    maximum: 65535
                    minimum: 1024
                    type: integer
                  probeInterval:
                    default: 100ms
                    description: |-
                      probeInterval is the time between liveness probes. Defaults to 100ms. A peer is declared dead after about four intervals, and at least 300ms. An active director is replaced if it is silent for 1.75 intervals, and at least 175ms, and its node does not answer ARP or NDP during the last 100ms of that time. Increase the interval on lossy networks, or if nodes pause, as virtual machines do during live migration. The valid range is 50ms to 1s.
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
                  guard controls the directors' nftables table. With Enabled, the default, packets for VIPs bypass the NAT rules and connection tracking of kube-proxy and the network plugin, and packets for unconfigured ports are dropped. Use Disabled only on nodes without such rules. It rules out sourceRanges, deniedSources, the forwarding methods Node and NAT, port ranges, passive detection, egress, and directors as real servers.
                enum:
                - Enabled
                - Disabled
                type: string
              interface:
                description: |-
                  interface is the network interface on which all VIPs are announced. If omitted, each VIP is announced on the interface whose network contains it and the start of an allowed range. Other VIPs use the interface of the first such range.
                properties:
                  name:
                    description: name is the name of the interface. It must be the
                      same on every node of the pool.
                    maxLength: 15
                    minLength: 1
                    pattern: ^[A-Za-z0-9_][A-Za-z0-9_.@+-]*$
                    type: string
                    x-kubernetes-validations:
                    - message: must be a network-facing interface, not lo or dummy-lvs
                      rule: '!(self in [''lo'', ''dummy-lvs''])'
                required:
                - name
                type: object
              ipvs:
                default: {}
                description: ipvs configures IPVS timeouts and persistence. They apply
                  to all IPVS services on a director's node.
                properties:
                  maxEntries:
                    description: |-
                      maxEntries is the number of IPVS entries above which each director refuses new connections to the ports that have the most. Open connections and other ports are not affected. An entry is a connection, a UDP flow or a persistence template, and takes about 310 bytes. Defaults to the number that fits into a quarter of the smallest director's memory. With 0, a flood can exhaust the memory of all directors.
                    format: int32
                    minimum: 0
                    type: integer
                  persistenceAtZeroWeight:
                    description: |-
                      persistenceAtZeroWeight determines where the next connection of a persistent client goes if its real server has weight 0. With Move, the default, it goes to another server. With Keep, it goes to the same server until persistence.timeout expires, as with Linux's default of expire_quiescent_template. Keep applies to every server at weight 0: one that is drained, but also one that has failed and is quiesced or ejected, so its persistent clients keep failing.
                    enum:
                    - Move
                    - Keep
                    type: string
                  tcpFinTimeout:
                    default: 2m
                    description: |-
                      tcpFinTimeout is the timeout of a TCP connection after the client has sent a FIN, in whole seconds. Defaults to 2m. The valid range is 1s to 744h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds (no fraction, no ms), from 1s
                        to 744h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('744h') && !self.contains('.') && !self.contains('ms')
                  tcpTimeout:
                    default: 3h
                    description: |-
                      tcpTimeout is the idle timeout of an established TCP connection, in whole seconds. Defaults to 3h, which outlasts the 2h before Linux sends its first keepalive. The valid range is 1s to 744h.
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
                      udpTimeout is how long a UDP client stays with its real server after its last datagram, in whole seconds. Defaults to 5m. The valid range is 1s to 744h.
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
                  nodeSelector selects the pool's nodes among those that run a director. An empty selector selects all of them. A node that several pools select belongs to the oldest pool.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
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
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              notify:
                description: |-
                  notify configures a webhook for events and role changes. It replaces keepalived's notify_*, quorum_up and quorum_down scripts. If omitted, no notifications are sent.
                properties:
                  activeServers:
                    description: |-
                      activeServers set to Enabled adds a message with the reason ActiveServerChanged when a floating address moves to another server. The previous server may still be running. Defaults to Disabled.
                    enum:
                    - Enabled
                    - Disabled
                    type: string
                  stateInterval:
                    description: |-
                      stateInterval is the time between each director's messages with the reason CurrentState, from which a receiver can recover what it has missed. By default there are none. The valid range is 5s to 1h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 5s to 1h
                      rule: duration(self) >= duration('5s') && duration(self) <=
                        duration('1h')
                  url:
                    description: |-
                      url receives a POST request with a JSON body for each event of a VirtualServer or Director, and for each role change. Example: http://10.0.0.9:8080/lvs. Delivery is asynchronous, with 5 attempts of up to 5s each. Messages are dropped when more than 256 are queued.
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
              passiveDetection:
                description: |-
                  passiveDetection applies to the pool's VirtualServers that do not set their own. With Enabled, the default, a real server whose new TCP connections fail is taken out of service within about a second, before its health checks fail. It requires the guard.
                enum:
                - Enabled
                - Disabled
                type: string
            required:
            - nodeSelector
            type: object
            x-kubernetes-validations:
            - message: gateways require election.groups 1, because replies must reach
                the director that has the VIP
              rule: '!has(self.gateways) || self.gateways.size() == 0 || self.election.groups
                == 1'
            - message: gateways require the guard
              rule: '!has(self.gateways) || self.gateways.size() == 0 || !has(self.guard)
                || self.guard != ''Disabled'''
          status:
            description: status reports how many addresses are assigned to Services.
              The manager writes it.
            properties:
              ranges:
                description: ranges reports the usage of each entry of spec.allow
                  that provides addresses to Services.
                items:
                  description: RangeStatus reports the usage of one entry of spec.allow.
                  properties:
                    addresses:
                      description: addresses is the number of addresses in the entry,
                        capped at 2147483647.
                      format: int32
                      minimum: 0
                      type: integer
                    name:
                      description: name is the name of the entry.
                      maxLength: 63
                      minLength: 1
                      type: string
                    used:
                      description: used is the number of addresses assigned to Services.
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
                description: used is the number of assigned addresses out of all addresses
                  for Services, such as 4/21.
                maxLength: 64
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'the name must be a DNS label: at most 63 lowercase letters, digits
            and hyphens'
          rule: self.metadata.name.size() <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
