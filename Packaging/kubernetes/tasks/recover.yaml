# Continues the cluster from one pod, and gives up the others for good. Read "Volumes are lost" in
# docs/guides/containers.md first, which replaces SURVIVOR.
apiVersion: v1
kind: Pod
metadata:
  name: shardkv-recovery
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: recover
      image: shardkv:0.5
      args: [recover, --data=/data/machine, --yes]
      envFrom:
        - configMapRef: { name: shardkv-settings }
      resources:
        requests: { cpu: 500m, memory: 1280Mi }
        limits: { memory: 1280Mi } # As much as the StatefulSet's pods have.
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: passwords, mountPath: /run/secrets/shardkv, readOnly: true }
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: data-SURVIVOR }
    - name: passwords
      secret: { secretName: shardkv, defaultMode: 0440 }
