{{- /*
Helm deletes this hook right after creating it. It stays only where a tool has applied all hooks as
ordinary objects. The uninstall Job and the test pod then find it in their environment and do nothing.
Helm and kustomize put ConfigMaps before Pods and Jobs.
*/ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "lvs-operator.hooksIgnored" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
data:
  HOOKS_IGNORED: "true"
