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
{{- $lines := .Values.tokens.lines | default list }}
{{- with include "millrace.access" . }}
{{- $present := lookup "v1" "Secret" $.Release.Namespace . }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" $ | nindent 4 }}
data:
  {{- range $scope := list "admin" "decide" "read" }}
  {{- $token := dig "data" $scope (printf "millrace-token-%s" (randBytes 32 | sha256sum) | b64enc) $present }}
  {{- $lines = append $lines (printf "%s sha256:%s %s" $scope (b64dec $token | sha256sum) $scope) }}
  {{ $scope }}: {{ quote $token }}
  {{- end }}
{{- end }}
{{- if $lines }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "millrace.name" . }}-tokens
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
data:
  tokens: {{ printf "%s\n" (join "\n" $lines) | b64enc | quote }}
{{- end }}
