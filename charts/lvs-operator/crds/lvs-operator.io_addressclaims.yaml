---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: addressclaims.lvs-operator.io
spec:
  group: lvs-operator.io
  names:
    categories:
    - lvs
    kind: AddressClaim
    listKind: AddressClaimList
    plural: addressclaims
    shortNames:
    - ac
    singular: addressclaim
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.holders[0].namespace
      name: Namespace
      type: string
    - jsonPath: .spec.holders[0].service
      name: Service
      type: string
    - jsonPath: .spec.directorPoolName
      name: Pool
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          AddressClaim records which Services of type LoadBalancer hold an address. Its name is the address, such as 192.168.1.203; an IPv6 address is expanded and uses hyphens instead of colons. kubectl get shows only the first holder. The manager owns these objects. Do not edit them, or an address could be assigned twice. Deleting a claim without holders ends its reservation.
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
            description: spec records the address and its holders.
            properties:
              address:
                description: address is the claimed IP address. It is immutable.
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
              directorPoolName:
                description: directorPoolName is the name of the DirectorPool that
                  announces the address.
                maxLength: 63
                minLength: 1
                type: string
              heldFor:
                description: |-
                  heldFor lists deleted Services for which the address is reserved. A reservation lasts one day. If no other address is available, the same namespace can use the address immediately, and other namespaces after 15 minutes.
                items:
                  description: FormerAddressHolder is a Service for which an address
                    is reserved.
                  properties:
                    namespace:
                      description: namespace is the Service's namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    ports:
                      description: |-
                        ports are the ports that the Service held on the address, such as 80/TCP. They are reserved against Services in other namespaces for 15 minutes.
                      items:
                        maxLength: 16
                        type: string
                      maxItems: 1024
                      type: array
                      x-kubernetes-list-type: set
                    service:
                      description: service is the Service's name.
                      maxLength: 63
                      minLength: 1
                      type: string
                    until:
                      description: until is the time at which the Service released
                        the address.
                      format: date-time
                      type: string
                  required:
                  - namespace
                  - service
                  - until
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                - service
                x-kubernetes-list-type: map
              holders:
                description: holders are the Services that hold the address. Their
                  ports do not overlap.
                items:
                  description: AddressHolder is a Service that holds an address.
                  properties:
                    namespace:
                      description: namespace is the Service's namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    ports:
                      description: ports are the ports that the Service holds on the
                        address, such as 80/TCP.
                      items:
                        maxLength: 16
                        type: string
                      maxItems: 1024
                      type: array
                      x-kubernetes-list-type: set
                    range:
                      description: range is the name of the DirectorPool entry that
                        the Service requested.
                      maxLength: 63
                      type: string
                    service:
                      description: service is the Service's name.
                      maxLength: 63
                      minLength: 1
                      type: string
                    share:
                      description: share is the key that lets Services in different
                        namespaces share the address.
                      maxLength: 253
                      type: string
                    uid:
                      description: uid is the Service's UID.
                      maxLength: 128
                      minLength: 1
                      type: string
                  required:
                  - namespace
                  - service
                  - uid
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                - service
                x-kubernetes-list-type: map
            required:
            - address
            - directorPoolName
            type: object
            x-kubernetes-validations:
            - message: address is immutable
              rule: self.address == oldSelf.address
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
