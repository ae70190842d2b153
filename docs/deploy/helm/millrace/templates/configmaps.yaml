apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "millrace.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
data:
  millrace.yaml: |
    {{- include "millrace.settings" . | nindent 4 }}
{{- if .Values.rules.files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "millrace.name" . }}-rules
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
data:
  {{- range $name, $content := .Values.rules.files }}
  {{ $name | quote }}: {{ ternary $content (toYaml $content) (kindIs "string" $content) | quote }}
  {{- end }}
{{- end }}
