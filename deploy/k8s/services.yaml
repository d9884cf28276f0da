# The service for clients. It selects any member that is ready. Followers forward writes to the leader.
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
# Gives each member its own DNS name, such as varve-1.varve-members. The names also exist while the members are not
# ready, because the members have to connect to each other first.
apiVersion: v1
kind: Service
metadata:
  name: varve-members
  labels: { app.kubernetes.io/name: varve }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: varve }
  ports:
    - { name: client, port: 9000, targetPort: client }
    - { name: cluster, port: 19000, targetPort: cluster }
    - { name: peer, port: 9100, targetPort: peer }
    - { name: http, port: 9080, targetPort: http }
