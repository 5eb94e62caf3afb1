{{- /*
Helm does not upgrade CustomResourceDefinitions, and directors cannot work with outdated ones, so
the chart fails before it replaces a director. Without a cluster, as in helm template, lookup
returns nothing and the check is skipped. With crds.enabled, crds-upgrade.yaml upgrades them instead.
*/ -}}

{{- /* Returns the path, prefixed with .path, of the first field of the schema .want that .got lacks. */ -}}
{{- define "lvs-operator.lacks" -}}
{{- $lacks := "" -}}
{{- range $name, $field := .want.properties -}}
{{- if not $lacks -}}
{{- $lacks = printf "%s.%s" $.path $name -}}
{{- if hasKey (default dict $.got.properties) $name -}}
{{- $lacks = include "lvs-operator.lacks" (dict "want" $field "got" (get $.got.properties $name) "path" $lacks) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if hasKey .want "items" -}}
{{- $lacks = include "lvs-operator.lacks" (dict "want" (get .want "items") "got" (default dict (get .got "items")) "path" .path) -}}
{{- end -}}
{{- $lacks -}}
{{- end -}}

{{- $remedy := "Helm does not update CustomResourceDefinitions. Set crds.enabled=true, or run this and try again: kubectl apply --server-side --force-conflicts -f charts/lvs-operator/crds (for a packaged chart, apply the output of helm show crds)" -}}
{{- if and (not .Values.skipCRDCheck) (not (.Values.crds).enabled) (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "virtualservers.lvs-operator.io") -}}
{{- range $path, $_ := .Files.Glob "crds/*.yaml" -}}
{{- $want := $.Files.Get $path | fromYaml -}}
{{- $name := $want.metadata.name -}}
{{- $got := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name -}}
{{- if not $got -}}
{{- fail (printf "the cluster has no CustomResourceDefinition %s. %s" $name $remedy) -}}
{{- end -}}
{{- range $version := $want.spec.versions -}}
{{- $schema := dict -}}
{{- range $got.spec.versions -}}
{{- if eq .name $version.name }}{{ $schema = .schema.openAPIV3Schema }}{{ end -}}
{{- end -}}
{{- with include "lvs-operator.lacks" (dict "want" $version.schema.openAPIV3Schema "got" $schema "path" "") -}}
{{- fail (printf "the cluster's CustomResourceDefinition %s is older than the chart's: it lacks %s. %s" $name . $remedy) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
