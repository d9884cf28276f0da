# Any ready member of any shard, from which a client learns the others.
apiVersion: v1
kind: Service
metadata:
  name: varve
  labels: { app.kubernetes.io/name: varve }
spec:
  selector: { app.kubernetes.io/name: varve }
  ports:
    - { name: client, port: 9000, targetPort: client }
---
# Adds to the policy of each shard: the members of the other shards reach its peer port, too.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: varve-shards
  labels: { app.kubernetes.io/name: varve }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: varve }
  policyTypes: ["Ingress"]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: varve }
      ports:
        - { port: peer }
