{{/* The name of the StatefulSet and of the nodes' service. Kubernetes appends up to 11 characters to it. */}}
{{- define "millrace.name" -}}
{{- ternary .Release.Name (printf "%s-millrace" .Release.Name) (contains "millrace" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The name that leads to all pods. */}}
{{- define "millrace.domain" -}}
{{ include "millrace.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{/* The names of what the pods mount; each is empty if there is none. */}}
{{- define "millrace.secret" -}}
{{- if not .Values.tls.betweenNodes }}{{ .Values.secret.existingSecret | default (printf "%s-nodes" (include "millrace.name" .)) }}{{ end -}}
{{- end -}}

{{- define "millrace.tokens" -}}
{{- if not .Values.tokens.disabled }}{{ .Values.tokens.existingSecret | default (printf "%s-tokens" (include "millrace.name" .)) }}{{ end -}}
{{- end -}}

{{- define "millrace.rules" -}}
{{- if .Values.rules.files }}{{ include "millrace.name" . }}-rules{{ else }}{{ .Values.rules.existingConfigMap }}{{ end -}}
{{- end -}}

{{/* The Secret with the access tokens that the chart makes; empty if it makes none. No pod mounts it. */}}
{{- define "millrace.access" -}}
{{- if not (or .Values.tokens.disabled .Values.tokens.lines .Values.tokens.existingSecret) }}{{ include "millrace.name" . }}-access{{ end -}}
{{- end -}}

{{/* The settings that all nodes share, except for the addresses at which they listen. */}}
{{- define "millrace.settings" -}}
{{- $api := printf "%s-api" (include "millrace.name" .) -}}
{{- $local := printf "%s.%s" $api .Release.Namespace -}}
{{- $settings := dict
  "cluster" (printf "%s:7100" (include "millrace.domain" .))
  "size" (.Values.founders | default .Values.replicas | default 1 | int)
  "data" "/data"
  "http-names" (printf "%s,%s,%s.svc,%s.svc.%s" $api $local $local $local .Values.clusterDomain) -}}
{{- if .Values.tls.betweenNodes -}}
  {{- $_ := set $settings "tls-ca" "/etc/millrace/tls/ca.crt" -}}
{{- else -}}
  {{- $_ := set $settings "secret-file" "/etc/millrace/secret/secret" -}}
{{- end -}}
{{- if .Values.tls.existingSecret -}}
  {{- $_ := merge $settings (dict "tls-cert" "/etc/millrace/tls/tls.crt" "tls-key" "/etc/millrace/tls/tls.key") -}}
{{- end -}}
{{- if include "millrace.tokens" . -}}
  {{- $_ := set $settings "tokens" "/etc/millrace/tokens/tokens" -}}
{{- end -}}
{{- if not (and .Values.tls.existingSecret (include "millrace.tokens" .)) -}}
  {{- $_ := set $settings "insecure" true -}}
{{- end -}}
{{- if include "millrace.rules" . -}}
  {{- $_ := merge $settings (dict "rules" "/etc/millrace/rules" "watch-rules" true) -}}
{{- end -}}
{{- range $name, $value := .Values.settings -}}
  {{- $_ := set $settings $name $value -}}
{{- end -}}
{{- toYaml $settings -}}
{{- end -}}

{{/* Refuses values that contradict each other. */}}
{{- define "millrace.check" -}}
{{- if and .Values.tls.betweenNodes (not .Values.tls.existingSecret) -}}
  {{- fail "tls.betweenNodes needs a certificate: set tls.existingSecret" -}}
{{- else if and .Values.tls.betweenNodes .Values.secret.existingSecret -}}
  {{- fail "tls.betweenNodes replaces the secret: omit secret.existingSecret" -}}
{{- else if and .Values.tokens.lines .Values.tokens.existingSecret -}}
  {{- fail "set either tokens.lines or tokens.existingSecret" -}}
{{- else if and .Values.tokens.disabled (or .Values.tokens.lines .Values.tokens.existingSecret) -}}
  {{- fail "tokens.disabled would ignore your tokens: omit it, or them" -}}
{{- else if and .Values.rules.files .Values.rules.existingConfigMap -}}
  {{- fail "set either rules.files or rules.existingConfigMap" -}}
{{- else if and .Values.serviceMonitor.enabled (or .Values.tokens.lines .Values.tokens.existingSecret) (not .Values.serviceMonitor.tokenSecret) -}}
  {{- fail "the metrics need a token with the scope 'read': set serviceMonitor.tokenSecret" -}}
{{- else if and .Values.replicas (gt (int .Values.founders) (int .Values.replicas)) -}}
  {{- fail "a new cluster forms only when all its founders run: lower founders, or raise replicas" -}}
{{- end -}}
{{- end -}}

{{/* Refuses to drop the pod of a member, which may be part of the majority. A removed node is not ready. */}}
{{- define "millrace.checkShrinking" -}}
{{- range $number := untilStep (int .Values.replicas) 7 1 -}}
  {{- $name := printf "%s-%d" (include "millrace.name" $) $number -}}
  {{- range dig "status" "conditions" list (lookup "v1" "Pod" $.Release.Namespace $name) -}}
    {{- if and $.Values.replicas (eq .type "Ready") (eq .status "True") -}}
      {{- fail (printf "pod %s is still a member: raise replicas, or first run 'millrace member remove %d'" $name (add1 $number)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Helm 4 applies on the server, which cannot remove a field that Kubernetes has added. It would fail halfway. */}}
{{- define "millrace.checkStrategy" -}}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "millrace.name" .) -}}
{{- if and (dig "spec" "updateStrategy" "rollingUpdate" nil $present) (semverCompare ">=4.0.0-0" .Capabilities.HelmVersion.Version) -}}
  {{- $patch := `{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}}}` -}}
  {{- fail (printf "the StatefulSet still has rolling updates. This restarts no pod; run it first: kubectl --namespace %s patch statefulset %s -p '%s'" .Release.Namespace (include "millrace.name" .) $patch) -}}
{{- end -}}
{{- end -}}
