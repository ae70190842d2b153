# For the nodes, and for callers that check the nodes' health themselves, such as Envoy.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "millrace.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  # The nodes need each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "millrace.selector" . | nindent 4 }}
  ports:
    - {name: nodes, port: 7100}
    - {name: http, port: 8080}
    - {name: redis, port: 6380}
    - {name: clients, port: 7200}
    - {name: grpc, port: 9080}
---
# For applications: only nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "millrace.name" . }}-api
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "millrace.labels" . | nindent 4 }}
    app.kubernetes.io/component: api
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "millrace.selector" . | nindent 4 }}
  ports:
    {{- $tls := not (empty .Values.tls.existingSecret) }}
    - {name: http, port: 8080, appProtocol: {{ ternary "https" "http" $tls }}}
    - {name: redis, port: 6380}
    - {name: clients, port: 7200}
    - {name: grpc, port: 9080, appProtocol: {{ ternary "https" "kubernetes.io/h2c" $tls }}}
