apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: web, namespace: shop}
spec:
  addresses: ["192.168.11.201"]
  ports: [{port: 80}]
  podSelector: {matchLabels: {app: web}}
  healthChecks: [{type: TCP}]
  drain: {timeout: 30s}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 6
  selector: {matchLabels: {app: web}}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      labels: {app: web}
    spec:
      readinessGates:
      - conditionType: lvs-operator.io/real-server-ready
      terminationGracePeriodSeconds: 45
      containers:
      - name: web
        image: web:1
        ports: [{containerPort: 80}]
        readinessProbe: {httpGet: {path: /, port: 80}}
        lifecycle:
          preStop: {sleep: {seconds: 5}}
