{{- /* Refuses values that the schema accepts, but that cannot do what they suggest. */ -}}
{{- if and .Chart.IsRoot (eq (toString .Values.enabled) "false") -}}
{{- fail "enabled=false has an effect only as the condition of an umbrella chart's dependency. To remove the operator, run helm uninstall." -}}
{{- end -}}

{{- range $key, $values := include "lvs-operator.components" . | fromJson -}}
{{- if hasKey (($values.resources).limits | default dict) "cpu" -}}
{{- fail (printf "%s.resources.limits.cpu is not allowed, because a throttled process misses its deadlines. Remove it, and set requests.cpu." $key) -}}
{{- end -}}
{{- end -}}

{{- with .Values.director.connectionTableBits -}}
{{- if or (lt (int .) 8) (gt (int .) 20) -}}
{{- fail (printf "director.connectionTableBits is %d, but must be from 8 to 20, or 0. It is an exponent: 20 gives 1,048,576 buckets. For more, see docs/guides/sizing.md#size-the-connection-table." (int .)) -}}
{{- end -}}
{{- end -}}

{{- /*
No registry has the default image, but nodes can import it. Only the cluster shows whether they have, so helm template,
in which lookup returns nothing, accepts it.
*/ -}}
{{- $image := include "lvs-operator.image" . -}}
{{- if and .Release.IsInstall (eq $image "lvs-operator.local/lvs-operator:dev") (not .Values.image.tag) (ne .Values.image.pullPolicy "Never") -}}
{{- with lookup "v1" "Node" "" "" -}}
{{- $names := list -}}
{{- range .items }}{{ range (.status).images }}{{ $names = concat $names (.names | default list) }}{{ end }}{{ end -}}
{{- if not (has $image $names) -}}
{{- fail (printf "the image %s is a placeholder, and no node lists it. Set image.repository and image.tag (docs/guides/install.md#install-with-helm). If your nodes have imported it, set image.tag=dev." $image) -}}
{{- end -}}
{{- end -}}
{{- end -}}
