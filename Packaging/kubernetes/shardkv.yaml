# A cluster in which each pod is a machine. docs/guides/containers.md has the commands.
# No name or label in this folder may be one of a cluster with the StatefulSet shardkv-c, which can
# run in the same namespace.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shardkv-settings
data: # Options of shardkv-server and shardkv-cli. They apply to pods that start after a change.
  SHARDKV_JOIN: shardkv-0.shardkv-pods,shardkv-1.shardkv-pods,shardkv-2.shardkv-pods
  SHARDKV_MAPPING: databases
  SHARDKV_ENDPOINTS: shardkv-0.shardkv-pods:7100,shardkv-1.shardkv-pods:7100,shardkv-2.shardkv-pods:7100
  SHARDKV_HTTP_HOSTS: shardkv-clients
  SHARDKV_NODE_PASSWORD_FILE: /run/secrets/shardkv/node-password
  SHARDKV_REDIS_PASSWORD_FILE: /run/secrets/shardkv/password
  SHARDKV_PASSWORD_FILE: /run/secrets/shardkv/password
---
# Gives each pod a name that outlasts its IP address, such as shardkv-0.shardkv-pods.
apiVersion: v1
kind: Service
metadata:
  name: shardkv-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Pods have to find each other before they are ready.
  selector: { app.kubernetes.io/name: shardkv }
  ports:
    - { name: nodes, port: 7100 }
---
# For clients: any pod that is ready.
apiVersion: v1
kind: Service
metadata:
  name: shardkv-clients
spec:
  selector: { app.kubernetes.io/name: shardkv }
  ports:
    - { name: redis, port: 6379 }
    - { name: http, port: 7200 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shardkv
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: shardkv }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shardkv
spec:
  # Set the number of pods, at least 3, with 'kubectl scale'. With a number here, each 'kubectl apply'
  # would go back to it, and could stop pods that have the only copies of some data.
  serviceName: shardkv-pods
  podManagementPolicy: Parallel # No pod is ready without a majority.
  updateStrategy: # A rolling update would delete a pod while another is down: run roll-out.sh.
    type: OnDelete
  persistentVolumeClaimRetentionPolicy: # With Delete, scaling to 0 would destroy all data.
    whenScaled: Retain
    whenDeleted: Retain
  selector:
    matchLabels: { app.kubernetes.io/name: shardkv }
  template:
    metadata:
      labels: { app.kubernetes.io/name: shardkv }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity: # The controllers take each pod for a machine that fails by itself.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: shardkv }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: shardkv }
      containers:
        - name: machine
          image: shardkv:0.5
          args:
            - start
            - --data=/data/machine
            - --advertise=$(POD_NAME).shardkv-pods:7100
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Since 1.35 a pod gets this label from its node. Without it, the pod has no zone.
            - name: SHARDKV_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
          envFrom:
            - configMapRef: { name: shardkv-settings }
          ports:
            - { name: nodes, containerPort: 7100 }
            - { name: http, containerPort: 7200 }
            - { name: redis, containerPort: 6379 }
          livenessProbe: # The supervisor. Port 7200 opens only when a data replica has caught up.
            tcpSocket: { port: nodes }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: { cpu: 500m, memory: 1280Mi }
            limits: { memory: 1280Mi } # Leaves 992 MiB to the replica, which holds all data of its group.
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
