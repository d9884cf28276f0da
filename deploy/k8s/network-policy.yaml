# Allows connections to the client ports and the HTTP port from everywhere, and to the peer port only from the members.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: varve
  labels: { app.kubernetes.io/name: varve }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: varve }
  policyTypes: ["Ingress"]
  ingress:
    - ports:
        - { port: client }
        - { port: cluster }
        - { port: http }
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: varve }
      ports:
        - { port: peer }
