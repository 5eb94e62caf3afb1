apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: limited
  namespace: default
spec:
  addresses: [192.168.11.200]
  ports:
  - {name: http, port: 80}
  serviceName: web
  connectionLimit: {perSecond: 5000}
  onNodeFailure: Remove
