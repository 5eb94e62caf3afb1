---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: virtualservers.lvs-operator.io
spec:
  group: lvs-operator.io
  names:
    categories:
    - lvs
    kind: VirtualServer
    listKind: VirtualServerList
    plural: virtualservers
    shortNames:
    - vs
    singular: virtualserver
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.addresses[0]
      name: VIP
      type: string
    - jsonPath: .status.display.addresses
      name: Addresses
      priority: 1
      type: string
    - jsonPath: .status.display.ports
      name: Ports
      type: string
    - jsonPath: .spec.scheduler
      name: Scheduler
      type: string
    - jsonPath: .status.display.methods
      name: Method
      type: string
    - jsonPath: .status.display.realServers
      name: Real Servers
      type: string
    - jsonPath: .status.display.directors
      name: Director
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.display.health
      name: Health
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          VirtualServer balances connections to one or more virtual IP addresses (VIPs) over a set of real servers, using IPVS.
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
            description: spec defines the VIPs, ports, real servers and balancing
              behavior.
            properties:
              addresses:
                description: |-
                  addresses are the VIPs that clients connect to. Each VIP has all the ports. The DirectorPool must allow them for this namespace. The list is immutable.
                items:
                  description: |-
                    IPAddress is a unicast IPv4 or IPv6 address in canonical form. It must not have a zone, or be IPv4-mapped, unspecified, loopback, link-local, multicast or broadcast.
                  maxLength: 45
                  minLength: 2
                  type: string
                  x-kubernetes-validations:
                  - message: must be a plain IP address such as 192.0.2.1 or 2001:db8::1,
                      not a host name and without a suffix such as /24
                    rule: isIP(self)
                  - message: 'must be in canonical form: lowercase, no leading zeros,
                      and :: for the longest run of zero groups'
                    rule: '!isIP(self) || ip.isCanonical(self)'
                  - message: 'must be a unicast address: not unspecified, loopback,
                      link-local, multicast or broadcast'
                    rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              connectionLimit:
                description: |-
                  connectionLimit limits the rate of new connections. It requires the DirectorPool's guard and the kernel module nft_limit. If omitted, there is no limit.
                properties:
                  perClientPerSecond:
                    description: |-
                      perClientPerSecond is the number of new connections per second that a director accepts from one client on each address, with a burst of the same number. A client is an IPv4 address or an IPv6 /64. Its further attempts are dropped, and do not count toward perSecond. If omitted, only perSecond applies.
                    format: int32
                    maximum: 1000000
                    minimum: 1
                    type: integer
                  perSecond:
                    description: |-
                      perSecond is the number of new connections per second that a director accepts on each address, for all ports together. It allows a burst of the same number. The director drops and counts further attempts, also those of legitimate clients. A UDP flow is new if this director has seen none of its packets for 5 minutes.
                    format: int32
                    maximum: 1000000
                    minimum: 1
                    type: integer
                required:
                - perSecond
                type: object
              deniedSources:
                description: |-
                  deniedSources lists clients whose traffic is dropped even if sourceRanges allows it, in the same formats. Their open connections stall too. The pool's directors are never denied. It requires the DirectorPool's guard. If omitted, no client is denied.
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
                  - message: must be a network in CIDR notation, in canonical form
                      and without host bits
                    rule: '!self.contains(''/'') || isCIDR(self) && string(cidr(self).masked())
                      == self'
                  - message: must begin with an address in canonical form
                    rule: '!self.contains(''-'') || isIP(self.substring(0, self.indexOf(''-'')))
                      && ip.isCanonical(self.substring(0, self.indexOf(''-'')))'
                  - message: must end with an address in canonical form
                    rule: '!self.contains(''-'') || isIP(self.substring(self.indexOf(''-'')
                      + 1)) && ip.isCanonical(self.substring(self.indexOf(''-'') +
                      1))'
                  - message: must begin and end with addresses of the same family
                    rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                      == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              directorPoolName:
                default: default
                description: |-
                  directorPoolName is the name of the DirectorPool that handles this VirtualServer. Defaults to "default". It is immutable.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              drain:
                description: drain configures how long a removed real server keeps
                  its connections. Defaults to 30s.
                properties:
                  timeout:
                    default: 30s
                    description: |-
                      timeout is how long a removed real server, terminating pod or removed endpoint keeps its existing connections. It also applies to the sorry server after the quorum returns. Defaults to 30s. The server is removed earlier if its last connection ends. With the scheduler mh, it stays even without connections, but for at most 30s after its pod has gone. A pod's terminationGracePeriodSeconds should be at least this long. A terminating pod that uses the method Node, or belongs to a Service of type LoadBalancer, keeps its connections until it exits. The timeout does not apply to UDP; see udpFlows. The valid range is 0s to 24h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 0s to 24h
                      rule: duration(self) >= duration('0s') && duration(self) <=
                        duration('24h')
                  udpFlows:
                    description: |-
                      udpFlows determines what happens to the UDP flows of a terminating pod. With Move, they move to another server immediately. With Keep, they stay until the pod exits or is no longer ready, so that a call or a game can finish. Defaults to Keep with serviceName, as with kube-proxy, and to Move otherwise. The flows of a removed real server or endpoint always move.
                    enum:
                    - Move
                    - Keep
                    type: string
                type: object
              egress:
                description: |-
                  egress makes pods open their connections from the lowest VIP of their family. The DirectorPool must grant it. The condition EgressReady reports the result, which does not affect incoming traffic.
                properties:
                  destinations:
                    description: |-
                      destinations are the servers that see the VIP, as single addresses, FIRST-LAST ranges or CIDRs. Defaults to all. For a connection to a Service, the address of its endpoint counts.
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
                    x-kubernetes-list-type: atomic
                  except:
                    description: except removes addresses from destinations. They
                      see the address that the network plugin chooses.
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
                    x-kubernetes-list-type: atomic
                  podSelector:
                    description: podSelector selects the pods of the namespace, whether
                      or not they are ready. Defaults to spec.podSelector.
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
                    x-kubernetes-validations:
                    - message: must have at most 64 labels, 64 expressions and 64
                        values per expression
                      rule: (!has(self.matchLabels) || self.matchLabels.size() <=
                        64) && (!has(self.matchExpressions) || self.matchExpressions.size()
                        <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size()
                        <= 64))
                    - message: each operator must be In or NotIn with values, or Exists
                        or DoesNotExist without values
                      rule: '!has(self.matchExpressions) || self.matchExpressions.all(e,
                        e.operator in [''In'', ''NotIn''] ? has(e.values) && e.values.size()
                        > 0 : e.operator in [''Exists'', ''DoesNotExist''] && (!has(e.values)
                        || e.values.size() == 0))'
                  portsPerNode:
                    description: |-
                      portsPerNode is the number of source ports of each node with selected pods. It limits the node's connections to one address and port. All nodes share 61440 ports, so the default of 4096 suffices for 15 nodes. A change can end open connections.
                    format: int32
                    maximum: 61440
                    minimum: 256
                    type: integer
                type: object
              floating:
                description: |-
                  floating sends the new connections of all ports to the one healthy real server with the highest weight, and among equals to the lowest address. Each VIP selects its server separately. Several ports cannot have a targetPort. If omitted, connections are balanced.
                properties:
                  failback:
                    description: |-
                      failback determines what happens when a server with a higher weight becomes healthy. With Enabled, the default, new connections move to it. With Disabled, they stay on the current server until that fails.
                    enum:
                    - Enabled
                    - Disabled
                    type: string
                type: object
              flowCache:
                description: |-
                  flowCache has an effect only if the chart value flowCache.enabled is set. With Enabled, the default, most packets of open flows bypass IPVS and netfilter. With Disabled, firewall rules see every packet.
                enum:
                - Enabled
                - Disabled
                type: string
              forwardingMethod:
                description: |-
                  forwardingMethod determines how connections reach real servers. By default, hosts and pods on the directors' network use DR, and other pods use Node. Both preserve the client's address, and replies bypass the director.

                  DR (direct routing) sends packets unchanged to the real server's MAC address. The server must be on the directors' L2 network, and must have the VIP without answering ARP for it.

                  Node reaches a pod through its node. Hosts in realServers still use DR.

                  NAT translates the destination to a host's address and port. The host needs no VIP, and its replies pass through the director: see nat. It requires the DirectorPool's guard.

                  TUN sends packets through an IPIP tunnel to a host, which may be behind a router. The host must run realserver with --tunnel, and its network must accept replies from the VIP.

                  ClusterProxy only announces the VIPs and delegates connections to kube-proxy, or its replacement, on the director's node. It reaches any endpoint of serviceName, but the scheduler, health checks and persistence have no effect, and servers may see a node's address. The Service must have the VIPs in its status or externalIPs.
                enum:
                - DR
                - Node
                - ClusterProxy
                - NAT
                - TUN
                type: string
              healthChecks:
                description: |-
                  healthChecks are run by each director against every real server. A server receives new connections only while all checks pass. Without checks, only passive detection and the readiness of pods take a server out of service. Several checks need different names.
                items:
                  description: |-
                    HealthCheck is a probe that each director runs periodically against every real server. Probes of one check never overlap: if a probe takes longer than the interval, the next one waits.
                  properties:
                    dns:
                      description: |-
                        dns configures a check of type DNS. By default, the check queries the SOA record of the root zone, as keepalived does.
                      properties:
                        name:
                          default: .
                          description: name is the domain name to query. Defaults
                            to the root zone.
                          maxLength: 253
                          minLength: 1
                          pattern: ^(\.|[-_*0-9A-Za-z]{1,63}(\.[-_*0-9A-Za-z]{1,63})*\.?)$
                          type: string
                        type:
                          default: SOA
                          description: type is the record type to query. Defaults
                            to SOA.
                          enum:
                          - A
                          - AAAA
                          - CNAME
                          - DNSKEY
                          - MX
                          - NS
                          - PTR
                          - RRSIG
                          - SOA
                          - SRV
                          - TXT
                          type: string
                      type: object
                    failureThreshold:
                      default: 3
                      description: |-
                        failureThreshold is the number of consecutive failures after which a real server is down (keepalived: retry + 1). Defaults to 3. The valid range is 1 to 100.
                      format: int32
                      maximum: 100
                      minimum: 1
                      type: integer
                    grpc:
                      description: |-
                        grpc configures a check of type GRPC. By default, the check requests the overall health of the server.
                      properties:
                        service:
                          description: |-
                            service is the name of the service that must report SERVING. If omitted, the overall health of the server is checked.
                          maxLength: 253
                          minLength: 1
                          type: string
                      type: object
                    http:
                      description: |-
                        http configures a check of type HTTP. By default, the check requests / and expects a status from 200 to 299. It follows no redirects.
                      properties:
                        body:
                          description: |-
                            body defines conditions on the response body. If omitted, the body is not read, so a page that hangs after its headers passes. To require the body with any content, set matches to "^".
                          minProperties: 1
                          properties:
                            contains:
                              description: contains is a string that the body must
                                contain.
                              maxLength: 256
                              minLength: 1
                              type: string
                            matches:
                              description: 'matches is an RE2 regular expression that
                                must match part of the body (keepalived: regex).'
                              maxLength: 256
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - message: must be a regular expression (RE2)
                                rule: '''''.matches(self) || !''''.matches(self)'
                            matchesNot:
                              description: |-
                                matchesNot is an RE2 regular expression that must not match any part of the body (keepalived: regex_no_match).
                              maxLength: 256
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - message: must be a regular expression (RE2)
                                rule: '''''.matches(self) || !''''.matches(self)'
                            md5:
                              description: |-
                                md5 is the expected MD5 digest of the whole body in hexadecimal, as printed by genhash (keepalived: digest).
                              maxLength: 32
                              minLength: 32
                              pattern: ^[0-9a-fA-F]{32}$
                              type: string
                          type: object
                        endpoint:
                          description: |-
                            endpoint sends the request to another server, such as a pod that runs a keepalived MISC_CHECK script. The header X-Real-Server identifies the real server, for example 192.168.1.5:80. It requires the check's port, and works only with realServers.
                          properties:
                            address:
                              description: address is the endpoint's IP address. The
                                DirectorPool must allow it as a real server.
                              maxLength: 45
                              minLength: 2
                              type: string
                              x-kubernetes-validations:
                              - message: must be a plain IP address such as 192.0.2.1
                                  or 2001:db8::1, not a host name and without a suffix
                                  such as /24
                                rule: isIP(self)
                              - message: 'must be in canonical form: lowercase, no
                                  leading zeros, and :: for the longest run of zero
                                  groups'
                                rule: '!isIP(self) || ip.isCanonical(self)'
                              - message: 'must be a unicast address: not unspecified,
                                  loopback, link-local, multicast or broadcast'
                                rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                            serviceName:
                              description: |-
                                serviceName is the name of a Service in the same namespace. The request goes to one of its ready pods.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: exactly one of address and serviceName is required
                            rule: has(self.address) != has(self.serviceName)
                        headers:
                          description: headers are additional request headers.
                          items:
                            description: HTTPHeader is an HTTP request header.
                            properties:
                              name:
                                description: name is the header name. Setting Host
                                  is equivalent to setting the host field.
                                maxLength: 128
                                minLength: 1
                                pattern: ^[-!#$%&'*+.^_|~0-9A-Za-z]+$
                                type: string
                              value:
                                description: value is the header value. It is visible
                                  to anyone who can read the VirtualServer.
                                maxLength: 1024
                                pattern: ^[\t -~]*$
                                type: string
                            required:
                            - name
                            type: object
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: atomic
                        host:
                          description: |-
                            host is the value of the Host header (keepalived: virtualhost). Defaults to the real server's address and port.
                          maxLength: 259
                          minLength: 1
                          pattern: ^[!-.0-~]+$
                          type: string
                        method:
                          default: GET
                          description: method is the request method. Defaults to GET.
                          enum:
                          - GET
                          - HEAD
                          - OPTIONS
                          type: string
                        path:
                          default: /
                          description: path is the request path, including any query
                            string. Defaults to /.
                          maxLength: 1024
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: must be a path that starts with / and contains
                              only printable ASCII without spaces, such as /healthz
                            rule: self.matches('^/[!-~]*$')
                        statuses:
                          description: |-
                            statuses are the status codes that pass, as numbers or ranges such as "200-299" (keepalived: status_code). Defaults to 200-299.
                          items:
                            anyOf:
                            - type: integer
                            - type: string
                            maxLength: 7
                            pattern: ^[1-5][0-9][0-9](-[1-5][0-9][0-9])?$
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a status from 100 to 599, or a range
                                like "200-299"
                              rule: type(self) in [string] || int(self) >= 100 &&
                                int(self) <= 599
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: atomic
                        weight:
                          description: |-
                            weight lets the real server set its weight in the response header X-Load-Balancing-Endpoint-Weight (keepalived: misc_dynamic). An empty object enables it. The configured weight applies if the header is absent, the configured weight is 0, or the scheduler is mh.
                          properties:
                            maximum:
                              default: 255
                              description: maximum is the highest weight. Defaults
                                to 255. The valid range is 1 to 65535.
                              format: int32
                              maximum: 65535
                              minimum: 1
                              type: integer
                            minimum:
                              default: 0
                              description: |-
                                minimum is the lowest weight. Defaults to 0, which lets a real server stop new connections. The valid range is 0 to 65535.
                              format: int32
                              maximum: 65535
                              minimum: 0
                              type: integer
                          type: object
                          x-kubernetes-validations:
                          - message: minimum must not exceed maximum
                            rule: self.minimum <= self.maximum
                      type: object
                    initialState:
                      default: Down
                      description: |-
                        initialState is the state of a new real server until its first check result. With Down, the default, it receives no connections until it passes (keepalived: alpha). With Up, it receives them immediately. A director restart preserves the state of real servers that are already programmed.
                      enum:
                      - Down
                      - Up
                      type: string
                    interval:
                      default: 2s
                      description: |-
                        interval is the time between the starts of consecutive probes (keepalived: delay_loop). Defaults to 2s. The valid range is 100ms to 1h.
                      maxLength: 32
                      pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                      type: string
                      x-kubernetes-validations:
                      - message: must be from 100ms to 1h
                        rule: duration(self) >= duration('100ms') && duration(self)
                          <= duration('1h')
                    name:
                      default: default
                      description: name identifies the check within the VirtualServer.
                        Defaults to "default".
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    port:
                      description: |-
                        port is the port to probe. Its result applies to all ports of the VirtualServer. If omitted, each port is probed separately, and each result applies only to that port.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    retryInterval:
                      default: 1s
                      description: |-
                        retryInterval replaces interval after a healthy real server fails a probe, until it passes one or is marked down (keepalived: delay_before_retry). Defaults to 1s. The valid range is 10ms to 1h.
                      maxLength: 32
                      pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                      type: string
                      x-kubernetes-validations:
                      - message: must be from 10ms to 1h
                        rule: duration(self) >= duration('10ms') && duration(self)
                          <= duration('1h')
                    smtp:
                      description: smtp configures a check of type SMTP.
                      properties:
                        helloName:
                          default: lvs-operator
                          description: |-
                            helloName is the name sent in the EHLO command (keepalived: helo_name). Defaults to lvs-operator.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-.:0-9A-Za-z\[\]]+$
                          type: string
                      type: object
                    successThreshold:
                      default: 2
                      description: |-
                        successThreshold is the number of consecutive successes after which a failed real server is up again. Defaults to 2; keepalived always uses 1. The valid range is 1 to 100.
                      format: int32
                      maximum: 100
                      minimum: 1
                      type: integer
                    target:
                      description: |-
                        target is the address that a TCP check connects to. RealServer, the default, uses the real server's own address. VirtualAddress connects to the VIP by direct routing, which also detects a server that lacks the VIP or does not listen on it. Directors, and real servers that do not use direct routing, are always probed at their own address. For one port, or with a port range, use the type VIP.
                      enum:
                      - RealServer
                      - VirtualAddress
                      type: string
                    timeout:
                      default: 1s
                      description: |-
                        timeout is the time after which a probe fails (keepalived: connect_timeout). Defaults to 1s. The valid range is 10ms to 5m. A UDP check with an optional reply waits at least 4s, unless its onUnreachable is Ignore.
                      maxLength: 32
                      pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                      type: string
                      x-kubernetes-validations:
                      - message: must be from 10ms to 5m
                        rule: duration(self) >= duration('10ms') && duration(self)
                          <= duration('5m')
                    tls:
                      description: |-
                        tls makes the check use implicit TLS, such as HTTPS or SMTPS. An empty object enables it. The check fails if the server offers only DHE key exchange.
                      properties:
                        caBundle:
                          description: |-
                            caBundle contains the PEM-encoded CA certificates that verify the server's certificate. If omitted, the certificate is not verified, as with keepalived's SSL_GET and kubelet probes.
                          maxLength: 32768
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: must contain PEM-encoded certificates
                            rule: self.contains('-----BEGIN CERTIFICATE-----')
                        serverName:
                          description: |-
                            serverName is sent in the SNI extension (keepalived: enable_sni), and is verified against the certificate if caBundle is set. Defaults to http.host. An IP address is never sent.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-_.0-9A-Za-z]+$
                          type: string
                      type: object
                    type:
                      default: TCP
                      description: |-
                        type is the kind of probe. TCP, the default, passes if the server answers a SYN (keepalived: TCP_CHECK). Without tls, it resets the connection before the server's program can accept it. HTTP requests a page (HTTP_GET, or SSL_GET with tls). GRPC calls the gRPC health service. SMTP greets a mail server (SMTP_CHECK). DNS queries a name server (DNS_CHECK). UDP sends a datagram (UDP_CHECK). ICMP sends an echo request (PING_CHECK). APIServer requests /readyz from this cluster's API server on a selected node, if the DirectorPool allows that. VIP is like TCP with the target VirtualAddress, but probes only port, which must be among the VirtualServer's TCP ports.
                      enum:
                      - TCP
                      - HTTP
                      - GRPC
                      - SMTP
                      - DNS
                      - UDP
                      - ICMP
                      - APIServer
                      - VIP
                      type: string
                    udp:
                      description: |-
                        udp configures a check of type UDP. By default, the check sends an empty datagram and accepts any reply.
                      properties:
                        onUnreachable:
                          description: |-
                            onUnreachable determines the result of a probe with an optional reply if the host does not answer ARP or NDP, or a router reports it as unreachable. With Fail, the default, the probe fails (keepalived: UDP_CHECK without require_reply), and a timeout below 4s counts as 4s, because ARP and NDP take 3s to fail. With Ignore, that counts as silence, so a dead host passes.
                          enum:
                          - Ignore
                          - Fail
                          type: string
                        payload:
                          description: |-
                            payload is the data to send, in hexadecimal with optional spaces. Defaults to an empty datagram.
                          maxLength: 2048
                          minLength: 1
                          pattern: ^ *([0-9a-fA-F]{2} *)+$
                          type: string
                        reply:
                          default: Required
                          description: |-
                            reply determines whether the server must reply. With Required, the default, it must reply within the timeout. With Optional, silence also passes, so a silent probe takes the full timeout.
                          enum:
                          - Required
                          - Optional
                          type: string
                        replyBegins:
                          description: replyBegins is the required prefix of a reply,
                            in hexadecimal with optional spaces.
                          maxLength: 2048
                          minLength: 1
                          pattern: ^ *([0-9a-fA-F]{2} *)+$
                          type: string
                      type: object
                  type: object
                  x-kubernetes-validations:
                  - message: http requires type HTTP
                    rule: '!has(self.http) || self.type == ''HTTP'''
                  - message: grpc requires type GRPC
                    rule: '!has(self.grpc) || self.type == ''GRPC'''
                  - message: smtp requires type SMTP
                    rule: '!has(self.smtp) || self.type == ''SMTP'''
                  - message: dns requires type DNS
                    rule: '!has(self.dns) || self.type == ''DNS'''
                  - message: udp requires type UDP
                    rule: '!has(self.udp) || self.type == ''UDP'''
                  - message: tls requires type TCP, HTTP, GRPC or SMTP
                    rule: '!has(self.tls) || self.type in [''TCP'', ''HTTP'', ''GRPC'',
                      ''SMTP'']'
                  - message: port cannot be set for type ICMP
                    rule: '!has(self.port) || self.type != ''ICMP'''
                  - message: target VirtualAddress requires type TCP, without port
                      or tls
                    rule: '!has(self.target) || self.target != ''VirtualAddress''
                      || self.type == ''TCP'' && !has(self.port) && !has(self.tls)'
                  - message: http.endpoint requires port
                    rule: '!has(self.http) || !has(self.http.endpoint) || has(self.port)'
                  - message: type VIP requires port, without target
                    rule: self.type != 'VIP' || has(self.port) && !has(self.target)
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: each health check needs its own name; a check without one
                    is named default
                  rule: self.filter(c, c.name == 'default').size() <= 1
              internalClients:
                description: |-
                  internalClients determines what handles connections from pods and processes on director nodes. With Directors, the default, IPVS does. With ClusterProxy, kube-proxy does, and the VIP must be an address of the Service in serviceName. Real servers then see the client pod's address, and the scheduler, weights and health checks do not apply to these clients.
                enum:
                - Directors
                - ClusterProxy
                type: string
              nat:
                description: nat configures the forwarding method NAT. If omitted,
                  the client's address is preserved.
                properties:
                  clientAddress:
                    description: |-
                      clientAddress determines the source address that real servers see.

                      With Preserved, the default, they see the client's address, and must route their replies through one of the DirectorPool's gateways. Open connections survive a takeover. Clients on the gateway's network or on a director are masqueraded.

                      With Masqueraded, they see the active director's address. They need no gateway and may be behind a router, but open connections end when the VIP moves or this field changes.
                    enum:
                    - Preserved
                    - Masqueraded
                    type: string
                type: object
              nodeSelector:
                description: |-
                  nodeSelector selects nodes as real servers. Connections reach targetPort, or else port, on a node's InternalIP, with the client's address. The DirectorPool must grant the nodes and the ports, and each node needs an agent. The node annotations lvs-operator.io/weight and lvs-operator.io/state apply as for pods.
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
                x-kubernetes-validations:
                - message: must have at most 64 labels, 64 expressions and 64 values
                    per expression
                  rule: (!has(self.matchLabels) || self.matchLabels.size() <= 64)
                    && (!has(self.matchExpressions) || self.matchExpressions.size()
                    <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size()
                    <= 64))
                - message: each operator must be In or NotIn with values, or Exists
                    or DoesNotExist without values
                  rule: '!has(self.matchExpressions) || self.matchExpressions.all(e,
                    e.operator in [''In'', ''NotIn''] ? has(e.values) && e.values.size()
                    > 0 : e.operator in [''Exists'', ''DoesNotExist''] && (!has(e.values)
                    || e.values.size() == 0))'
              onFailure:
                default: Remove
                description: |-
                  onFailure determines what happens to a real server that fails a health check or whose pod is not ready. Remove, the default, removes the server and ends its connections. Quiesce stops new connections and keeps existing ones open (keepalived: inhibit_on_failure). Persistent clients move to another server, unless the DirectorPool's ipvs.persistenceAtZeroWeight is Keep. For TCP and SCTP, the scheduler mh uses Quiesce, unless a server with the forwarding method Node fails a check.
                enum:
                - Remove
                - Quiesce
                type: string
              onNodeFailure:
                description: |-
                  onNodeFailure replaces onFailure for a real server with the forwarding method Node whose node stops answering the directors, which they notice within 2s. With Remove, clients get a reset and can reconnect. With Quiesce, clients wait for the node or for their own timeouts. By default, such a node gets no new connections, and keeps its open ones for 30s, or for longer if onFailure is Quiesce. With health checks, UDP or a floating address, and where clients would not leave a server at weight 0, it defaults to onFailure. The scheduler mh always uses Quiesce for TCP.
                enum:
                - Remove
                - Quiesce
                type: string
              passiveDetection:
                description: |-
                  passiveDetection controls passive failure detection on TCP ports. With Enabled, a real server gets no new connections if its clients' handshakes and a probe fail. It does not cover port ranges, persistence across ports, the scheduler dh, sh without Fallback, or servers that never answer probes of their own address. Defaults to the DirectorPool's passiveDetection.
                enum:
                - Enabled
                - Disabled
                type: string
              persistence:
                description: |-
                  persistence sends all connections of a client to the same real server (session affinity). If omitted, each connection is scheduled independently.
                properties:
                  ipv4PrefixLength:
                    default: 32
                    description: |-
                      ipv4PrefixLength is the number of leading address bits that identify an IPv4 client. With 24, all clients in a /24 use the same real server. Defaults to 32.
                    format: int32
                    maximum: 32
                    minimum: 1
                    type: integer
                  ipv6PrefixLength:
                    default: 128
                    description: |-
                      ipv6PrefixLength is the number of leading address bits that identify an IPv6 client. Defaults to 128.
                    format: int32
                    maximum: 128
                    minimum: 1
                    type: integer
                  scope:
                    description: |-
                      scope determines which connections of a client share a real server. With Port, the default, each entry of ports chooses its own. With VirtualServer, all ports of a VIP share one, as FTP and SIP require. A server that fails any check is then out of service for all ports. It requires the DirectorPool's guard, and changing it ends open connections.
                    enum:
                    - Port
                    - VirtualServer
                    type: string
                  timeout:
                    default: 300s
                    description: |-
                      timeout is how long a client stays with its real server after its last connection ends, in whole seconds (keepalived: persistence_timeout). Defaults to 300s. The valid range is 1s to 744h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds (no fraction, no ms), from 1s
                        to 744h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('744h') && !self.contains('.') && !self.contains('ms')
                type: object
              podSelector:
                description: |-
                  podSelector selects pods in this namespace as real servers. An empty selector selects all pods. A pod receives new connections while it is Ready, prepared by its node's agent, and not terminating. It must listen on targetPort, or else on port. The pod annotation lvs-operator.io/weight sets its weight, from 0 to 65535; the default is 1. The annotation lvs-operator.io/state: Drained, on the pod or its node, stops new connections.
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
                x-kubernetes-validations:
                - message: must have at most 64 labels, 64 expressions and 64 values
                    per expression
                  rule: (!has(self.matchLabels) || self.matchLabels.size() <= 64)
                    && (!has(self.matchExpressions) || self.matchExpressions.size()
                    <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size()
                    <= 64))
                - message: each operator must be In or NotIn with values, or Exists
                    or DoesNotExist without values
                  rule: '!has(self.matchExpressions) || self.matchExpressions.all(e,
                    e.operator in [''In'', ''NotIn''] ? has(e.values) && e.values.size()
                    > 0 : e.operator in [''Exists'', ''DoesNotExist''] && (!has(e.values)
                    || e.values.size() == 0))'
              ports:
                description: |-
                  ports are the ports exposed on each VIP. Traffic to other ports is dropped. Port names must be unique.
                items:
                  description: Port is a port or a range of ports exposed on every
                    VIP of a VirtualServer.
                  properties:
                    endPort:
                      description: |-
                        endPort makes this entry the range from port to endPort, inclusive; 1 to 65535 is all ports. Real servers see the port that the client used. A range shares its scheduler state, persistence and health, and requires the DirectorPool's guard. Metrics count it under port, and changing port ends its connections. At most 64 entries can be ranges.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    name:
                      description: name identifies the port. With serviceName, it
                        selects the Service port of the same name.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    port:
                      description: port is the port that clients connect to. With
                        DR, real servers must listen on it too.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    protocol:
                      default: TCP
                      description: protocol is the transport protocol. Defaults to
                        TCP.
                      enum:
                      - TCP
                      - UDP
                      - SCTP
                      type: string
                    targetPort:
                      anyOf:
                      - type: integer
                      - type: string
                      description: |-
                        targetPort is the port that pods listen on, as a number or as the name of a container or Service port. Defaults to port, or to the Service's target port with serviceName. Pods with a different target port use the forwarding method Node. It applies to realServers and the sorry server only with NAT; otherwise the condition Accepted says that it has no effect on them.
                      maxLength: 63
                      pattern: ^([a-z0-9][-a-z0-9]*)?[a-z]([-a-z0-9]*[a-z0-9])?$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: must be a number from 1 to 65535, or the name of
                          a port
                        rule: type(self) in [string] || int(self) >= 1 && int(self)
                          <= 65535
                  required:
                  - port
                  type: object
                  x-kubernetes-validations:
                  - message: endPort must not be less than port
                    rule: '!has(self.endPort) || self.endPort >= self.port'
                  - message: targetPort cannot be combined with endPort
                    rule: '!has(self.endPort) || !has(self.targetPort)'
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - port
                - protocol
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: port names must be unique
                  rule: 'self.transformMapEntry(i, p, has(p.name), {p.name: i}).size()
                    <= self.size()'
              quorum:
                description: |-
                  quorum is the total weight of healthy real servers below which the VirtualServer is not Ready and the sorry server takes over. If omitted, one healthy server is enough.
                properties:
                  hysteresis:
                    default: 0
                    description: |-
                      hysteresis is a weight that keeps the quorum from flapping, as in keepalived. The quorum is lost when the healthy weight is below minimumWeight - hysteresis, or no server is up. It is regained at minimumWeight + hysteresis, or when all servers are up. If minimumWeight is a percentage, hysteresis is capped at one less than the resulting weight. Defaults to 0.
                    format: int32
                    maximum: 16777215
                    minimum: 0
                    type: integer
                  minimumWeight:
                    anyOf:
                    - type: integer
                    - type: string
                    default: 1
                    description: |-
                      minimumWeight is the required total weight of healthy real servers (keepalived: quorum). It is a number, or a percentage, rounded up, of the total weight of all real servers that are not excluded. Defaults to 1.
                    maxLength: 4
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a number from 1 to 16777215, or a percentage
                        from "1%" to "100%"
                      rule: 'type(self) == int ? int(self) >= 1 && int(self) <= 16777215
                        : string(self).matches(''^([1-9][0-9]?|100)%$'')'
                type: object
                x-kubernetes-validations:
                - message: hysteresis must be less than minimumWeight
                  rule: '!has(self.hysteresis) || type(self.minimumWeight) != int
                    || self.hysteresis < int(self.minimumWeight)'
              realServers:
                description: |-
                  realServers lists backend hosts by address. Without nodeSelector, one of realServers, podSelector and serviceName is required, and their servers are combined. If several of them select the same address, the entry in this list applies. An empty list is valid; without other real servers, the VirtualServer is not Ready.
                items:
                  description: RealServer is a backend host, identified by its address.
                  properties:
                    address:
                      description: |-
                        address is the real server's IP address. The DirectorPool must allow it for this namespace. For a director, use its address on the announcement interface; this requires the pool's guard.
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
                    port:
                      default: 0
                      description: |-
                        port is the real server's port, if it differs from the port that clients connect to. Any value but the default, 0, requires the forwarding method NAT and a single port.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    state:
                      default: Enabled
                      description: |-
                        state is the administrative state. Enabled, the default, puts the server in service. Drained stops new connections and keeps existing ones open. Disabled removes the server, and existing connections have until drain.timeout to finish.
                      enum:
                      - Enabled
                      - Drained
                      - Disabled
                      type: string
                    weight:
                      default: 1
                      description: |-
                        weight is the real server's relative share of new connections. Defaults to 1. With 0, the server receives no new connections, and existing connections stay open. For persistent clients, see the DirectorPool's ipvs.persistenceAtZeroWeight. The valid range is 0 to 65535.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                  required:
                  - address
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - address
                - port
                x-kubernetes-list-type: map
              scheduler:
                default: wlc
                description: |-
                  scheduler is the IPVS algorithm that selects a real server for a new connection: rr (round robin), wrr (weighted round robin), lc (least connection), wlc (weighted least connection), lblc and lblcr (locality-based), sh and dh (source and destination hashing), mh (Maglev hashing), sed (shortest expected delay), nq (never queue), fo (weighted failover), ovf (weighted overflow) or twos (power of two choices). Defaults to wlc. rr and lc treat all nonzero weights as equal. With mh, open TCP connections survive a director crash even without connection sync, unless the condition Accepted reports a connectionLimit that prevents it. dh, fo and ovf cannot use pods with the method Node.
                enum:
                - rr
                - wrr
                - lc
                - wlc
                - lblc
                - lblcr
                - sh
                - dh
                - mh
                - sed
                - nq
                - fo
                - ovf
                - twos
                type: string
              schedulerFlags:
                description: |-
                  schedulerFlags modify the schedulers sh and mh. Port includes the client's port in the hash. Fallback selects another real server if the hashed one is down, drained or overloaded, instead of refusing the connection. mh always falls back.
                items:
                  description: SchedulerFlag modifies a hashing scheduler.
                  enum:
                  - Port
                  - Fallback
                  type: string
                maxItems: 2
                type: array
                x-kubernetes-list-type: set
              serviceName:
                description: |-
                  serviceName is the name of a Service in this namespace whose endpoints are real servers. Pod annotations apply as for podSelector. Each port is matched to a Service port by name, then by number; if both sides have only one port, that port is used. With DR, endpoints must listen on the port that clients connect to. The DirectorPool must allow endpoints that are not pods.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              slowStart:
                description: |-
                  slowStart gradually increases the weight of a real server that becomes healthy. If omitted, the server gets its full weight immediately. The scheduler mh ignores it.
                properties:
                  duration:
                    default: 0s
                    description: |-
                      duration is the time that a newly healthy real server takes to reach its full weight, in equal steps. Defaults to 0s, which disables slow start. The schedulers fo and ovf do not support it. The valid range is 0s to 1h.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 0s to 1h
                      rule: duration(self) >= duration('0s') && duration(self) <=
                        duration('1h')
                type: object
              sorryServer:
                description: |-
                  sorryServer receives all new connections while the quorum is lost. Healthy real servers keep their existing connections. When the quorum returns, the sorry server keeps its own for up to drain.timeout. If omitted, the remaining healthy servers keep receiving connections.
                properties:
                  address:
                    description: |-
                      address is the sorry server's IP address. Like a real server, it must be allowed by the DirectorPool and be prepared for the forwarding method. It is not health checked.
                    maxLength: 45
                    minLength: 2
                    type: string
                    x-kubernetes-validations:
                    - message: must be a plain IP address such as 192.0.2.1 or 2001:db8::1,
                        not a host name and without a suffix such as /24
                      rule: isIP(self)
                    - message: 'must be in canonical form: lowercase, no leading zeros,
                        and :: for the longest run of zero groups'
                      rule: '!isIP(self) || ip.isCanonical(self)'
                    - message: 'must be a unicast address: not unspecified, loopback,
                        link-local, multicast or broadcast'
                      rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                  port:
                    description: |-
                      port is the sorry server's port. It requires the forwarding method NAT and a single port. Defaults to the port of a real server that sets none.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                required:
                - address
                type: object
              sourceRanges:
                description: |-
                  sourceRanges restricts clients by source address, as single addresses, FIRST-LAST ranges or CIDRs. Other traffic is dropped. If omitted, all clients are allowed. Clients inside the cluster connect from their pod's or their node's address. The pool's directors are always allowed, so that they can probe the VIP. It requires the DirectorPool's guard.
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
                  - message: must be a network in CIDR notation, in canonical form
                      and without host bits
                    rule: '!self.contains(''/'') || isCIDR(self) && string(cidr(self).masked())
                      == self'
                  - message: must begin with an address in canonical form
                    rule: '!self.contains(''-'') || isIP(self.substring(0, self.indexOf(''-'')))
                      && ip.isCanonical(self.substring(0, self.indexOf(''-'')))'
                  - message: must end with an address in canonical form
                    rule: '!self.contains(''-'') || isIP(self.substring(self.indexOf(''-'')
                      + 1)) && ip.isCanonical(self.substring(self.indexOf(''-'') +
                      1))'
                  - message: must begin and end with addresses of the same family
                    rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                      == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              whenAllFail:
                description: |-
                  whenAllFail determines what happens when all real servers of a port fail their health checks. Stop, the default, sends new connections only to the sorry server, if there is one, as keepalived does. Overrule keeps the servers in service, except unready pods and pods on dead nodes, and reports ChecksOverruled. With a check that selects a database primary, Overrule sends writes to replicas.
                enum:
                - Stop
                - Overrule
                type: string
            required:
            - addresses
            - ports
            type: object
            x-kubernetes-validations:
            - message: 'addresses is immutable: create a new VirtualServer'
              rule: self.addresses == oldSelf.addresses
            - message: 'directorPoolName is immutable: create a new VirtualServer'
              rule: self.directorPoolName == oldSelf.directorPoolName
            - message: schedulerFlags can be set only with the schedulers sh and mh
              rule: '!has(self.schedulerFlags) || self.schedulerFlags.size() == 0
                || self.scheduler in [''sh'', ''mh'']'
            - message: at least one of realServers, podSelector and serviceName is
                required, or nodeSelector
              rule: has(self.realServers) || has(self.podSelector) || has(self.serviceName)
                || has(self.nodeSelector)
            - message: internalClients ClusterProxy requires serviceName
              rule: '!has(self.internalClients) || self.internalClients != ''ClusterProxy''
                || has(self.serviceName)'
            - message: slowStart cannot be set with the schedulers fo and ovf, which
                do not distribute connections in proportion to weight
              rule: '!has(self.slowStart) || !(self.scheduler in [''fo'', ''ovf''])'
            - message: realServers[].port must be omitted, because connections keep
                the port in spec.ports; only forwardingMethod NAT with a single port
                can change it
              rule: '!has(self.realServers) || self.realServers.all(r, r.port == 0)
                || has(self.forwardingMethod) && self.forwardingMethod == ''NAT''
                && self.ports.size() == 1 && !has(self.ports[0].endPort)'
            - message: sorryServer.port must be omitted, because connections keep
                the port in spec.ports; only forwardingMethod NAT with a single port
                can change it
              rule: '!has(self.sorryServer) || !has(self.sorryServer.port) || has(self.forwardingMethod)
                && self.forwardingMethod == ''NAT'' && self.ports.size() == 1 && !has(self.ports[0].endPort)'
            - message: nat requires forwardingMethod NAT
              rule: '!has(self.nat) || has(self.forwardingMethod) && self.forwardingMethod
                == ''NAT'''
            - message: forwardingMethod NAT and TUN are for hosts; use Node with podSelector
              rule: '!(has(self.forwardingMethod) && self.forwardingMethod in [''NAT'',
                ''TUN'']) || !has(self.podSelector)'
            - message: targetPort cannot be combined with forwardingMethod TUN or
                persistence.scope VirtualServer, which cannot change ports
              rule: '!(has(self.forwardingMethod) && self.forwardingMethod == ''TUN''
                || has(self.persistence) && has(self.persistence.scope) && self.persistence.scope
                == ''VirtualServer'') || self.ports.all(p, !has(p.targetPort))'
            - message: forwardingMethod ClusterProxy cannot be combined with endPort
                or persistence.scope VirtualServer
              rule: '!(has(self.forwardingMethod) && self.forwardingMethod == ''ClusterProxy'')
                || self.ports.all(p, !has(p.endPort)) && !(has(self.persistence) &&
                has(self.persistence.scope) && self.persistence.scope == ''VirtualServer'')'
            - message: with endPort, each health check except ICMP must have a port
              rule: '!has(self.healthChecks) || self.ports.all(p, !has(p.endPort))
                || self.healthChecks.all(c, has(c.port) || c.type == ''ICMP'')'
            - message: all realServers and addresses must have the same address family
              rule: '!has(self.realServers) || self.addresses.all(a, self.realServers.all(r,
                a.contains('':'') == r.address.contains('':'')))'
            - message: sorryServer and all addresses must have the same address family
              rule: '!has(self.sorryServer) || self.addresses.all(a, a.contains('':'')
                == self.sorryServer.address.contains('':''))'
            - message: targetPort cannot be combined with forwardingMethod DR, which
                cannot change ports
              rule: '!has(self.forwardingMethod) || self.forwardingMethod != ''DR''
                || self.ports.all(p, !has(p.targetPort))'
            - message: forwardingMethod Node does not support the schedulers dh, fo
                and ovf
              rule: '!has(self.forwardingMethod) || self.forwardingMethod != ''Node''
                || !(self.scheduler in [''dh'', ''fo'', ''ovf''])'
            - message: forwardingMethod ClusterProxy requires serviceName, and cannot
                be combined with realServers, podSelector or targetPort
              rule: '!has(self.forwardingMethod) || self.forwardingMethod != ''ClusterProxy''
                || has(self.serviceName) && !has(self.realServers) && !has(self.podSelector)
                && self.ports.all(p, !has(p.targetPort))'
            - message: the sorry server cannot be one of the real servers
              rule: '!has(self.sorryServer) || !has(self.realServers) || !self.realServers.exists(r,
                r.address == self.sorryServer.address)'
            - message: sourceRanges must have an entry for the address family of every
                VIP; use 0.0.0.0/0 or ::/0 to allow all clients
              rule: '!has(self.sourceRanges) || self.addresses.all(a, self.sourceRanges.exists(r,
                r.contains('':'') == a.contains('':'')))'
            - message: 'the product of the numbers of sourceRanges, ports and addresses
                must be at most 16384: split the VirtualServer'
              rule: '!has(self.sourceRanges) || self.sourceRanges.size() * self.ports.size()
                * self.addresses.size() <= 16384'
            - message: 'the product of the numbers of deniedSources, ports and addresses
                must be at most 16384: split the VirtualServer'
              rule: '!has(self.deniedSources) || self.deniedSources.size() * self.ports.size()
                * self.addresses.size() <= 16384'
            - message: http.endpoint cannot be combined with podSelector or serviceName
              rule: '!has(self.healthChecks) || !has(self.podSelector) && !has(self.serviceName)
                || self.healthChecks.all(c, !has(c.http) || !has(c.http.endpoint))'
            - message: nodeSelector cannot be combined with realServers, podSelector
                or serviceName
              rule: '!has(self.nodeSelector) || !has(self.realServers) && !has(self.podSelector)
                && !has(self.serviceName)'
            - message: nodeSelector supports only forwardingMethod Node, and not the
                schedulers dh, fo and ovf
              rule: '!has(self.nodeSelector) || (!has(self.forwardingMethod) || self.forwardingMethod
                == ''Node'') && !(self.scheduler in [''dh'', ''fo'', ''ovf''])'
            - message: floating cannot be combined with podSelector, serviceName,
                persistence, slowStart or a scheduler
              rule: '!has(self.floating) || !has(self.podSelector) && !has(self.serviceName)
                && !has(self.persistence) && !has(self.slowStart) && self.scheduler
                == ''wlc'''
            - message: floating requires a health check
              rule: '!has(self.floating) || has(self.healthChecks) && self.healthChecks.size()
                > 0'
            - message: egress requires podSelector, or serviceName and egress.podSelector
              rule: '!has(self.egress) || has(self.podSelector) || has(self.serviceName)
                && has(self.egress.podSelector)'
          status:
            default:
              observedGeneration: 0
            description: |-
              status is the state observed by the directors. It affects forwarding only through activeServer, and if two namespaces use the same address: a rejected VirtualServer then stays rejected. It defaults to an observedGeneration of 0, so that Helm and Flux wait for a director.
            properties:
              addresses:
                description: |-
                  addresses lists the active director of each VIP. Each group's active director writes the entries of its group.
                items:
                  description: AddressStatus identifies the active director of a VIP.
                  properties:
                    activeServer:
                      description: |-
                        activeServer is the real server that a floating address chose last. Without failback, directors return to it after they have all rebooted.
                      maxLength: 45
                      minLength: 1
                      type: string
                    address:
                      description: address is the VIP.
                      maxLength: 45
                      minLength: 2
                      type: string
                    director:
                      description: director is the name of the node that announces
                        the VIP.
                      maxLength: 253
                      type: string
                    group:
                      description: group is the number of the VIP's group. All VIPs
                        in a group have the same active director.
                      format: int32
                      minimum: 0
                      type: integer
                  required:
                  - address
                  - group
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - address
                x-kubernetes-list-type: map
              conditions:
                description: |-
                  conditions are Accepted, Programmed and Ready. The API server's VirtualServer also has HandoverReady, and omits Ready while it only waits for another host to release the address. spec.egress adds EgressReady. HandshakesComplete is present only while a TCP port completes no handshake.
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
              display:
                description: display holds preformatted values for the columns of
                  kubectl get.
                properties:
                  addresses:
                    description: addresses lists all VIPs, such as "192.168.11.200,fd00:11::200".
                    maxLength: 1024
                    type: string
                  directors:
                    description: directors lists the nodes that announce the VIPs.
                    maxLength: 1024
                    type: string
                  health:
                    description: health is Healthy, or the reason why a port fails
                      or may fail. Unlike Ready, it includes HandshakesComplete.
                    maxLength: 64
                    type: string
                  methods:
                    description: methods lists the forwarding methods in use, such
                      as "DR,Node".
                    maxLength: 64
                    type: string
                  ports:
                    description: ports lists the ports and protocols, such as "80/TCP,53/UDP".
                    maxLength: 1024
                    type: string
                  realServers:
                    description: |-
                      realServers is the number of ready real servers out of the total, such as "2/2". It is "-" with the forwarding method ClusterProxy.
                    maxLength: 32
                    type: string
                type: object
              egress:
                description: egress is set while spec.egress is granted. The active
                  director of the first address writes it.
                properties:
                  ranges:
                    description: |-
                      ranges lists the source ports of each node. A node without selected pods keeps its range until another node needs it. Such ranges come first, starting with the one that has been idle longest.
                    items:
                      description: EgressRange is the source ports of one node.
                      properties:
                        node:
                          description: node is the name of the node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        ports:
                          description: ports apply to TCP and UDP in both families.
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
                      required:
                      - node
                      - ports
                      type: object
                    maxItems: 240
                    type: array
                    x-kubernetes-list-type: atomic
                  solePod:
                    description: |-
                      solePod is the UID of the only selected pod, while it is ready. Its UDP flows from a target port leave from the matching port of the VIP.
                    maxLength: 128
                    minLength: 1
                    type: string
                type: object
              forwardingMethods:
                description: forwardingMethods lists the methods in use. Without real
                  servers, it has only spec.forwardingMethod, if that is set.
                items:
                  maxLength: 16
                  type: string
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                description: observedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              realServerCounts:
                description: realServerCounts summarizes the real servers.
                properties:
                  draining:
                    description: draining is the number of real servers that only
                      keep their existing connections.
                    format: int32
                    minimum: 0
                    type: integer
                  ready:
                    description: ready is the number of real servers that receive
                      new connections.
                    format: int32
                    minimum: 0
                    type: integer
                  readyWeight:
                    description: readyWeight is the total weight of the ready real
                      servers.
                    format: int32
                    minimum: 0
                    type: integer
                  total:
                    description: |-
                      total is the number of real servers in any state, excluding terminating pods and endpoints, and servers that were removed from the spec.
                    format: int32
                    minimum: 0
                    type: integer
                required:
                - draining
                - ready
                - readyWeight
                - total
                type: object
              realServers:
                description: realServers lists the state of up to 64 real servers,
                  least healthy first.
                items:
                  description: RealServerStatus is the observed state of a real server.
                  properties:
                    address:
                      description: address is the real server's IP address.
                      maxLength: 45
                      minLength: 2
                      type: string
                    cause:
                      description: cause is Ejected if the server is Down because
                        its new connections failed. It is omitted otherwise.
                      enum:
                      - Ejected
                      type: string
                    pod:
                      description: |-
                        pod is the name of the real server's pod in the VirtualServer's namespace, if it is a pod. A selected node appears as node/NAME.
                      maxLength: 253
                      type: string
                    port:
                      description: port is the real server's port. 0 means the same
                        ports that clients connect to.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason is a human-readable explanation of the state. For an excluded server, it starts with a reason such as NotPrepared, NotAdjacent or ServicePortMismatch.
                      maxLength: 256
                      type: string
                    since:
                      description: since is the time at which the reporting director
                        first observed this state.
                      format: date-time
                      type: string
                    state:
                      description: |-
                        state is the state observed by the active director. Up: the server receives new connections. Down: it fails a health check, is an unready pod, or is excluded. Unknown: it has no check result yet, or its pod is not prepared yet. Draining: it only keeps its existing connections. Disabled: it was disabled, or its pod is terminating and has no connections left.
                      enum:
                      - Up
                      - Down
                      - Unknown
                      - Draining
                      - Disabled
                      type: string
                    weight:
                      description: weight is the real server's weight when it is up.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                  required:
                  - address
                  - state
                  - weight
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
