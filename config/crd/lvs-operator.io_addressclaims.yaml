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
          AddressClaim says which Services of type LoadBalancer have an address. It is named by the address:
          192.168.1.203, or an IPv6 one written out with hyphens. kubectl get shows the first of several
          Services. The manager makes and writes it. Do not edit it: an address could be assigned twice.
          Deleting a claim without holders ends its reservation.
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
            description: spec says who has the address.
            properties:
              address:
                description: address is the address.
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
              directorPoolName:
                description: directorPoolName is the DirectorPool whose directors
                  announce it.
                maxLength: 63
                minLength: 1
                type: string
              heldFor:
                description: |-
                  heldFor are deleted Services that had the address. It is reserved for them for a day. When no
                  other address is left, their own namespace may use it at once, and other namespaces after 15 minutes.
                items:
                  description: FormerAddressHolder is a Service that had an address.
                  properties:
                    namespace:
                      description: namespace is the Service's namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    ports:
                      description: |-
                        ports are the ports that the Service had on the address, such as 80/TCP. Services of other
                        namespaces that share the address cannot take them for 15 minutes.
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
                      description: until is when it gave the address up.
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
                description: holders are the Services that have the address. Of several
                  each has ports of its own.
                items:
                  description: AddressHolder is a Service that has an address.
                  properties:
                    namespace:
                      description: namespace is the Service's namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    ports:
                      description: ports are those that the Service has on the address,
                        such as 80/TCP. At most 1024.
                      items:
                        maxLength: 16
                        type: string
                      maxItems: 1024
                      type: array
                      x-kubernetes-list-type: set
                    range:
                      description: range is the name of the DirectorPool's entry that
                        the Service asked for.
                      maxLength: 63
                      type: string
                    service:
                      description: service is the Service's name.
                      maxLength: 63
                      minLength: 1
                      type: string
                    share:
                      description: share is the key by which Services of different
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
            - message: address cannot be changed
              rule: self.address == oldSelf.address
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
