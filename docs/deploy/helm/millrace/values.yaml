image:
  # Build it from docs/deploy/Dockerfile, and put the name that it has in your registry here.
  repository: millrace
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes: 1, 3 or 5 are usual. Pod 0 is node 1.
replicas: 3
# How many nodes form a new cluster; 0 means all. Further nodes wait for 'millrace member add'.
founders: 0

# What the nodes share to prove that they belong to the cluster.
secret:
  # A Secret with the key 'secret', from 'millrace secret new'. Without one, the chart makes a secret and keeps it
  # across upgrades. Tools that only render the chart, such as Argo CD, would get a new one each time: name one there.
  existingSecret: ""

# The callers' access tokens. If you give none, the chart makes three and keeps them across upgrades, like the secret.
# They are in the Secret NAME-access, under their scopes: 'admin', 'decide' and 'read'. With Argo CD, give your own.
tokens:
  # Lines from 'millrace token new'. They hold only hashes.
  lines: []
  # Or a Secret with these lines under the key 'tokens'.
  existingSecret: ""
  # Lets whoever reaches the nodes do everything. Only for gateways that cannot send a token, behind a NetworkPolicy.
  disabled: false

tls:
  # A Secret with 'tls.crt' and 'tls.key', as cert-manager writes it. All ports for applications then speak TLS.
  # The certificate must name NAME-api.NAMESPACE.svc and *.NAME.NAMESPACE.svc.CLUSTER-DOMAIN.
  existingSecret: ""
  # The nodes also use the certificate among themselves, instead of the secret. Then the Secret needs 'ca.crt', and the
  # certificate must be for servers and for clients.
  betweenNodes: false

# Rules files by name, as text or as YAML. The nodes apply them, and later changes without a restart.
rules:
  files: {}
  # Or a ConfigMap with such files.
  existingConfigMap: ""

# Further settings of 'millrace serve', such as key-memory or trusted-proxies. They win over the chart's own.
settings:
  # After SIGTERM a node goes on answering until the services and the gateways have noticed.
  stop-delay: 5s
# At least ten seconds more than stop-delay.
terminationGracePeriodSeconds: 20

persistence:
  # Without it, the rules and all usage are lost when a majority of the pods are replaced at once.
  enabled: true
  # To raise it later, follow "Larger volumes" in docs/deploy/README.md.
  size: 2Gi
  # The default is the cluster's default class.
  storageClass: ""

# The service for applications, NAME-api.
service:
  type: ClusterIP
  annotations: {}
clusterDomain: cluster.local

probes:
  # A large log takes a while to read.
  startup: {enabled: true, periodSeconds: 2, failureThreshold: 150}
  readiness: {enabled: true, periodSeconds: 1, failureThreshold: 2}
  liveness: {enabled: true, periodSeconds: 5, failureThreshold: 6}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # If you give your own tokens: a Secret with a token of the scope 'read' under the key 'token'.
  tokenSecret: ""
  # If they have a certificate: the key of its authority in their Secret, or "" if Prometheus knows the authority.
  authorityKey: ca.crt

resources:
  # A node plans for its limit. If it requested less, it would be the first pod that a full machine evicts.
  requests: {cpu: 500m, memory: 2Gi}
  # By default, half of this is for keys: room for seven million.
  limits: {memory: 2Gi}

podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsUser: 10001
  runAsNonRoot: true
  fsGroup: 10001
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
# By default, the pods prefer different machines.
affinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
