# The three members: varve-1, varve-2 and varve-3. Requires Kubernetes 1.28 or later.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: varve
  labels: { app.kubernetes.io/name: varve }
spec:
  # To change this number, follow docs/deploy/kubernetes.md. The cluster has to admit or remove each member.
  replicas: 3
  serviceName: varve-members
  # A member becomes ready only after it has connected to other members, so all pods have to start at the same time.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and would stop a healthy pod while another one is down. So rollout.sh
  # replaces the pods. The null removes a default from an existing StatefulSet.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  # Node ids begin at 1.
  ordinals: { start: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: varve }
  template:
    metadata:
      labels: { app.kubernetes.io/name: varve }
    spec:
      # Service links would add variables such as VARVE_SERVICE_HOST, whose names look like those of the server's
      # settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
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
            matchLabels: { app.kubernetes.io/name: varve }
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: varve }
      containers:
        - name: varve
          image: varve
          command: ["varve", "serve", "-f", "/etc/varve/config.yaml"]
          envFrom:
            - secretRef: { name: varve-archive, optional: true }
            # It exists only while a member is added, and has the join token.
            - secretRef: { name: varve-join, optional: true }
          env:
            - name: VARVE_NODE_ID
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: VARVE_SERVER_ADVERTISE
              value: "$(POD_NAME).varve-members:9000"
          ports:
            - { name: client, containerPort: 9000 }
            - { name: cluster, containerPort: 19000 }
            - { name: peer, containerPort: 9100 }
            - { name: http, containerPort: 9080 }
          # Opening a large data directory can take long.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 5
            failureThreshold: 360
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            failureThreshold: 6
            timeoutSeconds: 5
          # Equal volumes fill together. With "serving", the Service then keeps its endpoints for reads and deletes.
          readinessProbe:
            httpGet: { path: "/readyz?serving", port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: ["ALL"] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/varve }
            - { name: config, mountPath: /etc/varve, readOnly: true }
            - { name: auth, mountPath: /run/secrets/varve-auth, readOnly: true }
            - { name: tls, mountPath: /run/secrets/varve-tls, readOnly: true }
            - { name: storage, mountPath: /run/secrets/varve-storage, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          configMap: { name: varve-config }
        - name: auth
          secret: { secretName: varve-auth, defaultMode: 0440 }
        - name: tls
          secret: { secretName: varve-tls, defaultMode: 0440 }
        # It has the key that encrypts the data, if config.yaml names one.
        - name: storage
          secret: { secretName: varve-storage, defaultMode: 0440, optional: true }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests: { storage: 50Gi }
