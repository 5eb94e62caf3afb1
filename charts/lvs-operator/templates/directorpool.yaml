{{- with .Values.pool }}
{{- if or .allow $.Values.range ($.Values.controlPlane).address }}
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: {{ .name }}
  labels:
    {{- include "lvs-operator.helmLabels" $ | nindent 4 }}
  {{- include "lvs-operator.keepOnPrune" $ }}
spec:
  nodeSelector:
    {{- toYaml (.nodeSelector | default (dict "matchLabels" $.Values.director.nodeSelector)) | nindent 4 }}
  {{- with include "lvs-operator.interface" $ }}
  interface:
    name: {{ . | quote }}
  {{- end }}
  {{- range $field, $value := omit . "name" "nodeSelector" "interface" "allow" }}
  {{- if $value }}
  {{- toYaml (dict $field $value) | nindent 2 }}
  {{- end }}
  {{- end }}
  allow:
  {{- /* The first rule selects the directors' primary interface, so an upgrade keeps that rule first. */}}
  {{- $rules := include "lvs-operator.allowRules" $ | fromYamlArray }}
  {{- $live := include "lvs-operator.livePool" $ | fromJson }}
  {{- $first := ($live.spec).allow | default list | first | default dict }}
  {{- range $rule := $rules }}
  {{- $same := or (and .name (eq (toString .name) (toString $first.name))) (and .addresses (deepEqual .addresses $first.addresses)) }}
  {{- $reordered := has $rule (rest ($.Values.pool.allow | default (list dict))) }}
  {{- if and $same (not $reordered) }}{{ $rules = prepend (without $rules $rule) $rule }}{{ end }}
  {{- end }}
  {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- end }}

{{- define "lvs-operator.allowRules" }}
  {{- with $.Values.range }}
  - name: services
    services: Automatic
    addresses:
    {{- range (kindIs "slice" . | ternary . (list .)) }}
    - {{ include "lvs-operator.range" . | quote }}
    {{- end }}
  {{- end }}
  {{- with $.Values.pool.allow }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with ($.Values.controlPlane).address }}
  - name: control-plane
    addresses: [{{ trim . | lower | quote }}]
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ $.Release.Namespace | quote }}}
    nodes:
      selector:
        matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      apiServerCheck: Allowed
      ports:
      - port: {{ $.Values.controlPlane.port | default 6443 }}
      {{- range $.Values.controlPlane.extraPorts }}
      - port: {{ . }}
      {{- end }}
  {{- end }}
{{- end }}
