apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: varve
spec:
  template:
    spec:
      containers:
        - name: varve
          # A variable can use only those before it.
          env:
            - name: POD_NAME
            - name: SHARD
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['varve/shard']" }
            - name: VARVE_SERVER_ADVERTISE
              value: $(POD_NAME).varve-members-$(SHARD):9000
            - name: VARVE_REPLICATION_ADVERTISE
              value: $(POD_NAME).varve-members-$(SHARD):9100
            - name: VARVE_PEERS
              value: varve-$(SHARD)-1.varve-members-$(SHARD):9100,varve-$(SHARD)-2.varve-members-$(SHARD):9100,varve-$(SHARD)-3.varve-members-$(SHARD):9100
            - name: VARVE_SHARDS_ETCD_ENDPOINTS
              value: https://varve-etcd-1.varve-etcd:2379,https://varve-etcd-2.varve-etcd:2379,https://varve-etcd-3.varve-etcd:2379
            - { name: VARVE_SHARDS_ETCD_CA, value: /run/secrets/varve-etcd-client/ca.crt }
            - { name: VARVE_SHARDS_ETCD_CERT, value: /run/secrets/varve-etcd-client/tls.crt }
            - { name: VARVE_SHARDS_ETCD_KEY, value: /run/secrets/varve-etcd-client/tls.key }
            # Shards are restored together, by `varve restore`.
            - { name: VARVE_ARCHIVE_RESTORE_IF_MISSING, value: "" }
          volumeMounts:
            - { name: etcd, mountPath: /run/secrets/varve-etcd-client, readOnly: true }
      volumes:
        - name: etcd
          secret: { secretName: varve-etcd-client, defaultMode: 0440 }
