# A backup of all keys each night. The last 7 are kept.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shardkv-nightly
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 50Gi }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: shardkv-nightly
spec:
  schedule: 0 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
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
            - name: backup
              image: shardkv:0.5
              command: [shardkv-cli, backup]
              args:
                - /data/$(POD_NAME)
                - --keep=7
              env:
                - name: POD_NAME
                  valueFrom: { fieldRef: { fieldPath: metadata.name } }
              envFrom:
                - configMapRef: { name: shardkv-settings }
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
