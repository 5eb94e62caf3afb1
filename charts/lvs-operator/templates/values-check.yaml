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
{{- fail (printf "director.connectionTableBits is %d, but must be from 8 to 20, or 0. It is an exponent: 20 gives 1,048,576 buckets. For more, see %s." (int .) (include "lvs-operator.cite" "docs/guides/sizing.md#size-the-connection-table")) -}}
{{- end -}}
{{- end -}}

{{- /* A tag in image.repository is valid beside image.digest, so only the whole reference can be checked. */ -}}
{{- $image := include "lvs-operator.image" . -}}
{{- /* envsubst, Flux and argocd-vault-plugin replace variables after rendering. A digit is valid in a host, port, path and tag. */ -}}
{{- if not (include "lvs-operator.isImageReference" (regexReplaceAll `[$]\w+|[$][{][^}]+[}]|<path:[^>]+>` $image "0")) -}}
{{- fail (printf "the image %q is not a valid reference. Set image.repository to a host and a lowercase path, without https:// and without the tag, such as registry.example.com/lvs-operator. Set the tag in image.tag, such as v1.2." $image) -}}
{{- end -}}
{{- if hasPrefix "REGISTRY/" $image -}}
{{- fail "image.repository still has the manual's placeholder REGISTRY. Set it to the name under which you pushed the image, such as registry.example.com/lvs-operator." -}}
{{- end -}}

{{- if and .Release.IsInstall (include "lvs-operator.lacksPlaceholder" .) -}}
{{- fail (printf "the image %s is a placeholder, and no node lists it. Set image.repository and image.tag, as in %s. If your nodes have imported it, set image.tag=dev." (include "lvs-operator.image" .) (include "lvs-operator.cite" "docs/guides/install.md#install-with-helm")) -}}
{{- end -}}
