{{/* The checks of changes-check.yaml that need no cluster. Each prints one line for each problem. */}}

{{/* The values of the installed components, by their keys, as JSON. */}}
{{- define "lvs-operator.components" -}}
{{- $components := dict "director" .Values.director -}}
{{- if .Values.realServer.enabled }}{{ $_ := set $components "realServer" .Values.realServer }}{{ end -}}
{{- if include "lvs-operator.hasManager" . -}}
{{- $_ := set $components "manager" (include "lvs-operator.managerValues" . | fromYaml) -}}
{{- end -}}
{{- toJson $components -}}
{{- end }}

{{/* Pods on separate nodes can share a port, so an installation is refused only if the pods must share a node. */}}
{{- define "lvs-operator.portProblems" -}}
{{- $agentsEverywhere := empty (omit (.Values.realServer.nodeSelector | default dict) "kubernetes.io/os") -}}
{{- $ports := list (dict "component" "director" "value" "pool.gossip.port" "number" ((.Values.pool.gossip).port | default 7956)) -}}
{{- range $key, $values := include "lvs-operator.components" . | fromJson -}}
{{- range $name, $number := pick $values "metricsPort" "healthPort" -}}
{{- range $ports -}}
{{- $meetsAgent := and $agentsEverywhere (has "realServer" (list $key .component)) -}}
{{- $conflicts := or $.Release.IsUpgrade $meetsAgent (eq $key .component) -}}
{{- if and $conflicts (eq (int $number) (int .number)) }}
{{ $key }}.{{ $name }} and {{ .value }} are both the host port {{ $number }}, so a pod could not start. Choose another port.
{{- end -}}
{{- end -}}
{{- $ports = append $ports (dict "component" $key "value" (print $key "." $name) "number" $number) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "lvs-operator.resourceProblems" -}}
{{- range $key, $values := include "lvs-operator.components" . | fromJson -}}
{{- range $kind, $quantities := $values.resources -}}
{{- range $name, $quantity := $quantities -}}
{{- $amount := include "lvs-operator.amount" $quantity -}}
{{- $limit := get ($values.resources.limits | default dict) $name -}}
{{- $maximum := include "lvs-operator.amount" $limit -}}
{{- if not $amount }}
{{ $key }}.resources.{{ $kind }}.{{ $name }} is {{ $quantity }}, but must be a quantity such as 200m, 512Mi or 1Gi.
{{- else if and $maximum (gt (float64 $amount) (float64 $maximum)) }}
{{ $key }}.resources.requests.{{ $name }} exceeds its limit of {{ $limit }}. Raise {{ $key }}.resources.limits.{{ $name }} too.
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* A resource quantity as a plain number, or nothing if it is invalid. */}}
{{- define "lvs-operator.amount" -}}
{{- $text := toString . | trim -}}
{{- $number := regexFind "^[+]?[0-9.]+([eE][-+]?[0-9]+)?" $text -}}
{{- $decimal := dict "n" 1e-9 "u" 1e-6 "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 -}}
{{- $binary := dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- $factor := get (merge $decimal $binary) (trimPrefix $number $text) -}}
{{- if and $number $factor }}{{ mulf $number $factor }}{{ end -}}
{{- end }}

{{- define "lvs-operator.poolProblems" -}}
{{- $isKept := include "lvs-operator.keptPool" . | fromJson -}}
{{- $spec := (include (print .Template.BasePath "/directorpool.yaml") . | fromYaml).spec -}}
{{- if and $spec (not $isKept) -}}
{{- $names := list -}}
{{- range $spec.allow -}}
{{- $isRepeated := and .name (has .name $names) -}}
{{- $lacksName := and (not .name) (has .services (list "Automatic" "OnRequest")) -}}
{{- if or $isRepeated $lacksName }}
pool.allow needs unique names, and a name in each entry for Services. The chart uses services and control-plane.
{{- end -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- if and $spec.gateways (gt (int (dig "election" "groups" 1 $spec)) 1) }}
pool.gateways requires a pool with one election group.
{{- end -}}
{{- if and $spec.gateways (eq (toString $spec.guard) "Disabled") }}
pool.gateways requires pool.guard.
{{- end -}}
{{- range ($spec.bgp).peers }}{{ if and (kindIs "map" .bfd) (kindIs "map" .gracefulRestart) }}
pool.bgp.peers: {{ .name }} cannot combine gracefulRestart with bfd.
{{- end }}{{ end -}}
{{- $version := first (.Files.Get "crds/lvs-operator.io_directorpools.yaml" | fromYaml).spec.versions -}}
{{- $schema := $version.schema.openAPIV3Schema.properties.spec -}}
{{- range include "lvs-operator.violations" (dict "schema" $schema "value" $spec "path" "pool") | splitList "\n" -}}
{{- /* The API server drops an unknown field, so such an installation works. */ -}}
{{- if or $.Release.IsUpgrade (not (hasSuffix " is unknown." .)) }}
{{ . }}
{{- end -}}
{{- end -}}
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
{{- $fraction := and (contains "!self.contains('ms')" .rule) (regexMatch "[.]|ms" $.value) -}}
{{- if or $fraction ($end.Before (dateModify (index $limits 1) $start)) ($end.After (dateModify (index $limits 3) $start)) }}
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
