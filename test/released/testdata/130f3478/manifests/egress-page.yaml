apiVersion: v1
kind: Service
metadata:
  name: mail
  annotations:
    lvs-operator.io/addresses: 192.168.11.225
    lvs-operator.io/egress: "true"
spec:
  type: LoadBalancer
  selector: {app: mail}
  ports:
  - port: 25
