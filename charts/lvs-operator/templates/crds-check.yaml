{{- /*
Helm leaves CustomResourceDefinitions as they are, and directors cannot work with older ones.
So the chart refuses before it replaces a director. Without a cluster, as in helm template,
lookup finds nothing, and nothing is checked.
*/ -}}

{{- /* The first field of the schema .wanted that the schema .got lacks, by its path after .path. */ -}}
{{- define "lvs-operator.lacks" -}}
{{- $lacks := "" -}}
{{- range $name, $field := .wanted.properties -}}
{{- if not $lacks -}}
{{- $lacks = printf "%s.%s" $.path $name -}}
{{- if hasKey (default dict $.got.properties) $name -}}
{{- $lacks = include "lvs-operator.lacks" (dict "wanted" $field "got" (get $.got.properties $name) "path" $lacks) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if hasKey .wanted "items" -}}
{{- $lacks = include "lvs-operator.lacks" (dict "wanted" (get .wanted "items") "got" (default dict (get .got "items")) "path" .path) -}}
{{- end -}}
{{- $lacks -}}
{{- end -}}

{{- $mend := "Helm does not update CustomResourceDefinitions. Run this, then try again: kubectl apply --server-side --force-conflicts -f charts/lvs-operator/crds" -}}
{{- if and (not .Values.skipCRDCheck) (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "virtualservers.lvs-operator.io") -}}
{{- range $path, $_ := .Files.Glob "crds/*.yaml" -}}
{{- $wanted := $.Files.Get $path | fromYaml -}}
{{- $name := $wanted.metadata.name -}}
{{- $got := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name -}}
{{- if not $got -}}
{{- fail (printf "the cluster has no CustomResourceDefinition %s. %s" $name $mend) -}}
{{- end -}}
{{- range $version := $wanted.spec.versions -}}
{{- $schema := dict -}}
{{- range $got.spec.versions -}}
{{- if eq .name $version.name }}{{ $schema = .schema.openAPIV3Schema }}{{ end -}}
{{- end -}}
{{- with include "lvs-operator.lacks" (dict "wanted" $version.schema.openAPIV3Schema "got" $schema "path" "") -}}
{{- fail (printf "the cluster's CustomResourceDefinition %s is older than the chart's: it lacks %s. %s" $name . $mend) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
