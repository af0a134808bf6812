# The controllers, and what all nodes and clients share. docs/guides/containers.md has the commands.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shardkv
data: # Options of shardkv-server and shardkv-cli. They apply to pods that start after a change.
  SHARDKV_CLUSTER: shop # Never change it.
  SHARDKV_CONTROLLERS: shardkv-c-0.shardkv:7100,shardkv-c-1.shardkv:7100,shardkv-c-2.shardkv:7100
  SHARDKV_ENDPOINTS: shardkv-c-0.shardkv:7100,shardkv-c-1.shardkv:7100,shardkv-c-2.shardkv:7100
  SHARDKV_LISTEN: 0.0.0.0:7100
  SHARDKV_HTTP_LISTEN: 0.0.0.0:7200
  SHARDKV_REDIS_LISTEN: 0.0.0.0:6379
  SHARDKV_REDIS_ROUTING: proxy # Clients need not know that this is a cluster.
  SHARDKV_REDIS_PASSWORD_FILE: /run/secrets/shardkv/password
  SHARDKV_PASSWORD_FILE: /run/secrets/shardkv/password
  SHARDKV_NODE_PASSWORD_FILE: /run/secrets/shardkv/node-password
  SHARDKV_REQUIRE_LOGIN: "true"
---
# Gives each pod a name, such as shardkv-c-0.shardkv.
apiVersion: v1
kind: Service
metadata:
  name: shardkv
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Nodes have to find each other before they are ready.
  selector: { app: shardkv }
  ports:
    - { name: nodes, port: 7100 }
    - { name: http, port: 7200 }
---
# For Redis clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: shardkv-redis
spec:
  selector: { app: shardkv, serves: redis }
  ports:
    - { name: redis, port: 6379 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shardkv-c
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: shardkv, group: c }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv-c
  labels: { app: shardkv }
spec:
  serviceName: shardkv
  replicas: 3 # Never change it here: see "What not to do" in docs/guides/containers.md.
  podManagementPolicy: Parallel # No pod is ready without a majority.
  updateStrategy: # A rolling update would delete a pod while another is down: run roll-out.sh.
    type: OnDelete
    rollingUpdate: null
  selector:
    matchLabels: { app: shardkv, group: c }
  template:
    metadata:
      labels: { app: shardkv, group: c }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: shardkv, group: c }
      containers:
        - name: node
          image: shardkv:0.4
          args:
            - run
            - --create
            - --data=/data/node
            - --group=0
            - --members=$(SHARDKV_CONTROLLERS)
            - --self=$(POD_NAME).shardkv:7100
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          envFrom:
            - configMapRef: { name: shardkv }
          ports:
            - { name: nodes, containerPort: 7100 }
            - { name: http, containerPort: 7200 }
          startupProbe: # Reading the data may take minutes.
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: passwords, mountPath: /run/secrets/shardkv, readOnly: true }
      volumes:
        - name: passwords
          secret: { secretName: shardkv, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 2Gi }
