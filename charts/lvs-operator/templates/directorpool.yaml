{{- $kept := include "lvs-operator.keptPool" . | fromJson }}
{{- with .Values.pool }}
{{- if or .allow $.Values.range ($.Values.controlPlane).address $kept }}
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: {{ ($kept.metadata).name | default .name }}
  labels:
    {{- include "lvs-operator.helmLabels" $ | nindent 4 }}
  {{- include "lvs-operator.keepOnPrune" $ }}
    # The uninstall Job sets this. Applying the chart again cancels the uninstallation.
    lvs-operator.io/removal: ""
spec:
{{- if $kept }}
  {{- toYaml $kept.spec | nindent 2 }}
{{- else }}
  nodeSelector:
    {{- toYaml (.nodeSelector | default (dict "matchLabels" $.Values.director.nodeSelector)) | nindent 4 }}
  {{- with include "lvs-operator.interface" $ }}
  interface:
    name: {{ . | quote }}
  {{- end }}
  {{- $fields := omit . "name" "nodeSelector" "interface" "allow" }}
  {{- /* The CRD's default would not reach an existing pool, in which the API server has stored the default of its time. */}}
  {{- $_ := set $fields "ipvs" (merge (dict) (.ipvs | default dict) (dict "tcpTimeout" "3h")) }}
  {{- range $field, $value := $fields }}
  {{- if $value }}
  {{- toYaml (dict $field $value) | nindent 2 }}
  {{- end }}
  {{- end }}
  allow:
  {{- /* The first rule selects the directors' primary interface, so an upgrade keeps that rule first. */}}
  {{- $rules := include "lvs-operator.allowRules" $ | fromYamlArray }}
  {{- $own := include "lvs-operator.ownRules" $ | fromJsonArray }}
  {{- $live := include "lvs-operator.livePool" $ | fromJson }}
  {{- $first := ($live.spec).allow | default list | first | default dict }}
  {{- range $rule := $rules }}
  {{- $same := or (and .name (eq (toString .name) (toString $first.name))) (and .addresses (deepEqual .addresses $first.addresses)) }}
  {{- $reordered := has $rule (rest ($own | default (list dict))) }}
  {{- if and $same (not $reordered) }}{{ $rules = prepend (without $rules $rule) $rule }}{{ end }}
  {{- end }}
  {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
pool.allow as JSON, with normalized ranges and the API server's defaults. The list is atomic, so Argo CD would report
a missing default as drift.
*/}}
{{- define "lvs-operator.ownRules" }}
{{- $rules := .Values.pool.allow | default list | deepCopy }}
{{- range $rule := $rules }}
{{- $_ := set $rule "namespaceSelector" (.namespaceSelector | default dict) }}
{{- range $field, $typed := pick $rule "addresses" "realServers" }}
{{- $ranges := list }}
{{- range (kindIs "slice" $typed | ternary $typed (list $typed)) }}
{{- $ranges = append $ranges (include "lvs-operator.normalRange" .) }}
{{- end }}
{{- $_ := set $rule $field $ranges }}
{{- end }}
{{- range (.nodes).ports }}
{{- if kindIs "map" . }}{{ $_ := set . "protocol" (.protocol | default "TCP") }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $rules }}
{{- end }}

{{- define "lvs-operator.allowRules" }}
  {{- with $.Values.range }}
  - name: services
    services: Automatic
    namespaceSelector: {}
    addresses:
    {{- range (kindIs "slice" . | ternary . (list .)) }}
    - {{ include "lvs-operator.range" . | quote }}
    {{- end }}
  {{- end }}
  {{- with include "lvs-operator.ownRules" $ | fromJsonArray }}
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
      - {port: {{ $.Values.controlPlane.port | default 6443 }}, protocol: TCP}
      {{- range $.Values.controlPlane.extraPorts }}
      - {port: {{ . }}, protocol: TCP}
      {{- end }}
  {{- end }}
{{- end }}
