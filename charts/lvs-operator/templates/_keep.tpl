{{/* Helpers that keep VIPs through a change that is not an uninstallation. */}}

{{/* Non-empty if the release has the uninstall hook. Null selects the default. */}}
{{- define "lvs-operator.hasUninstallHook" -}}
{{- if ne (toString .Values.uninstall.hook) "false" }}yes{{ end -}}
{{- end }}

{{/*
Annotations that keep directors and agents when Argo CD deletes the Application's objects. Without the uninstall hook,
which Argo CD before 3.3 never runs, nothing would restore their nodes or protect the API server's VIP.
*/}}
{{- define "lvs-operator.keepOnDelete" -}}
{{- $hasHook := include "lvs-operator.hasUninstallHook" . -}}
{{- if or (.Values.controlPlane).address (not $hasHook) }}
  annotations:
    argocd.argoproj.io/sync-options: Delete=false
    {{- if not $hasHook }}
    lvs-operator.io/uninstall-hook: "false"
    {{- end }}
{{- end }}
{{- end }}

{{/* The same for the custom resources, which a change of values can remove. Argo CD cannot see whether they are in use. */}}
{{- define "lvs-operator.keepOnPrune" -}}
{{- $options := list "Prune=false" -}}
{{- if include "lvs-operator.keepOnDelete" . }}{{ $options = append $options "Delete=false" }}{{ end -}}
{{- if (.Values.crds).enabled }}{{ $options = append $options "SkipDryRunOnMissingResource=true" }}{{ end }}
  annotations:
    argocd.argoproj.io/sync-options: {{ join "," $options }}
{{- end }}

{{/*
The release's DirectorPool as JSON, if it is in use and all values that would create it are unset, as after a forgotten
--values. An empty value is not unset. The result is cached, because it takes a list of all VirtualServers.
*/}}
{{- define "lvs-operator.keptPool" -}}
{{- if not (hasKey . "keptPool") -}}
{{- $_ := set . "keptPool" dict -}}
{{- $unset := true -}}
{{- range list .Values.range .Values.pool.allow (.Values.controlPlane).address -}}
{{- if not (kindIs "invalid" .) }}{{ $unset = false }}{{ end -}}
{{- end -}}
{{- if and .Release.IsUpgrade $unset -}}
{{- with include "lvs-operator.livePool" . | fromJson -}}
{{- if include "lvs-operator.poolIsUsed" .metadata.name }}{{ $_ := set $ "keptPool" . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson .keptPool -}}
{{- end }}

{{/* With a kept pool, the running manager's flags, as YAML, whose defaults would release addresses or the standby. */}}
{{- define "lvs-operator.keptManagerFlags" -}}
{{- if include "lvs-operator.keptPool" . | fromJson -}}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace (include "lvs-operator.manager" .) -}}
{{- $flags := list -}}
{{- $previous := "" -}}
{{- range (first .spec.template.spec.containers).args -}}
{{- /* The chart of 0.9.0 passes Auto as an argument of its own. */ -}}
{{- $flag := eq $previous "--internal-clients" | ternary (printf "%s=%s" $previous .) . -}}
{{- $previous = . -}}
{{- if regexMatch "^--((read-annotations|internal-clients|services-forwarding-method|extra-classes)=|services-without-class|excluded-standby)" $flag -}}
{{- /* The last occurrence of a flag applies. */ -}}
{{- $flags = append (without $flags $flag) $flag -}}
{{- end -}}
{{- end -}}
{{- /* The chart of 0.9.0 expresses these two choices by passing no flag. */ -}}
{{- range $name, $value := dict "--excluded-standby" "false" "--internal-clients" "Directors" -}}
{{- if not (join " " $flags | contains $name) }}{{ $flags = append $flags (print $name "=" $value) }}{{ end -}}
{{- end -}}
{{- toYaml $flags -}}
{{- end -}}
{{- end -}}
{{- end }}
