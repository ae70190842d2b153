{{- if not (or .Values.secret.existingSecret .Values.tls.betweenNodes) }}
{{- $present := lookup "v1" "Secret" .Release.Namespace (include "millrace.secret" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "millrace.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
data:
  secret: {{ dig "data" "secret" (printf "millrace-secret-1-%s\n" (randBytes 32) | b64enc) $present | quote }}
{{- end }}
{{- if .Values.tokens.lines }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "millrace.name" . }}-tokens
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
data:
  tokens: {{ printf "%s\n" (join "\n" .Values.tokens.lines) | b64enc | quote }}
{{- end }}
