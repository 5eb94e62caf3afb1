{{- with .Values.controlPlane }}
{{- if .address }}
{{- $address := trim .address | lower }}
{{- if not (regexMatch "^(([0-9]{1,3}[.]){3}[0-9]{1,3}|[0-9a-f]*(:[0-9a-f]*){2,7})$" $address) }}
{{- fail (printf "controlPlane.address %q must be one IP address, without a port or a prefix length" .address) }}
{{- end }}
{{- if not $.Values.realServer.enabled }}
{{- fail "controlPlane.address requires realServer.enabled, because the agents deliver the connections" }}
{{- end }}
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: control-plane
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" $ | nindent 4 }}
  {{- include "lvs-operator.keepOnPrune" $ }}
spec:
  directorPoolName: {{ $.Values.pool.name | quote }}
  addresses: [{{ $address | quote }}]
  ports:
  - {port: {{ .port | default 6443 }}, protocol: TCP}
  {{- range .extraPorts }}
  - {port: {{ . }}, protocol: TCP}
  {{- end }}
  # wlc would avoid a restarted server, because directors do not see the resets that ended its connections.
  scheduler: wrr
  nodeSelector:
    matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
  healthChecks:
  - name: default
    type: APIServer
    port: {{ .port | default 6443 }}
    interval: 1s
    timeout: 3s
    retryInterval: 200ms
    failureThreshold: 2
    successThreshold: 1
  # Without etcd, all servers fail the check one after the other, but still serve watches and cached reads.
  onFailure: Quiesce
  whenAllFail: Overrule
  # client-go would wait 45 s for a dead node.
  onNodeFailure: Remove
{{- end }}
{{- end }}
