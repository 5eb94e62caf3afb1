{{- $monitoring := .Values.monitoring | default dict -}}
{{- $name := printf "%smonitoring" (include "lvs-operator.director" . | trimSuffix "director") -}}
{{- $labels := include "lvs-operator.helmLabels" . | fromYaml -}}
{{- range $key, $value := $monitoring.labels -}}
{{- if or (not (hasKey $labels $key)) (hasKey ($.Values.commonLabels | default dict) $key) }}{{ $_ := set $labels $key $value }}{{ end -}}
{{- end -}}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: lvs-operator
  podMetricsEndpoints:
  - port: metrics
    {{- range $key, $value := pick $monitoring "interval" "scrapeTimeout" "metricRelabelings" }}
    {{- if $value }}
    {{ $key }}: {{ toJson $value }}
    {{- end }}
    {{- end }}
    # The labels namespace, service and pod describe the workload, not the operator.
    honorLabels: true
    relabelings:
    - {action: replace, sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}
    # The counters are in the node's kernel, so their series continue when a pod is replaced.
    - {action: labeldrop, regex: pod}
    {{- with $monitoring.relabelings }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- if $monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  groups:
  {{- range (.Files.Get "monitoring/alerts.yaml" | fromYaml).groups }}
  - name: {{ .name }}
    rules:
    {{- range .rules }}
    {{- if not (has .alert ($monitoring.disabledAlerts | default list)) }}
    {{- toYaml (list .) | nindent 4 }}
    {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if $monitoring.grafanaDashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- toYaml (merge (dict) $labels (dict "grafana_dashboard" "1")) | nindent 4 }}
data:
  lvs-operator.json: |
    {{- .Files.Get "monitoring/dashboard.json" | trim | nindent 4 }}
{{- end }}
