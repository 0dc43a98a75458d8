apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "belfry.metadata" . | nindent 2 }}
data:
  belfry.toml: {{ .Values.config | quote }}
