apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: mail
spec:
  addresses: [192.168.11.202]
  ports: [{port: 25}]
  realServers: [{address: 192.168.11.135}, {address: 192.168.11.138}]
  healthChecks: [{type: TCP, target: VirtualAddress}]
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: shop
spec:
  addresses: [192.168.11.200]
  ports: [{port: 443}]
  realServers: [{address: 192.168.11.135}, {address: 192.168.11.138}]
  healthChecks:
  - name: page
    type: HTTP
    tls: {serverName: www.example.com}
    http:
      path: /healthz
      host: www.example.com
      statuses: [200, "300-399"]
      body: {contains: ready}
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: database
spec:
  addresses: [192.168.11.201]
  ports: [{port: 5432}]
  realServers: [{address: 192.168.11.141}, {address: 192.168.11.142}, {address: 192.168.11.143}]
  healthChecks:
  - type: HTTP
    port: 8008
    http: {path: /primary}
    interval: 1s
    failureThreshold: 1
    successThreshold: 1
