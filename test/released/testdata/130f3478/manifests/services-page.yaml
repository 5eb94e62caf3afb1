apiVersion: v1
kind: Service
metadata:
  name: ingress
  annotations:
    lvs-operator.io/balancing: |
      scheduler: wlc
      healthChecks:
      - {type: HTTP, port: 10254, http: {path: /healthz}}
      connectionLimit: {perSecond: 5000}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: ingress-nginx}
  ports:
  - {name: http, port: 80}
  - {name: https, port: 443}
