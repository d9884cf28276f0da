# Joins and balances the shards. A command whose work is done changes nothing. The job is deleted five minutes after its
# end, so the next `kubectl apply` runs it again.
apiVersion: batch/v1
kind: Job
metadata:
  name: varve-init
  labels: { app.kubernetes.io/name: varve-init }
spec:
  backoffLimit: 20
  ttlSecondsAfterFinished: 300
  template:
    metadata:
      labels: { app.kubernetes.io/name: varve-init }
    spec:
      restartPolicy: OnFailure
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: init
          image: varve
          env:
            - { name: SHARDS, value: a b c }
            - { name: VARVE_PASSWORD_FILE, value: /run/secrets/varve-auth/password }
          command:
            - sh
            - -ec
            - |
              set -- $SHARDS
              first="--host varve-$1 --user default --ca /run/secrets/varve-tls/ca.crt --wait 120"
              varve shards init --name "$1" $first
              shift
              for shard; do varve shards add "varve-$shard:9000" --name "$shard" $first; done
              varve shards rebalance $first
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: ["ALL"] }
          volumeMounts:
            - { name: auth, mountPath: /run/secrets/varve-auth, readOnly: true }
            - { name: tls, mountPath: /run/secrets/varve-tls, readOnly: true }
      volumes:
        - name: auth
          secret: { secretName: varve-auth, defaultMode: 0440 }
        - name: tls
          secret:
            secretName: varve-tls
            defaultMode: 0440
            items: [{ key: ca.crt, path: ca.crt }]
