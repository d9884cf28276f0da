# Configuration of all three members. The pod's environment adds node.id and server.advertise (statefulset.yaml).
server:
  host: "0.0.0.0"
  port: 9000
  cluster_port: 19000
replication:
  port: 9100
# The list is the same for all members: each member ignores its own address. Members that are added later need no entry.
peers:
  - { host: "varve-1.varve-members", port: 9100 }
  - { host: "varve-2.varve-members", port: 9100 }
  - { host: "varve-3.varve-members", port: 9100 }
cluster:
  writes: forward
storage:
  data_dir: /var/lib/varve/data
  # This line encrypts the data with the key of the secret varve-storage. A member then does not start without it.
  # encryption_key_file: /run/secrets/varve-storage/key
auth:
  password_file: /run/secrets/varve-auth/password
tls:
  cert: /run/secrets/varve-tls/tls.crt
  key: /run/secrets/varve-tls/tls.key
  ca: /run/secrets/varve-tls/ca.crt
http:
  host: "0.0.0.0"
  port: 9080
logging:
  format: json
