# A daily backup of the cluster of quorate.yaml: kubectl apply -f backup.yaml
# Nothing deletes old backups, or copies them out of Kubernetes: docs/operate/backup-and-restore.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: quorate-backups }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 50Gi } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: quorate-backup }
spec:
  schedule: '0 0 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that hangs, or cannot get its volume, must not prevent the next one.
      activeDeadlineSeconds: 82800
      template:
        # With "app: quorate", the pod would get the requests of clients.
        metadata: { labels: { app: quorate-backup } }
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: quorate
              # The name of the pod contains the scheduled time, so no backup replaces an earlier one.
              args: [backup, /backups/$(POD).qbk, --connect, 'ws://quorate:7401']
              env:
                - name: POD
                  valueFrom: { fieldRef: { fieldPath: metadata.name } }
                - { name: QUORATE_USER, value: root }
                - { name: QUORATE_PASSWORD_FILE, value: /etc/quorate-secrets/admin-password }
              resources: { requests: { cpu: 250m, memory: 256Mi }, limits: { memory: 1Gi } }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: secrets, mountPath: /etc/quorate-secrets, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: quorate-backups }
            - name: secrets
              secret:
                secretName: quorate
                items: [{ key: admin-password, path: admin-password }]
