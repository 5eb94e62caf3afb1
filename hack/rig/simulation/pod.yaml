# A typical pod of a Deployment, with a sidecar.
metadata:
  name: template
  namespace: default
  labels:
    app.kubernetes.io/name: storefront
    app.kubernetes.io/instance: production
    app.kubernetes.io/component: backend
    app.kubernetes.io/version: v1.2.3
    app.kubernetes.io/managed-by: Helm
    pod-template-hash: 5d9c7b8f6d
  annotations:
    checksum/config: 5f0c6e1d9a7b42c38e15d04f7a9b6c2e3d8f1a0b4c7e9d2f6a5b8c1e0d3f7a94
    kubectl.kubernetes.io/restartedAt: "2026-01-01T00:00:00Z"
    prometheus.io/scrape: "true"
  ownerReferences:
  - {apiVersion: apps/v1, kind: ReplicaSet, name: app-5d9c7b8f6d, uid: 7c1f3a52-0e64-4b8d-9a27-d5e8b6f41c03, controller: true}
spec:
  containers:
  - &container
    name: main
    image: example.org/team/image:v1.2.3
    args: [--config=/etc/app/config.yaml]
    ports: [{name: p0, containerPort: 8080}]
    env:
    - {name: DATABASE_HOST, value: database.example.org}
    - {name: DATABASE_NAME, value: storefront-production}
    - {name: CACHE_ADDRESS, value: "cache.example.org:6379"}
    - {name: TRACING_ENDPOINT, value: "traces.example.org:4317"}
    - {name: FEATURE_FLAGS, value: "search,reviews,wishlist"}
    - {name: LOGGING_FORMAT, value: structured-json}
    resources: &resources
      requests: {cpu: 100m, memory: 128Mi}
      limits: {memory: 256Mi}
    readinessProbe:
      httpGet: {path: /ready, port: 8080}
    securityContext: {runAsNonRoot: true}
    volumeMounts: &mounts
    - {name: config, mountPath: /etc/app}
    - {name: access, mountPath: /var/run/access}
  - <<: *container
    name: sidecar
    ports: [{name: p1, containerPort: 8081}]
  volumes:
  - name: config
    configMap: {name: config}
  - name: access
    projected:
      sources:
      - configMap: {name: kube-root-ca.crt}
      - downwardAPI:
          items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
status:
  phase: Running
  qosClass: Burstable
  hostIP: 10.10.0.31
  podIP: 10.127.0.1
  startTime: &started "2026-01-01T00:00:00Z"
  conditions:
  - {type: Ready, status: "True", lastTransitionTime: *started}
  - {type: PodReadyToStartContainers, status: "True", lastTransitionTime: *started}
  - {type: Initialized, status: "True", lastTransitionTime: *started}
  - {type: ContainersReady, status: "True", lastTransitionTime: *started}
  - {type: PodScheduled, status: "True", lastTransitionTime: *started}
  containerStatuses:
  - &status
    name: main
    ready: true
    started: true
    image: example.org/team/image:v1.2.3
    imageID: example.org/team/image@sha256:5f0c6e1d9a7b42c38e15d04f7a9b6c2e3d8f1a0b4c7e9d2f6a5b8c1e0d3f7a94
    containerID: containerd://5f0c6e1d9a7b42c38e15d04f7a9b6c2e3d8f1a0b4c7e9d2f6a5b8c1e0d3f7a94
    state:
      running: {startedAt: *started}
    allocatedResources: {cpu: 100m, memory: 128Mi}
    resources: *resources
    volumeMounts: *mounts
  - <<: *status
    name: sidecar
