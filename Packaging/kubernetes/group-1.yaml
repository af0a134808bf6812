# Group 1, which stores keys. To add group 2:
#   sed 's/g1/g2/g; s/"1"/"2"/' group-1.yaml > group-2.yaml && kubectl apply -f group-2.yaml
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
spec:
  serviceName: shardkv
  replicas: 3 # Never change it here: see "What not to do" in docs/guides/containers.md.
  podManagementPolicy: Parallel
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
          image: shardkv:0.3
          args:
            - run
            - --create
            - --data=/data/node
            - --group=$(GROUP)
            - --members=shardkv-g1-0.shardkv:7100+6379,shardkv-g1-1.shardkv:7100+6379,shardkv-g1-2.shardkv:7100+6379
            - --self=$(POD_NAME).shardkv:7100
          env:
            - { name: GROUP, value: "1" }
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
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi } # Each node holds all data of its group in memory.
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
---
# Gives the group its share of the keys. It may run again: then it changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: shardkv-g1-join
spec:
  ttlSecondsAfterFinished: 300
  backoffLimit: 20
  template:
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: join
          image: shardkv:0.3
          command: [shardkv-cli, join]
          args:
            - $(GROUP)=shardkv-g1-0.shardkv:7100,shardkv-g1-1.shardkv:7100,shardkv-g1-2.shardkv:7100
            - --wait
            - --timeout=1m
          env:
            - { name: GROUP, value: "1" }
          envFrom:
            - configMapRef: { name: shardkv }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: passwords, mountPath: /run/secrets/shardkv, readOnly: true }
      volumes:
        - name: passwords
          secret: { secretName: shardkv, defaultMode: 0440 }
