# Group 1, which stores keys once it has joined. docs/guides/containers.md has the commands.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shardkv-g1
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: shardkv, group: g1 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv-g1
  labels: { app: shardkv }
spec:
  serviceName: shardkv
  replicas: 3 # Never change it here: see "What not to do" in docs/guides/containers.md.
  podManagementPolicy: Parallel # No pod is ready without a majority.
  updateStrategy: # A rolling update would delete a pod while another is down: run roll-out.sh.
    type: OnDelete
    rollingUpdate: null
  selector:
    matchLabels: { app: shardkv, group: g1 }
  template:
    metadata:
      labels: { app: shardkv, group: g1, serves: redis }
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
                  matchLabels: { app: shardkv, group: g1 }
      containers:
        - name: node
          image: shardkv:0.4
          args:
            - run
            - --create
            - --data=/data/node
            - --group=$(GROUP)
            - --members=shardkv-g1-0.shardkv:7100+6379,shardkv-g1-1.shardkv:7100+6379,shardkv-g1-2.shardkv:7100+6379
            - --self=$(POD_NAME).shardkv:7100
          env:
            - { name: GROUP, value: "1" }
            - { name: SHARDKV_MEMORY_MAX, value: 1GiB } # Each node holds all data of its group.
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          envFrom:
            - configMapRef: { name: shardkv }
          ports:
            - { name: nodes, containerPort: 7100 }
            - { name: http, containerPort: 7200 }
            - { name: redis, containerPort: 6379 }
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
            requests: { cpu: 500m, memory: 1280Mi }
            limits: { memory: 1280Mi } # Above SHARDKV_MEMORY_MAX: see docs/guides/sizing.md.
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
          requests: { storage: 10Gi } # At least 3 times the size of the data.
