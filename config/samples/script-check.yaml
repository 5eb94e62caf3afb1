# Runs an existing keepalived MISC_CHECK script unchanged. The script runs in a pod, and directors
# query the pod about each real server.
#
# keepalived:  misc_path "/etc/keepalived/check.sh 192.168.11.135 80"
#              misc_dynamic
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: scripted
spec:
  addresses: [192.168.11.206]
  ports: [{port: 80, protocol: TCP}]
  realServers: [{address: 192.168.11.135, port: 0}, {address: 192.168.11.138, port: 0}]
  healthChecks:
  - name: script
    type: HTTP
    port: 8080
    interval: 10s
    timeout: 5s
    http:
      path: /cgi-bin/check
      endpoint: {serviceName: scripts}
      weight: {maximum: 253}        # only with misc_dynamic
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: scripts
data:
  # Replace this script with yours. Its arguments are the server's address and port. Exit status 0
  # means up, 1 means down, and 2 to 255 mean up with a weight of the status minus 2.
  check.sh: |
    #!/bin/sh
    wget -q -T 3 -O /dev/null "http://$1:$2/"
  # A CGI wrapper that converts the exit status into an HTTP response.
  answer: |
    #!/bin/sh
    server=${HTTP_X_REAL_SERVER%:*}
    server=${server#[}
    output=$("${SCRIPTS:-/scripts}/check.sh" "${server%]}" "${HTTP_X_REAL_SERVER##*:}" 2>&1)
    status=$?
    case $status in
    0) echo "Status: 200 OK" ;;
    1) echo "Status: 503 Service Unavailable" ;;
    *) echo "Status: 200 OK"; echo "X-Load-Balancing-Endpoint-Weight: $((status - 2))" ;;
    esac
    echo "Content-Type: text/plain"
    echo
    echo "$output"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: scripts
spec:
  replicas: 2
  selector:
    matchLabels: {app: scripts}
  template:
    metadata:
      labels: {app: scripts}
    spec:
      containers:
      - name: httpd
        image: busybox:1.37          # or an image with the programs that your script calls
        command: [httpd, -f, -p, "8080", -h, /www]
        ports: [{containerPort: 8080}]
        readinessProbe:
          tcpSocket: {port: 8080}
        resources:
          requests: {cpu: 10m, memory: 16Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65534
        volumeMounts:
        - {name: scripts, mountPath: /scripts}
        - {name: cgi, mountPath: /www/cgi-bin}
      volumes:
      - name: scripts
        configMap: {name: scripts, defaultMode: 0555}
      - name: cgi
        configMap: {name: scripts, defaultMode: 0555, items: [{key: answer, path: check}]}
---
apiVersion: v1
kind: Service
metadata:
  name: scripts
spec:
  selector: {app: scripts}
  ports: [{port: 8080}]
