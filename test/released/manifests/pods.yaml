# Pods behind an address, whatever they are called and wherever they run. The
# agent of each pod's node gives the pod the address; nothing is done by hand.
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: pods
spec:
  addresses: [192.168.11.204]
  ports:
  - {name: http, port: 80}          # the port that the pods listen on: DR changes none
  podSelector:
    matchLabels: {app: web}
  healthChecks:
  - type: TCP
    interval: 1s
  onFailure: Quiesce                # a pod that fails keeps the connections that it has
  drain: {timeout: 30s}             # as does one that is being deleted, for so long
  slowStart: {duration: 20s}        # a pod that comes up begins with a small share
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels: {app: web}
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  template:
    metadata:
      labels: {app: web}
      annotations:
        lvs-operator.io/weight: "2"  # its share of new connections; 1 without
    spec:
      # A pod becomes Ready, and an old one is deleted for it, only when it has
      # the address.
      readinessGates:
      - conditionType: lvs-operator.io/real-server-ready
      # A pod that is being deleted gets no new connections as soon as the
      # directors hear of it. Until then it must go on answering, and after that
      # for as long as its connections may last.
      terminationGracePeriodSeconds: 45
      containers:
      - name: web
        image: nginx
        ports:
        - containerPort: 80
        readinessProbe:
          tcpSocket: {port: 80}
          periodSeconds: 2
        lifecycle:
          preStop:
            sleep: {seconds: 30}
