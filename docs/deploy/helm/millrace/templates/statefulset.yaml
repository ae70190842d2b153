{{- include "millrace.check" . -}}
{{- include "millrace.checkShrinking" . -}}
{{- include "millrace.checkStrategy" . -}}
{{- $secrets := dict "secret" (include "millrace.secret" .) "tokens" (include "millrace.tokens" .) "tls" .Values.tls.existingSecret -}}
{{- $maps := dict "settings" (include "millrace.name" .) "rules" (include "millrace.rules" .) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "millrace.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "millrace.name" . }}
  replicas: {{ .Values.replicas }}
  # A new cluster forms only when all its nodes are there.
  podManagementPolicy: Parallel
  # A rolling update would stop a healthy pod while another one is down, so replace-pods.sh replaces the pods.
  # The null removes what Kubernetes has added to a StatefulSet with rolling updates.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  # Callers return to a node before the next one stops.
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "millrace.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "millrace.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # New settings need a restart, except for the size, which only a new cluster reads. Rules, tokens and
        # certificates are read again while a node runs.
        checksum/settings: {{ omit (include "millrace.settings" . | fromYaml) "size" | toYaml | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      automountServiceAccountToken: false
      # Otherwise Kubernetes adds variables such as MILLRACE_API_PORT, which are no settings of Millrace.
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "millrace.selector" . | nindent 20 }}
        {{- end }}
      {{- range $name, $value := pick .Values "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" }}
      {{- if $value }}
      {{- dict $name $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: millrace
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - /bin/sh
            - -c
            - |
              # [::] includes IPv4, but some machines have no IPv6.
              case $POD_ADDRESSES in *:*) any='[::]' ;; *) any=0.0.0.0 ;; esac
              # Pod 0 is node 1.
              exec millrace serve --config /etc/millrace/settings/millrace.yaml --node $(( ${POD##*-} + 1 )) \
                {{- range $name, $port := dict "listen" 7100 "http" 8080 "resp" 6380 "clients" 7200 "grpc" 9080 }}
                {{- if not (hasKey ($.Values.settings | default dict) $name) }}
                --{{ $name }} "$any:{{ $port }}" \
                {{- end }}
                {{- end }}
                --address "$POD.{{ include "millrace.domain" . }}:7100"
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_ADDRESSES, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
          ports:
            - {name: nodes, containerPort: 7100}
            - {name: http, containerPort: 8080}
            - {name: redis, containerPort: 6380}
            - {name: clients, containerPort: 7200}
            - {name: grpc, containerPort: 9080}
          {{- range $kind, $probe := .Values.probes }}
          {{- if $probe.enabled }}
          {{ $kind }}Probe:
            httpGet:
              path: {{ ternary "/readyz" "/healthz" (eq $kind "readiness") }}
              port: http
              scheme: {{ ternary "HTTP" "HTTPS" (empty $.Values.tls.existingSecret) }}
            {{- range $name, $value := omit $probe "enabled" }}
            {{ $name }}: {{ $value }}
            {{- end }}
          {{- end }}
          {{- end }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- range $volume, $source := merge dict $secrets $maps }}
            {{- if $source }}
            - {name: {{ $volume }}, mountPath: /etc/millrace/{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
      volumes:
        {{- range $volume, $source := $secrets }}
        {{- if $source }}
        # Only the owner and the pod's group can read the files (0440).
        - {name: {{ $volume }}, secret: {secretName: {{ quote $source }}, defaultMode: 288}}
        {{- end }}
        {{- end }}
        {{- range $volume, $source := $maps }}
        {{- if $source }}
        - {name: {{ $volume }}, configMap: {name: {{ quote $source }}}}
        {{- end }}
        {{- end }}
  {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
  {{- else }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.persistence.size }}}
  {{- end }}
