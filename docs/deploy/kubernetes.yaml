# Three nodes. The secret 'millrace' has the keys 'secret' ('millrace secret new') and 'tokens' ('millrace token new').
apiVersion: v1
kind: Service
metadata:
  name: millrace
  labels: {app: millrace}
spec:
  # Without an address of its own, the service gives each pod a name: millrace-0.millrace, and so on.
  clusterIP: None
  # The nodes need each other to become ready.
  publishNotReadyAddresses: true
  selector: {app: millrace}
  ports:
    - {name: nodes, port: 7100}
    - {name: grpc, port: 9080, appProtocol: kubernetes.io/h2c}
---
# For applications: only nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: millrace-api
  labels: {app: millrace}
spec:
  selector: {app: millrace}
  ports:
    - {name: http, port: 8080}
    - {name: redis, port: 6380}
    - {name: clients, port: 7200}
    - {name: grpc, port: 9080, appProtocol: kubernetes.io/h2c}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: millrace
spec:
  # A majority must stay.
  maxUnavailable: 1
  selector:
    matchLabels: {app: millrace}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace
  labels: {app: millrace}
spec:
  serviceName: millrace
  replicas: 3
  # A new cluster forms only when all its nodes are there.
  podManagementPolicy: Parallel
  # A rolling update would stop a healthy pod while another one is down, so replace-pods.sh replaces the pods.
  # The null removes what Kubernetes has added to a StatefulSet with rolling updates.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  # Callers return to a node before the next one stops.
  minReadySeconds: 5
  selector:
    matchLabels: {app: millrace}
  template:
    metadata:
      labels: {app: millrace}
    spec:
      terminationGracePeriodSeconds: 20
      automountServiceAccountToken: false
      # Otherwise Kubernetes adds variables such as MILLRACE_API_PORT, which are no settings of Millrace.
      enableServiceLinks: false
      securityContext: {runAsUser: 10001, runAsNonRoot: true, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: millrace}
      containers:
        - name: millrace
          # Build it from the Dockerfile, and put the name that it has in your registry here.
          image: millrace:0.7.0
          imagePullPolicy: IfNotPresent
          command:
            - /bin/sh
            - -c
            - |
              # [::] includes IPv4, but some machines have no IPv6.
              case $POD_ADDRESSES in *:*) any='[::]' ;; *) any=0.0.0.0 ;; esac
              # Pod millrace-0 is node 1. Its own name may still be unknown, or lead to its predecessor.
              exec millrace serve --node $(( ${HOSTNAME##*-} + 1 )) --address "$HOSTNAME.millrace:7100" \
                --listen "$any:7100" --http "$any:8080" --resp "$any:6380" --clients "$any:7200" --grpc "$any:9080" \
                --resp-announce "$HOSTNAME.millrace.$NAMESPACE.svc:6380"
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_ADDRESSES, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
            # After SIGTERM it goes on answering until the services and the gateways have noticed.
            - {name: MILLRACE_STOP_DELAY, value: 5s}
            # The first three nodes form the cluster, and the others join it. All are behind this name.
            - {name: MILLRACE_CLUSTER, value: "millrace:7100"}
            - {name: MILLRACE_SIZE, value: "3"}
            - {name: MILLRACE_DATA, value: /data}
            - {name: MILLRACE_SECRET_FILE, value: /etc/millrace/secret}
            - {name: MILLRACE_TOKENS, value: /etc/millrace/tokens}
            # Applications talk to the nodes in the clear. Add certificates if the cluster's network is not yours alone.
            - {name: MILLRACE_INSECURE, value: "true"}
          ports:
            - {name: nodes, containerPort: 7100}
            - {name: http, containerPort: 8080}
            - {name: redis, containerPort: 6380}
            - {name: clients, containerPort: 7200}
            - {name: grpc, containerPort: 9080}
          # A large log takes a while to read.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 1
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 6
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            # A node plans for its limit. If it requested less, it would be the first pod that a full machine evicts.
            requests: {cpu: 500m, memory: 2Gi}
            # By default, half of this is for keys: room for seven million. MILLRACE_KEY_MEMORY changes that.
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/millrace, readOnly: true}
      volumes:
        - name: settings
          secret: {secretName: millrace}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
