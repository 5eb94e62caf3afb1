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

{{/* Non-empty if .labels satisfy all .expressions of a label selector or a node selector term. */}}
{{- define "lvs-operator.satisfies" -}}
{{- $all := "yes" -}}
{{- range .expressions -}}
{{- $exists := hasKey $.labels .key -}}
{{- $value := get $.labels .key -}}
{{- $values := .values | default list -}}
{{- $in := and $exists (has $value $values) -}}
{{- $results := dict "In" $in "NotIn" (not $in) "Exists" $exists "DoesNotExist" (not $exists) -}}
{{- $_ := set $results "Gt" (and $exists (gt (int64 $value) (int64 (first $values)))) -}}
{{- $_ := set $results "Lt" (and $exists (lt (int64 $value) (int64 (first $values)))) -}}
{{- if not (get $results (toString .operator)) }}{{ $all = "" }}{{ end -}}
{{- end -}}
{{- $all -}}
{{- end }}

{{/* Non-empty if the label selector .selector selects .node. */}}
{{- define "lvs-operator.selects" -}}
{{- $expressions := .selector.matchExpressions | default list -}}
{{- range $key, $value := .selector.matchLabels -}}
{{- $expressions = append $expressions (dict "key" $key "operator" "In" "values" (list (toString $value))) -}}
{{- end -}}
{{- include "lvs-operator.satisfies" (dict "expressions" $expressions "labels" (.node.metadata.labels | default dict)) -}}
{{- end }}

{{/*
Non-empty if a DaemonSet with the nodeSelector, affinity and tolerations of .pod runs on .node, and the optional
.pod.poolSelector selects that node. It ignores the taints for node conditions.
*/}}
{{- define "lvs-operator.runsOn" -}}
{{- $runs := "yes" -}}
{{- range list (dict "matchLabels" .pod.nodeSelector) (.pod.poolSelector | default dict) -}}
{{- if not (include "lvs-operator.selects" (dict "selector" . "node" $.node)) }}{{ $runs = "" }}{{ end -}}
{{- end -}}
{{- with (((.pod.affinity).nodeAffinity).requiredDuringSchedulingIgnoredDuringExecution).nodeSelectorTerms -}}
{{- $any := false -}}
{{- range . -}}
{{- $byLabels := include "lvs-operator.selects" (dict "selector" . "node" $.node) -}}
{{- $byName := include "lvs-operator.satisfies" (dict "expressions" .matchFields "labels" (dict "metadata.name" $.node.metadata.name)) -}}
{{- if and (or .matchExpressions .matchFields) $byLabels $byName }}{{ $any = true }}{{ end -}}
{{- end -}}
{{- if not $any }}{{ $runs = "" }}{{ end -}}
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
The nodes that the placement .before selects, if the placement .after selects none of them; see runsOn. With
.controlPlane, only control plane nodes count. A DaemonSet without nodes can only recover, so the result is empty.
*/}}
{{- define "lvs-operator.abandonedNodes" -}}
{{- $before := .before -}}
{{- $changed := false -}}
{{- range list "nodeSelector" "tolerations" "affinity" "poolSelector" -}}
{{- if not (deepEqual (get $before . | default "") (get $.after . | default "")) }}{{ $changed = true }}{{ end -}}
{{- end -}}
{{- if $changed -}}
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

{{/* The release's DaemonSet of directors in the cluster, whatever its name, as JSON. */}}
{{- define "lvs-operator.liveDirectors" -}}
{{- $found := dict -}}
{{- range (lookup "apps/v1" "DaemonSet" .Release.Namespace "").items -}}
{{- $owned := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name -}}
{{- if and $owned (deepEqual .spec.selector.matchLabels (include "lvs-operator.selectorLabels" $ | fromYaml)) }}{{ $found = . }}{{ end -}}
{{- end -}}
{{- toJson $found -}}
{{- end }}

{{/*
Non-empty if the image is the default, which no registry has, and no node lists it as imported. Only the cluster shows
that, so helm template accepts the image. By default a kubelet lists at most 50 images. If all lists are that long, the
image may be there, and only an installation counts it as missing.
*/}}
{{- define "lvs-operator.lacksPlaceholder" -}}
{{- $image := include "lvs-operator.image" . -}}
{{- if and (eq $image "lvs-operator.local/lvs-operator:dev") (not .Values.image.tag) (ne .Values.image.pullPolicy "Never") -}}
{{- with lookup "v1" "Node" "" "" -}}
{{- $listed := false -}}
{{- $conclusive := or $.Release.IsInstall (not .items) -}}
{{- range .items -}}
{{- $images := (.status).images | default list -}}
{{- if ne (len $images) 50 }}{{ $conclusive = true }}{{ end -}}
{{- range $images }}{{ if has $image (.names | default list) }}{{ $listed = true }}{{ end }}{{ end -}}
{{- end -}}
{{- if and $conclusive (not $listed) }}yes{{ end -}}
{{- end -}}
{{- end -}}
{{- end }}
