{{/* Helpers of changes-check.yaml. Without a cluster, as in helm template, lookup finds nothing. */}}

{{/* The release's DirectorPool in the cluster, as JSON. */}}
{{- define "lvs-operator.livePool" -}}
{{- $found := dict -}}
{{- if .Capabilities.APIVersions.Has "lvs-operator.io/v1alpha1/DirectorPool" -}}
{{- range (lookup "lvs-operator.io/v1alpha1" "DirectorPool" "" "").items -}}
{{- if eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name }}{{ $found = . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end }}

{{/* Non-empty if a VirtualServer names the DirectorPool with this name. */}}
{{- define "lvs-operator.poolIsUsed" -}}
{{- range (lookup "lvs-operator.io/v1alpha1" "VirtualServer" "" "").items -}}
{{- if eq .spec.directorPoolName $ }}y{{ end -}}
{{- end -}}
{{- end }}

{{/* Non-empty if a DaemonSet with the nodeSelector and tolerations of .pod runs on .node. It ignores the taints for node conditions. */}}
{{- define "lvs-operator.runsOn" -}}
{{- $runs := "yes" -}}
{{- $labels := .node.metadata.labels | default dict -}}
{{- range $key, $value := .pod.nodeSelector -}}
{{- if or (not (hasKey $labels $key)) (ne (get $labels $key) (toString $value)) }}{{ $runs = "" }}{{ end -}}
{{- end -}}
{{- range $taint := .node.spec.taints -}}
{{- $tolerated := or (eq .effect "PreferNoSchedule") (hasPrefix "node.kubernetes.io/" .key) -}}
{{- range $.pod.tolerations -}}
{{- $key := eq (.key | default $taint.key) $taint.key -}}
{{- $effect := eq (.effect | default $taint.effect) $taint.effect -}}
{{- $value := or (eq (toString .operator) "Exists") (eq (.value | default "") ($taint.value | default "")) -}}
{{- if and $key $effect $value }}{{ $tolerated = true }}{{ end -}}
{{- end -}}
{{- if not $tolerated }}{{ $runs = "" }}{{ end -}}
{{- end -}}
{{- $runs -}}
{{- end }}

{{/*
The nodes of the DaemonSet .name in .namespace, if it would leave all of them with the values .after. With
.controlPlane, only control plane nodes count. A DaemonSet without nodes can only recover, so the result is empty.
*/}}
{{- define "lvs-operator.abandonedNodes" -}}
{{- $before := (((lookup "apps/v1" "DaemonSet" .namespace .name).spec).template).spec -}}
{{- if and $before (not (deepEqual (pick $before "nodeSelector" "tolerations") (pick .after "nodeSelector" "tolerations"))) -}}
{{- $left := list -}}
{{- $stays := false -}}
{{- range (lookup "v1" "Node" "" "").items -}}
{{- $counts := or (not $.controlPlane) (hasKey (.metadata.labels | default dict) "node-role.kubernetes.io/control-plane") -}}
{{- range .status.conditions }}{{ if and (eq .type "Ready") (eq .status "Unknown") }}{{ $counts = false }}{{ end }}{{ end -}}
{{- if and $counts (include "lvs-operator.runsOn" (dict "pod" $before "node" .)) -}}
{{- $left = append $left .metadata.name -}}
{{- if include "lvs-operator.runsOn" (dict "pod" $.after "node" .) }}{{ $stays = true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if not $stays }}{{ join ", " $left }}{{ end -}}
{{- end -}}
{{- end }}

{{/* One line for each part of .value that the OpenAPI .schema rejects. Of the CEL rules, it knows only durations and IPv4. */}}
{{- define "lvs-operator.violations" -}}
{{- $kinds := dict "object" "map" "array" "slice" "string" "string" "integer" "float64" "boolean" "bool" -}}
{{- if kindIs "invalid" .value -}}
{{- else if not (kindIs (get $kinds .schema.type) .value) }}
{{ .path }} must have the type {{ .schema.type }}.
{{- else if .schema.properties -}}
{{- range .schema.required }}{{ if not (hasKey $.value .) }}
{{ $.path }}.{{ . }} is required.
{{- end }}{{ end -}}
{{- range $name, $field := .value -}}
{{- with get $.schema.properties $name -}}
{{- include "lvs-operator.violations" (dict "schema" . "value" $field "path" (printf "%s.%s" $.path $name)) -}}
{{- else }}
{{ $.path }}.{{ $name }} is unknown.
{{- end -}}
{{- end -}}
{{- else if .schema.items -}}
{{- if and .schema.maxItems (gt (len .value) (int .schema.maxItems)) }}
{{ .path }} may have at most {{ .schema.maxItems }} entries.
{{- end -}}
{{- range $i, $item := .value -}}
{{- include "lvs-operator.violations" (dict "schema" $.schema.items "value" $item "path" (printf "%s[%d]" $.path $i)) -}}
{{- end -}}
{{- else if and .schema.enum (not (has .value .schema.enum)) }}
{{ .path }} must be one of {{ join ", " .schema.enum }}.
{{- else if and .schema.pattern (not (regexMatch .schema.pattern .value)) }}
{{ .path }} must match {{ .schema.pattern }}.
{{- else if and .schema.maximum (or (lt (int64 .value) (int64 .schema.minimum)) (gt (int64 .value) (int64 .schema.maximum))) }}
{{ .path }} must be from {{ int64 .schema.minimum }} to {{ int64 .schema.maximum }}.
{{- else -}}
{{- range index .schema "x-kubernetes-validations" -}}
{{- if and (regexMatch "^isIP[(]|^self.matches.*isIP[(]" .rule) (not (contains ":" $.value)) (not (include "lvs-operator.isIPv4Range" $.value)) }}
{{ $.path }} is {{ $.value }}, but must be an address, a range, or a network without host bits.
{{- else if hasPrefix "duration(self) >= " .rule -}}
{{- $limits := splitList "'" .rule -}}
{{- $start := now -}}
{{- $end := dateModify $.value $start -}}
{{- if or ($end.Before (dateModify (index $limits 1) $start)) ($end.After (dateModify (index $limits 3) $start)) }}
{{ $.path }} {{ .message }}.
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Non-empty for an IPv4 address, FIRST-LAST, or a network. */}}
{{- define "lvs-operator.isIPv4Range" -}}
{{- $octet := "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])" -}}
{{- $address := printf "%s([.]%s){3}" $octet $octet -}}
{{- if regexMatch (printf "^%s(-%s|/(3[0-2]|[12]?[0-9]))?$" $address $address) . -}}
{{- $parts := splitList "/" (print (splitList "-" . | first) "/32") -}}
{{- $number := 0 -}}
{{- $size := 1 -}}
{{- range splitList "." (first $parts) }}{{ $number = add (mul $number 256) (atoi .) }}{{ end -}}
{{- range untilStep (atoi (index $parts 1)) 32 1 }}{{ $size = mul $size 2 }}{{ end -}}
{{- if not (mod $number $size) }}yes{{ end -}}
{{- end -}}
{{- end }}
