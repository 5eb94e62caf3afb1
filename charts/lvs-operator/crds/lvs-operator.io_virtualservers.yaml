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
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          VirtualServer serves one or more virtual IP addresses (VIPs) through IPVS:
          directors accept connections to them and hand these to real servers.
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
            description: spec says what is served, how and by which real servers.
            properties:
              addresses:
                description: |-
                  addresses are the VIPs: the addresses that clients connect to, each with
                  every one of the ports. The DirectorPool must allow them to this
                  namespace. They cannot be changed.
                items:
                  description: |-
                    IPAddress is an IPv4 or IPv6 address in the one form that netip.Addr.String
                    writes, without a zone and not IPv4-mapped. It is an address that a single
                    host can have on a network: neither unspecified nor loopback, link-local,
                    multicast or broadcast.
                  maxLength: 45
                  minLength: 2
                  type: string
                  x-kubernetes-validations:
                  - message: must be an IPv4 or IPv6 address, without a zone and not
                      IPv4-mapped
                    rule: isIP(self)
                  - message: 'must be written in canonical form: lower case, no leading
                      zeros, the longest run of zero groups as ::'
                    rule: '!isIP(self) || ip.isCanonical(self)'
                  - message: 'must be an ordinary unicast address: not unspecified,
                      loopback, link-local, multicast or broadcast'
                    rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              directorPoolName:
                default: default
                description: |-
                  directorPoolName names the DirectorPool whose directors serve this.
                  It cannot be changed.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              drain:
                description: |-
                  drain says how long a real server that leaves keeps its connections. Left
                  out, it is 30s.
                properties:
                  timeout:
                    default: 30s
                    description: |-
                      timeout is how long a real server that is removed from the list, a pod that
                      is being deleted or an endpoint that goes keeps the connections that it
                      has, while it gets no new ones: 0s to 24h. It goes earlier when the last of
                      them has ended. A pod's terminationGracePeriodSeconds should be no less.
                      Clients of UDP have no connections to wait for: they are moved at once.
                    maxLength: 32
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 0s to 24h
                      rule: duration(self) >= duration('0s') && duration(self) <=
                        duration('24h')
                type: object
              forwardingMethod:
                description: |-
                  forwardingMethod is how connections get from a director to a real server. Left
                  out, each gets them in the way that works for it: hosts, and pods on the directors'
                  own network, by DR, all other pods by Node. In both ways real servers see the
                  client's own address, and answer it without a director.
                  DR (direct routing): a director sends packets unchanged to the real server's MAC
                  address. The real server must be on the directors' own network and must have the
                  VIP, for which it does not answer ARP.
                  Node: a director sends to the pod's node, which hands the connection on to one of
                  its pods, on whatever network they are. Hosts in realServers get DR.
                  ClusterProxy: directors announce the VIPs, and leave connections to kube-proxy, or what
                  stands in for it, on their own node. It reaches all that serviceName has, also endpoints that
                  are no pods. What is said here of schedulers, health checks and persistence has no effect then,
                  and servers may see a node's address instead of the client's. The Service must have the VIPs
                  itself, in its status or in externalIPs.
                enum:
                - DR
                - Node
                - ClusterProxy
                type: string
              healthChecks:
                description: |-
                  healthChecks are run by each director against every real server. A real
                  server is up when all of them pass; the others get no new connections.
                  With none, real servers count as up at all times.
                items:
                  description: |-
                    HealthCheck is a question that each director asks every real server again
                    and again. A check never overlaps itself: with a timeout longer than the
                    interval the next try waits for the end of the one before.
                  properties:
                    dns:
                      description: |-
                        dns says what type DNS asks. Left out, it asks for the SOA record of the root, as
                        keepalived does.
                      properties:
                        name:
                          default: .
                          description: name that is asked for.
                          maxLength: 253
                          minLength: 1
                          pattern: ^(\.|[-_*0-9A-Za-z]{1,63}(\.[-_*0-9A-Za-z]{1,63})*\.?)$
                          type: string
                        type:
                          default: SOA
                          description: type is the type of record.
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
                        failureThreshold is how many tries in a row must fail before a real
                        server that was up is down, 1 to 100. keepalived: retry + 1.
                      format: int32
                      maximum: 100
                      minimum: 1
                      type: integer
                    grpc:
                      description: grpc says what type GRPC asks. Left out, it asks
                        for the server as a whole.
                      properties:
                        service:
                          description: service that must be SERVING. Left out, it
                            is the server as a whole.
                          maxLength: 253
                          minLength: 1
                          type: string
                      type: object
                    http:
                      description: |-
                        http says what type HTTP asks and expects. Left out, it asks for / and expects a
                        status from 200 to 299.
                      properties:
                        body:
                          description: body is what the answer's body must be like.
                            Left out, it is not read.
                          minProperties: 1
                          properties:
                            contains:
                              description: contains is text that must be in it.
                              maxLength: 256
                              minLength: 1
                              type: string
                            matches:
                              description: 'matches is a regular expression (RE2)
                                that must match in it. keepalived: regex.'
                              maxLength: 256
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - message: must be a regular expression (RE2)
                                rule: '''''.matches(self) || !''''.matches(self)'
                            matchesNot:
                              description: |-
                                matchesNot is a regular expression (RE2) that must match nowhere in it. keepalived:
                                regex_no_match.
                              maxLength: 256
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - message: must be a regular expression (RE2)
                                rule: '''''.matches(self) || !''''.matches(self)'
                            md5:
                              description: |-
                                md5 is the digest of the whole body in hexadecimal, as genhash prints it. keepalived:
                                digest.
                              maxLength: 32
                              minLength: 32
                              pattern: ^[0-9a-fA-F]{32}$
                              type: string
                          type: object
                        endpoint:
                          description: |-
                            endpoint is who is asked about the real server instead of itself, as a program that runs
                            an old script of keepalived (MISC_CHECK). It listens on port, which is required then, and
                            is told by the header X-Real-Server who is meant: 192.168.1.5:80. Only for realServers.
                          properties:
                            address:
                              description: address of a host that the DirectorPool
                                allows as a real server.
                              maxLength: 45
                              minLength: 2
                              type: string
                              x-kubernetes-validations:
                              - message: must be an IPv4 or IPv6 address, without
                                  a zone and not IPv4-mapped
                                rule: isIP(self)
                              - message: 'must be written in canonical form: lower
                                  case, no leading zeros, the longest run of zero
                                  groups as ::'
                                rule: '!isIP(self) || ip.isCanonical(self)'
                              - message: 'must be an ordinary unicast address: not
                                  unspecified, loopback, link-local, multicast or
                                  broadcast'
                                rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                            serviceName:
                              description: serviceName names a Service of the namespace.
                                The director asks a ready pod behind it.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: set either address or serviceName
                            rule: has(self.address) != has(self.serviceName)
                        headers:
                          description: headers are sent besides.
                          items:
                            description: HTTPHeader is a header of a request.
                            properties:
                              name:
                                description: name of the header. Host is the same
                                  as the field host.
                                maxLength: 128
                                minLength: 1
                                pattern: ^[-!#$%&'*+.^_|~0-9A-Za-z]+$
                                type: string
                              value:
                                description: value of the header. Everybody who may
                                  read the object can read it.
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
                            host is the header Host. Left out, it is the real server's address and port.
                            keepalived: virtualhost.
                          maxLength: 259
                          minLength: 1
                          pattern: ^[!-.0-~]+$
                          type: string
                        method:
                          default: GET
                          description: method of the request.
                          enum:
                          - GET
                          - HEAD
                          - OPTIONS
                          type: string
                        path:
                          default: /
                          description: path is what is asked for, from its first slash
                            on, with the query if there is one.
                          maxLength: 1024
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: 'must begin with / and have no spaces: /healthz,
                              without http:// and the host'
                            rule: self.matches('^/[!-~]*$')
                        statuses:
                          description: |-
                            statuses are those that pass: numbers, and ranges like "200-299". Left out, it is
                            that range. keepalived: status_code.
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
                            weight has the answer say the real server's weight, by the header
                            X-Load-Balancing-Endpoint-Weight, as kube-proxy's health port sends it. {} is enough. The
                            spec's weight counts while an answer has none, for a real server of weight 0, and with the
                            scheduler mh. keepalived: misc_dynamic.
                          properties:
                            maximum:
                              default: 255
                              description: maximum is the largest weight, 1 to 65535.
                              format: int32
                              maximum: 65535
                              minimum: 1
                              type: integer
                            minimum:
                              default: 0
                              description: minimum is the least weight, 0 to 65535.
                                With 0 a real server can ask for no new connections.
                              format: int32
                              maximum: 65535
                              minimum: 0
                              type: integer
                          type: object
                          x-kubernetes-validations:
                          - message: minimum must not be more than maximum
                            rule: self.minimum <= self.maximum
                      type: object
                    initialState:
                      default: Down
                      description: |-
                        initialState is what a real server that is new to a director counts as
                        until its first verdict. Down: it gets no connections before it has
                        passed the check (keepalived: alpha). Up: it gets them at once. A real
                        server that a restarted director finds in the kernel keeps its state.
                      enum:
                      - Down
                      - Up
                      type: string
                    interval:
                      default: 2s
                      description: |-
                        interval is the time from the start of one try to the start of the next,
                        100ms to 1h. keepalived: delay_loop.
                      maxLength: 32
                      pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                      type: string
                      x-kubernetes-validations:
                      - message: must be from 100ms to 1h
                        rule: duration(self) >= duration('100ms') && duration(self)
                          <= duration('1h')
                    name:
                      default: default
                      description: name tells the checks of a VirtualServer apart.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    port:
                      description: |-
                        port is the port that is asked, 1 to 65535. Left out, each port that is
                        served is asked by itself, and decides for that port alone.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    retryInterval:
                      default: 1s
                      description: |-
                        retryInterval is the time between tries, instead of interval, from the
                        first failure of a real server that is up until it is down or has
                        answered again, 10ms to 1h. keepalived: delay_before_retry.
                      maxLength: 32
                      pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                      type: string
                      x-kubernetes-validations:
                      - message: must be from 10ms to 1h
                        rule: duration(self) >= duration('10ms') && duration(self)
                          <= duration('1h')
                    smtp:
                      description: smtp says how type SMTP introduces itself.
                      properties:
                        helloName:
                          default: lvs-operator
                          description: 'helloName is by which name the director introduces
                            itself. keepalived: helo_name.'
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-.:0-9A-Za-z\[\]]+$
                          type: string
                      type: object
                    successThreshold:
                      default: 2
                      description: |-
                        successThreshold is how many tries in a row must succeed before a real
                        server that was down is up, 1 to 100. keepalived's is always 1.
                      format: int32
                      maximum: 100
                      minimum: 1
                      type: integer
                    target:
                      description: |-
                        target is where a TCP check connects. RealServer: to the real server's own address.
                        VirtualAddress: to the VIP, with packets that only this real server gets, as direct routing
                        sends them. So a real server that lacks the VIP on lo is down, and one whose program does not
                        listen there. Real servers that are reached otherwise, and directors, are asked at their own
                        address. Left out, it is RealServer.
                      enum:
                      - RealServer
                      - VirtualAddress
                      type: string
                    timeout:
                      default: 1s
                      description: |-
                        timeout is how long a try may take before it counts as failed, 10ms to
                        5m. keepalived: connect_timeout.
                      maxLength: 32
                      pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$
                      type: string
                      x-kubernetes-validations:
                      - message: must be from 10ms to 5m
                        rule: duration(self) >= duration('10ms') && duration(self)
                          <= duration('5m')
                    tls:
                      description: |-
                        tls has the check speak TLS from the first byte: with type HTTP it is HTTPS, with
                        SMTP it is SMTPS. {} is enough.
                      properties:
                        caBundle:
                          description: |-
                            caBundle has the certificates, as PEM text, of which one must have signed the server's.
                            Left out, no certificate is refused, as with keepalived's SSL_GET and the kubelet.
                          maxLength: 32768
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: 'must be certificates as PEM text: -----BEGIN
                              CERTIFICATE----- ...'
                            rule: self.contains('-----BEGIN CERTIFICATE-----')
                        serverName:
                          description: |-
                            serverName is the name that the server is asked for (SNI), and that its certificate is
                            checked against if caBundle is given. Left out, it is the host of http; an address is
                            never sent. keepalived: enable_sni.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-_.0-9A-Za-z]+$
                          type: string
                      type: object
                    type:
                      default: TCP
                      description: |-
                        type is what is asked. TCP: whether a connection to the port can be
                        made; it is closed at once (keepalived: TCP_CHECK). HTTP: whether a page is
                        answered as http says (HTTP_GET, and with tls SSL_GET). GRPC: whether the service
                        of grpc is SERVING. SMTP: whether a mail server greets (SMTP_CHECK). DNS: whether a
                        name server answers the question of dns (DNS_CHECK). UDP: whether a datagram is
                        answered as udp says (UDP_CHECK). ICMP: whether the host answers an echo request
                        (PING_CHECK).
                      enum:
                      - TCP
                      - HTTP
                      - GRPC
                      - SMTP
                      - DNS
                      - UDP
                      - ICMP
                      type: string
                    udp:
                      description: |-
                        udp says what type UDP sends and expects. Left out, it sends an empty datagram and
                        expects any answer.
                      properties:
                        payload:
                          description: |-
                            payload is what is sent, in hexadecimal; spaces are allowed. Left out, the datagram is
                            empty.
                          maxLength: 2048
                          minLength: 1
                          pattern: ^ *([0-9a-fA-F]{2} *)+$
                          type: string
                        reply:
                          default: Required
                          description: |-
                            reply is what is expected. Required: any answer within the timeout. Optional: whatever
                            the host does but refuse; a host that is away passes too, and each try takes the whole
                            timeout (keepalived without require_reply).
                          enum:
                          - Required
                          - Optional
                          type: string
                        replyBegins:
                          description: replyBegins is what an answer must begin with,
                            in hexadecimal; spaces are allowed.
                          maxLength: 2048
                          minLength: 1
                          pattern: ^ *([0-9a-fA-F]{2} *)+$
                          type: string
                      type: object
                  type: object
                  x-kubernetes-validations:
                  - message: http is only for type HTTP
                    rule: '!has(self.http) || self.type == ''HTTP'''
                  - message: grpc is only for type GRPC
                    rule: '!has(self.grpc) || self.type == ''GRPC'''
                  - message: smtp is only for type SMTP
                    rule: '!has(self.smtp) || self.type == ''SMTP'''
                  - message: dns is only for type DNS
                    rule: '!has(self.dns) || self.type == ''DNS'''
                  - message: udp is only for type UDP
                    rule: '!has(self.udp) || self.type == ''UDP'''
                  - message: tls is only for types TCP, HTTP, GRPC and SMTP
                    rule: '!has(self.tls) || self.type in [''TCP'', ''HTTP'', ''GRPC'',
                      ''SMTP'']'
                  - message: type ICMP has no port
                    rule: '!has(self.port) || self.type != ''ICMP'''
                  - message: target VirtualAddress is only for type TCP, without port
                      and tls
                    rule: '!has(self.target) || self.target != ''VirtualAddress''
                      || self.type == ''TCP'' && !has(self.port) && !has(self.tls)'
                  - message: http.endpoint needs a port
                    rule: '!has(self.http) || !has(self.http.endpoint) || has(self.port)'
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              internalClients:
                description: |-
                  internalClients says who serves the pods and processes of the directors' own nodes. Left
                  out or Directors, IPVS does. With ClusterProxy kube-proxy does, which must know the VIP as
                  an address of the Service in serviceName. Real servers then see a pod's own address, and
                  scheduler, weights and health checks do not count for these clients.
                enum:
                - Directors
                - ClusterProxy
                type: string
              onFailure:
                default: Remove
                description: |-
                  onFailure is what becomes of a real server that a health check, or its
                  pod's readiness, says is down. Remove: it is taken out, and its open
                  connections with it. Quiesce: it gets no new connections and keeps those it
                  has, whoever they are of use to; a client that persistence ties to it stays
                  with it. With the scheduler mh it is Quiesce for TCP whatever is set here:
                  what is removed would move connections of other real servers too when
                  another director takes over. keepalived: inhibit_on_failure.
                enum:
                - Remove
                - Quiesce
                type: string
              persistence:
                description: |-
                  persistence keeps a client with the real server that it was given first.
                  Left out, each connection is scheduled by itself.
                properties:
                  ipv4PrefixLength:
                    default: 32
                    description: |-
                      ipv4PrefixLength is how many leading bits of an IPv4 client's address say
                      which client it is: with 24 all clients of a /24 share a real server.
                    format: int32
                    maximum: 32
                    minimum: 1
                    type: integer
                  ipv6PrefixLength:
                    default: 128
                    description: ipv6PrefixLength is the same for IPv6 clients.
                    format: int32
                    maximum: 128
                    minimum: 1
                    type: integer
                  timeout:
                    default: 300s
                    description: |-
                      timeout is how long after a client's last connection has ended the client
                      is still sent to the same real server: whole seconds, 1s to 744h (31
                      days). keepalived: persistence_timeout.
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
                  podSelector selects pods of the namespace as real servers; {} selects
                  them all. They must listen on the ports that clients connect to, or on those that
                  targetPort says. A pod gets connections while it is Ready and the agent of its node
                  has prepared it, and none from the moment that it is being deleted. The pod's annotation
                  lvs-operator.io/weight is its weight, 0 to 65535, and 1 without; with
                  lvs-operator.io/state: Drained, on the pod or its node, it gets no new
                  connections and keeps those it has. At most 64 labels and 64 expressions.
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
                x-kubernetes-validations:
                - message: must have at most 64 labels, 64 expressions and 64 values
                    in each
                  rule: (!has(self.matchLabels) || self.matchLabels.size() <= 64)
                    && (!has(self.matchExpressions) || self.matchExpressions.size()
                    <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size()
                    <= 64))
                - message: an expression's operator must be In or NotIn, with values,
                    or Exists or DoesNotExist, without
                  rule: '!has(self.matchExpressions) || self.matchExpressions.all(e,
                    e.operator in [''In'', ''NotIn''] ? has(e.values) && e.values.size()
                    > 0 : e.operator in [''Exists'', ''DoesNotExist''] && (!has(e.values)
                    || e.values.size() == 0))'
              ports:
                description: |-
                  ports are what is served on each address. What arrives for a VIP on any
                  other port is dropped. At most 1024, and each name can be used only once.
                items:
                  description: Port is a port that is served on every address of a
                    VirtualServer.
                  properties:
                    name:
                      description: name tells people what the port is for.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    port:
                      description: |-
                        port is the port that clients connect to, and with DR also the one that
                        real servers listen on.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    protocol:
                      default: TCP
                      description: 'protocol is the transport protocol: TCP, UDP or
                        SCTP.'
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
                        targetPort is where pods listen: a number, or the name of a port of the pod's
                        containers or of its Service. Left out, it is port, or what serviceName says. Pods
                        with another port than clients connect to are reached by Node. It says nothing of
                        realServers.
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
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - port
                - protocol
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: each name can be given to one port only
                  rule: 'self.transformMapEntry(i, p, has(p.name), {p.name: i}).size()
                    <= self.size()'
              quorum:
                description: |-
                  quorum says how much of the real servers must be up for the VirtualServer
                  to be Ready, and when the sorry server steps in. Left out, one that gets
                  connections is enough.
                properties:
                  hysteresis:
                    default: 0
                    description: |-
                      hysteresis keeps the quorum from coming and going with a single real
                      server: it is lost when the sum is below minimumWeight - hysteresis, or
                      nothing is up, and is there again when the sum is at least minimumWeight +
                      hysteresis, or all are up. It is a weight, also where minimumWeight is a
                      share, and then counts as at most one less than what that comes to.
                      keepalived: hysteresis.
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
                      minimumWeight is the least sum of the weights of the real servers that are
                      up: a number from 1, or a share, from "1%" to "100%" and rounded up, of the
                      sum of all weights of real servers that are not left out. keepalived: quorum.
                    maxLength: 4
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a number from 1 to 16777215, or a share from
                        "1%" to "100%"
                      rule: 'type(self) == int ? int(self) >= 1 && int(self) <= 16777215
                        : string(self).matches(''^([1-9][0-9]?|100)%$'')'
                type: object
                x-kubernetes-validations:
                - message: hysteresis must be less than minimumWeight, else the quorum
                    could never be lost
                  rule: '!has(self.hysteresis) || type(self.minimumWeight) != int
                    || self.hysteresis < int(self.minimumWeight)'
              realServers:
                description: |-
                  realServers are hosts that answer, by their addresses. At least one of
                  realServers, podSelector and serviceName is required, and what they give
                  is added up; a host that more than one gives counts once, as it is written
                  down here. An empty list is allowed: then the condition Ready says that
                  nothing answers.
                items:
                  description: RealServer is a host that answers for the VIPs.
                  properties:
                    address:
                      description: |-
                        address is the real server's own address. The DirectorPool must allow it
                        to this namespace. A director's is that on its announcement interface, and
                        needs the DirectorPool's guard.
                      maxLength: 45
                      minLength: 2
                      type: string
                      x-kubernetes-validations:
                      - message: must be an IPv4 or IPv6 address, without a zone and
                          not IPv4-mapped
                        rule: isIP(self)
                      - message: 'must be written in canonical form: lower case, no
                          leading zeros, the longest run of zero groups as ::'
                        rule: '!isIP(self) || ip.isCanonical(self)'
                      - message: 'must be an ordinary unicast address: not unspecified,
                          loopback, link-local, multicast or broadcast'
                        rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                    port:
                      default: 0
                      description: |-
                        port is where the real server listens, if that differs from the port
                        that clients connect to; 0 means that it does not, and is the only value
                        that DR allows.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    state:
                      default: Enabled
                      description: |-
                        state takes a real server out of service by hand. Enabled: it serves.
                        Drained: it gets no new connections and keeps those it has, whatever its
                        weight. Disabled: it is removed, as if it were deleted from the list: its
                        connections have until drain.timeout to end.
                      enum:
                      - Enabled
                      - Drained
                      - Disabled
                      type: string
                    weight:
                      default: 1
                      description: |-
                        weight is the real server's share of new connections relative to the
                        others', 0 to 65535. With 0 it gets no new ones and keeps those it has.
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
                  scheduler is IPVS's way of choosing a real server for a new connection:
                  rr (round robin), wrr (weighted round robin), lc (least connection), wlc
                  (weighted least connection), lblc and lblcr (locality-based), sh and dh
                  (source and destination hashing), mh (Maglev hashing), sed (shortest
                  expected delay), nq (never queue), fo (weighted failover), ovf (weighted
                  overflow), twos (power of two choices). rr and lc ignore weights other
                  than 0. With mh open TCP connections go on when another director takes
                  over, also after a crash, since every director finds the real server of a
                  connection by the client's address alone. The directors' kernels must have
                  the scheduler as a module: else the VirtualServer is not programmed, reason
                  SchedulerUnavailable.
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
                  schedulerFlags change how the schedulers sh and mh hash. Port: the
                  client's port counts too, not its address alone. Fallback: connections
                  of a real server that is down or full go to another one instead of
                  being refused. mh always falls back.
                items:
                  description: SchedulerFlag changes how a hashing scheduler hashes.
                  enum:
                  - Port
                  - Fallback
                  type: string
                maxItems: 2
                type: array
                x-kubernetes-list-type: set
              serviceName:
                description: |-
                  serviceName names a Service of the namespace whose endpoints are real
                  servers, pods with the annotations of podSelector or others. Where they listen is
                  found by the port's name, or else by its number, or else it is the only port that
                  the Service has, for the only port here. With DR it must be the port that clients
                  connect to. Endpoints that are no pods must be allowed by the DirectorPool, as
                  realServers must.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              slowStart:
                description: |-
                  slowStart lets a real server that comes up begin with a small share of new
                  connections. Left out, it has its full weight at once; so it has with the
                  scheduler mh, whatever is set here, since all directors must have the same
                  weights.
                properties:
                  duration:
                    default: 0s
                    description: |-
                      duration is how long a real server that comes up takes to get to its full
                      weight, in even steps: 0s, which is no slow start, to 1h. While it is set
                      the weights in the kernel are those of the spec times 100, or as much as 65535
                      leaves room for, so that a weight of 1 can grow; the schedulers go by their
                      ratio only. fo and ovf do not, and cannot have one.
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
                  sorryServer answers while the quorum is lost: it gets all new connections,
                  and real servers that are up keep those they have. It comes in before the
                  others are taken out, and leaves after they are back. Left out, what is up
                  goes on.
                properties:
                  address:
                    description: |-
                      address is the sorry server's own address. The DirectorPool must allow it
                      to this namespace, as a real server; it must have the VIPs as real servers
                      have them. It is not checked.
                    maxLength: 45
                    minLength: 2
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IPv4 or IPv6 address, without a zone and
                        not IPv4-mapped
                      rule: isIP(self)
                    - message: 'must be written in canonical form: lower case, no
                        leading zeros, the longest run of zero groups as ::'
                      rule: '!isIP(self) || ip.isCanonical(self)'
                    - message: 'must be an ordinary unicast address: not unspecified,
                        loopback, link-local, multicast or broadcast'
                      rule: '!isIP(self) || ip(self).isGlobalUnicast()'
                required:
                - address
                type: object
              sourceRanges:
                description: |-
                  sourceRanges are the clients that may connect: addresses, ranges and networks. What
                  others send is dropped. Left out, everybody may connect. A client is known by the address
                  that its packets come from. For pods and processes of the cluster that is their own or their
                  node's. The pool's directors may always connect: they look whether the VIP answers. It
                  needs the DirectorPool's guard.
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
                  - message: must begin and end with addresses of one family
                    rule: '!self.contains(''-'') || self.substring(0, self.indexOf(''-'')).contains('':'')
                      == self.substring(self.indexOf(''-'') + 1).contains('':'')'
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              whenAllFail:
                description: |-
                  whenAllFail is what becomes of a service when health checks say of every real server
                  that it is down, which may be the fault of a check. Stop: nobody gets new connections,
                  or the sorry server does, as with keepalived. Overrule: those go on that are not down
                  for another reason too (a pod that is not Ready, a node that is dead), and the condition
                  Ready has the reason ChecksOverruled. Left out, it is Overrule if all real servers are
                  pods and there is no sorry server, else Stop. Set Stop where a check tells servers
                  apart, as the primary of a database from its replicas.
                enum:
                - Stop
                - Overrule
                type: string
            required:
            - addresses
            - ports
            type: object
            x-kubernetes-validations:
            - message: 'addresses cannot be changed: make a new VirtualServer'
              rule: self.addresses == oldSelf.addresses
            - message: 'directorPoolName cannot be changed: make a new VirtualServer'
              rule: self.directorPoolName == oldSelf.directorPoolName
            - message: schedulerFlags can be set only with the schedulers sh and mh
              rule: '!has(self.schedulerFlags) || self.schedulerFlags.size() == 0
                || self.scheduler in [''sh'', ''mh'']'
            - message: 'say where the real servers come from: at least one of realServers,
                podSelector and serviceName is required'
              rule: has(self.realServers) || has(self.podSelector) || has(self.serviceName)
            - message: 'internalClients ClusterProxy needs serviceName: kube-proxy
                serves Services alone'
              rule: '!has(self.internalClients) || self.internalClients != ''ClusterProxy''
                || has(self.serviceName)'
            - message: slowStart cannot be set with the schedulers fo and ovf, which
                do not share connections by weight
              rule: '!has(self.slowStart) || !(self.scheduler in [''fo'', ''ovf''])'
            - message: 'a real server''s own port can be set only with a forwarding
                method that rewrites ports, which DR does not: leave port out'
              rule: '!has(self.realServers) || self.realServers.all(r, r.port == 0)'
            - message: with DR every real server must be of the same address family
                as every VIP
              rule: '!has(self.realServers) || self.addresses.all(a, self.realServers.all(r,
                a.contains('':'') == r.address.contains('':'')))'
            - message: with DR the sorry server must be of the same address family
                as every VIP
              rule: '!has(self.sorryServer) || self.addresses.all(a, a.contains('':'')
                == self.sorryServer.address.contains('':''))'
            - message: 'DR does not change ports: leave targetPort out, or forwardingMethod'
              rule: '!has(self.forwardingMethod) || self.forwardingMethod != ''DR''
                || self.ports.all(p, !has(p.targetPort))'
            - message: 'with the forwarding method Node a director chooses a node,
                and dh, fo and ovf choose single servers: take another scheduler'
              rule: '!has(self.forwardingMethod) || self.forwardingMethod != ''Node''
                || !(self.scheduler in [''dh'', ''fo'', ''ovf''])'
            - message: 'with ClusterProxy the Service alone says who answers: set
                serviceName, and leave out realServers, podSelector and targetPort'
              rule: '!has(self.forwardingMethod) || self.forwardingMethod != ''ClusterProxy''
                || has(self.serviceName) && !has(self.realServers) && !has(self.podSelector)
                && self.ports.all(p, !has(p.targetPort))'
            - message: the sorry server cannot be one of the real servers
              rule: '!has(self.sorryServer) || !has(self.realServers) || !self.realServers.exists(r,
                r.address == self.sorryServer.address)'
            - message: 'sourceRanges must have an entry of the address family of every
                VIP, else nobody could connect to it: 0.0.0.0/0 and ::/0 are everybody'
              rule: '!has(self.sourceRanges) || self.addresses.all(a, self.sourceRanges.exists(r,
                r.contains('':'') == a.contains('':'')))'
            - message: 'sourceRanges times ports times addresses must be at most 16384:
                make several VirtualServers'
              rule: '!has(self.sourceRanges) || self.sourceRanges.size() * self.ports.size()
                * self.addresses.size() <= 16384'
            - message: 'http.endpoint is only for realServers: leave out podSelector
                and serviceName'
              rule: '!has(self.healthChecks) || !has(self.podSelector) && !has(self.serviceName)
                || self.healthChecks.all(c, !has(c.http) || !has(c.http.endpoint))'
          status:
            description: |-
              status is what the directors report. It affects forwarding only where
              two namespaces name one address: one that was refused stays refused.
            properties:
              addresses:
                description: |-
                  addresses say which director is active for each VIP. The active director
                  of a group writes the entries of that group, and nobody else does.
                items:
                  description: AddressStatus says who serves a VIP.
                  properties:
                    address:
                      description: address is the VIP.
                      maxLength: 45
                      minLength: 2
                      type: string
                    director:
                      description: director is the node whose director announces the
                        VIP.
                      maxLength: 253
                      type: string
                    group:
                      description: |-
                        group is the number of the group that the VIP is in: VIPs of one group
                        are announced by the same director.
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
                description: conditions are Accepted, Programmed and Ready.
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
              display:
                description: |-
                  display holds texts for the columns of kubectl get, and nothing that is
                  not said elsewhere.
                properties:
                  addresses:
                    description: 'addresses are all VIPs: "192.168.11.200,fd00:11::200".'
                    maxLength: 1024
                    type: string
                  directors:
                    description: directors are the nodes whose directors announce
                      the VIPs.
                    maxLength: 1024
                    type: string
                  methods:
                    description: 'methods are the forwarding methods by which real
                      servers are reached: "DR,Node".'
                    maxLength: 64
                    type: string
                  ports:
                    description: 'ports are the ports with their protocols: "80/TCP,53/UDP".'
                    maxLength: 1024
                    type: string
                  realServers:
                    description: |-
                      realServers says how many real servers of how many are ready: "2/2"; "-" if the cluster's own
                      proxy alone knows them.
                    maxLength: 32
                    type: string
                type: object
              observedGeneration:
                description: observedGeneration is the generation that the status
                  speaks of.
                format: int64
                type: integer
              realServerCounts:
                description: realServerCounts count the real servers.
                properties:
                  draining:
                    description: draining is how many get no new connections and keep
                      those they have.
                    format: int32
                    minimum: 0
                    type: integer
                  ready:
                    description: ready is how many get new connections.
                    format: int32
                    minimum: 0
                    type: integer
                  readyWeight:
                    description: readyWeight is the sum of the weights of those that
                      are ready.
                    format: int32
                    minimum: 0
                    type: integer
                  total:
                    description: |-
                      total is how many there are, whatever their state, without those that are
                      on their way out: pods that are being deleted, endpoints that go, and what
                      was taken off the list.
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
                description: |-
                  realServers say how the real servers are, those that are worst off
                  first: at most 64 of them.
                items:
                  description: RealServerStatus says how a real server is.
                  properties:
                    address:
                      description: address is the real server's own address.
                      maxLength: 45
                      minLength: 2
                      type: string
                    pod:
                      description: pod is the name of the pod that it is, in the VirtualServer's
                        namespace.
                      maxLength: 253
                      type: string
                    port:
                      description: |-
                        port is where the real server listens; 0 means on the ports that are
                        served.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason says why, in words. Of a real server that is left out it begins with
                        NotPrepared, NotAdjacent, ServicePortMismatch or another reason of that kind.
                      maxLength: 256
                      type: string
                    since:
                      description: |-
                        since is when it came into this state, as far as the reporting director
                        knows.
                      format: date-time
                      type: string
                    state:
                      description: |-
                        state is how the active director found it. Up: it gets new connections.
                        Down: a health check says that it does not answer, its pod is not ready, or
                        it is left out for what reason says. Unknown: no verdict yet, or its pod has
                        not been given the VIPs yet. Draining: it gets no new connections and keeps
                        those it has. Disabled: it was removed by hand, or its pod is being deleted
                        and has no connection any more.
                      enum:
                      - Up
                      - Down
                      - Unknown
                      - Draining
                      - Disabled
                      type: string
                    weight:
                      description: weight is its weight while it is up.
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
