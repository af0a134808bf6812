# A pod with the volume of the backups, for 'kubectl exec'. Delete it afterwards, because the nightly
# backup cannot use the volume on another machine meanwhile.
apiVersion: v1
kind: Pod
metadata:
  name: shardkv-tools
spec:
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: client
      image: shardkv:0.5
      command: [shardkv-cli, watch, --interval=60, status]
      envFrom:
        - configMapRef: { name: shardkv-settings }
      resources:
        requests: { cpu: 500m, memory: 1Gi }
        limits: { memory: 1Gi }
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: backups, mountPath: /data }
        - { name: passwords, mountPath: /run/secrets/shardkv, readOnly: true }
  volumes:
    - name: backups
      persistentVolumeClaim: { claimName: shardkv-nightly }
    - name: passwords
      secret: { secretName: shardkv, defaultMode: 0440 }
