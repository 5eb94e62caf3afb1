# The endpoints of a Service, combined with an external host. The sorry server takes over while
# less than half of the total weight is healthy.
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: service
spec:
  addresses: [192.168.11.205]
  ports:
  - {name: http, port: 80, protocol: TCP} # matches the Service port of the same name
  serviceName: web
  realServers:
  - {address: 192.168.11.165, port: 0, weight: 2}
  healthChecks:
  - name: default
    type: TCP
  quorum:
    minimumWeight: "50%"            # quorum; an absolute weight also works
    hysteresis: 1                   # hysteresis
  sorryServer:
    address: 192.168.11.150         # sorry_server 192.168.11.150 80
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: {app: web}
  ports:
  - {name: http, port: 80}
---
# A Service of type LoadBalancer needs no VirtualServer of your own. It declares its balancing with
# the VirtualServer's field names, and gets its address from the chart value "range".
apiVersion: v1
kind: Service
metadata:
  name: balanced
  annotations:
    lvs-operator.io/balancing: |
      scheduler: wlc
      healthChecks:
      - {type: HTTP, http: {path: /healthz}}
      drain: {timeout: 1m}
      slowStart: {duration: 30s}
      connectionLimit: {perSecond: 5000}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports:
  - {name: http, port: 80}
