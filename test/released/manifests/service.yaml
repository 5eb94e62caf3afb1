# The endpoints of a Service, with a host that is no pod beside them. While less
# than half of all weights is up the sorry server answers.
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: service
spec:
  addresses: [192.168.11.205]
  ports:
  - {name: http, port: 80}          # the Service's port of that name must lead to port 80 of its pods
  serviceName: web
  realServers:
  - {address: 192.168.11.165, weight: 2}
  healthChecks:
  - type: TCP
  quorum:
    minimumWeight: "50%"            # quorum, which in keepalived is a number; that can be written too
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
