# Pods as real servers, selected by label. The agent on each node prepares them automatically.
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: pods
spec:
  addresses: [192.168.11.204]
  ports:
  - {name: http, port: 80, protocol: TCP} # without targetPort, the pods must listen on this port
  podSelector:
    matchLabels: {app: web}
  healthChecks:
  - name: default
    type: TCP
    interval: 1s
  onFailure: Quiesce                # a failed pod keeps its open connections
  drain: {timeout: 30s}             # a terminating pod keeps them for this long
  slowStart: {duration: 20s}        # a new pod starts with a reduced weight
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
        lvs-operator.io/weight: "2"  # relative share of new connections; defaults to 1
    spec:
      # A new pod becomes Ready, and replaces an old one, only after it has the VIP.
      readinessGates:
      - conditionType: lvs-operator.io/real-server-ready
      # A terminating pod must keep accepting connections until the directors see its deletion,
      # and keep running while its connections drain.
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
