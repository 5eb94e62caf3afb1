{{/* The name of everything that belongs to the directors. */}}
{{- define "lvs-operator.director" -}}
{{- if contains .Chart.Name .Release.Name -}}
{{- printf "%s-director" (.Release.Name | trunc 53 | trimSuffix "-") -}}
{{- else -}}
{{- printf "%s-%s-director" (.Release.Name | trunc 40 | trimSuffix "-") .Chart.Name -}}
{{- end -}}
{{- end }}

{{/* Labels by which the directors' pods are found. They can't be changed. */}}
{{- define "lvs-operator.selectorLabels" -}}
app.kubernetes.io/name: lvs-operator
app.kubernetes.io/component: director
{{- end }}

{{/* The name of everything that belongs to the real-server agents. */}}
{{- define "lvs-operator.realserver" -}}
{{- include "lvs-operator.director" . | trimSuffix "director" }}realserver
{{- end }}

{{/* Labels by which the agents' pods are found. They can't be changed. */}}
{{- define "lvs-operator.realserverLabels" -}}
app.kubernetes.io/name: lvs-operator
app.kubernetes.io/component: realserver
{{- end }}

{{/* The name of everything that belongs to the manager. */}}
{{- define "lvs-operator.manager" -}}
{{- include "lvs-operator.director" . | trimSuffix "director" }}manager
{{- end }}

{{/* Labels by which the managers' pods are found. They can't be changed. */}}
{{- define "lvs-operator.managerLabels" -}}
app.kubernetes.io/name: lvs-operator
app.kubernetes.io/component: manager
{{- end }}

{{/* Something, if there is a manager. */}}
{{- define "lvs-operator.hasManager" -}}
{{- if or .Values.range .Values.services.enabled }}yes{{ end -}}
{{- end }}

{{/* Something, if the manager chooses the directors' nodes. */}}
{{- define "lvs-operator.choosesDirectors" -}}
{{- if and (include "lvs-operator.hasManager" .) .Values.services.directors .Values.director.nodeSelector }}yes{{ end -}}
{{- end }}

{{/* The labels of the directors' nodes, as KEY=VALUE with commas between them. */}}
{{- define "lvs-operator.directorLabels" -}}
{{- $pairs := list -}}
{{- range $key, $value := .Values.director.nodeSelector }}{{ $pairs = append $pairs (printf "%s=%s" $key $value) }}{{ end -}}
{{- join "," $pairs -}}
{{- end }}

{{/*
The keys of director.nodeSelector that the manager may write onto nodes, as a JSON list.
It is the rule of splitSelector in controllers/directornodes.
*/}}
{{- define "lvs-operator.writtenLabels" -}}
{{- $written := list -}}
{{- $selector := .Values.director.nodeSelector -}}
{{- range $key, $_ := $selector -}}
{{- $own := regexMatch "(^|[.])lvs-operator[.]io/" $key -}}
{{- $reserved := regexMatch "(^|[.])(kubernetes|k8s)[.]io/" $key -}}
{{- if or $own (and (eq (len $selector) 1) (not $reserved)) }}{{ $written = append $written $key }}{{ end -}}
{{- end -}}
{{- toJson $written -}}
{{- end }}

{{/*
The values below manager, as YAML. helm upgrade --reuse-values ignores this chart's values.yaml,
and earlier releases have no such values, so the defaults are repeated here.
*/}}
{{- define "lvs-operator.managerValues" -}}
{{- $values := include "lvs-operator.managerDefaults" . | fromYaml -}}
{{- range $key, $value := .Values.manager }}{{ $_ := set $values $key $value }}{{ end -}}
{{- toYaml $values -}}
{{- end }}

{{- define "lvs-operator.managerDefaults" -}}
replicas: 1
nodeSelector: {kubernetes.io/os: linux}
tolerations:
- {key: node-role.kubernetes.io/control-plane, operator: Exists}
- {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
- {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
metricsPort: 7962
healthPort: 7963
resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 256Mi}}
{{- end }}

{{/* A range as people write it, as a DirectorPool has it: 192.168.11.200 - 220 too. */}}
{{- define "lvs-operator.range" -}}
{{- $text := lower . | nospace -}}
{{- $text = regexReplaceAll "^((?:[0-9]+[.]){3})([0-9]+)-([0-9]+)$" $text "${1}${2}-${1}${3}" -}}
{{- /* The API server takes a range that runs backwards, and it holds no address. */ -}}
{{- if regexMatch "^[0-9.]+-[0-9.]+$" $text -}}
{{- $ends := splitList "-" $text -}}
{{- if gt (include "lvs-operator.sortable" (first $ends)) (include "lvs-operator.sortable" (last $ends)) -}}
{{- fail (printf "range %q ends before it begins" .) -}}
{{- end -}}
{{- end -}}
{{- $text -}}
{{- end }}

{{/* An IPv4 address as text that sorts as addresses do. */}}
{{- define "lvs-operator.sortable" -}}
{{- range splitList "." . }}{{ printf "%03d" (atoi .) }}{{ end -}}
{{- end }}

{{/* The name of everything that belongs to an uninstallation. */}}
{{- define "lvs-operator.uninstall" -}}
{{- include "lvs-operator.director" . | trimSuffix "director" }}uninstall
{{- end }}

{{/* Labels of the uninstallation's Job and pod. */}}
{{- define "lvs-operator.uninstallLabels" -}}
app.kubernetes.io/name: lvs-operator
app.kubernetes.io/component: uninstall
{{- end }}

{{/* What makes an object part of an uninstallation, before its Job. */}}
{{- define "lvs-operator.uninstallRights" -}}
helm.sh/hook: pre-delete
helm.sh/hook-weight: "-1"
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* What makes an object part of a test, before its pod. */}}
{{- define "lvs-operator.testRights" -}}
helm.sh/hook: test
helm.sh/hook-weight: "-1"
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* Labels of Helm's own, on every object. */}}
{{- define "lvs-operator.helmLabels" -}}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The image. A tag of digits alone is a number to helm, and a long one would be written 6.7e+11. */}}
{{- define "lvs-operator.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion }}
{{- if not (kindIs "string" $tag) }}{{ $tag = $tag | int64 | toString }}{{ end }}
{{- printf "%s:%s" .Values.image.repository $tag }}
{{- end }}
