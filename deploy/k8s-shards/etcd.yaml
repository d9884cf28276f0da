# Three members of etcd. They admit only clients with a certificate of their own CA.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: varve-etcd
  labels: { app.kubernetes.io/name: varve-etcd }
spec:
  replicas: 3
  serviceName: varve-etcd
  podManagementPolicy: Parallel
  # ../k8s/rollout.sh replaces the pods.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  ordinals: { start: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: varve-etcd }
  template:
    metadata:
      labels: { app.kubernetes.io/name: varve-etcd }
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: varve-etcd }
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: varve-etcd }
      containers:
        - name: etcd
          image: etcd
          command:
            - etcd
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls=https://$(POD_NAME).varve-etcd:2379
            - --initial-advertise-peer-urls=https://$(POD_NAME).varve-etcd:2380
            - --initial-cluster=varve-etcd-1=https://varve-etcd-1.varve-etcd:2380,varve-etcd-2=https://varve-etcd-2.varve-etcd:2380,varve-etcd-3=https://varve-etcd-3.varve-etcd:2380
            - --auto-compaction-retention=1h
            - --client-cert-auth
            - --trusted-ca-file=/run/secrets/varve-etcd/ca.crt
            - --cert-file=/run/secrets/varve-etcd/tls.crt
            - --key-file=/run/secrets/varve-etcd/tls.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/run/secrets/varve-etcd/ca.crt
            - --peer-cert-file=/run/secrets/varve-etcd/tls.crt
            - --peer-key-file=/run/secrets/varve-etcd/tls.key
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: http, containerPort: 2381 }
          startupProbe:
            httpGet: { path: /livez, port: http }
            failureThreshold: 60
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /livez, port: http }
            failureThreshold: 6
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: ["ALL"] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            - { name: tls, mountPath: /run/secrets/varve-etcd, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: varve-etcd, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests: { storage: 4Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: varve-etcd
  labels: { app.kubernetes.io/name: varve-etcd }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: varve-etcd }
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: varve-etcd
  labels: { app.kubernetes.io/name: varve-etcd }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: varve-etcd }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: varve-etcd
  labels: { app.kubernetes.io/name: varve-etcd }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: varve-etcd }
  policyTypes: ["Ingress"]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: varve }
      ports:
        - { port: client }
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: varve-etcd }
      ports:
        - { port: peer }
    - ports:
        - { port: http }
