# A node that other machines reach:  varve serve -f examples/config/production.yaml
# Keys that are left out have their defaults: varve config print --effective -f examples/config/production.yaml
server:
  host: "0.0.0.0"
  port: 9000
  threads: 8                                # threads for reads from disk
storage:
  data_dir: "/var/lib/varve"
  cache_size: 512MiB
  durability: "sync"                        # an answered write is on disk; "interval" may lose 10 ms at a power cut
  disk_reserve: 1GiB                        # with less free space puts are refused; deletes and compaction continue
auth:
  user: "root"                              # the admin; varve user add makes the others
  password_file: "/etc/varve/root-password"
# tls:
#   cert: "/etc/varve/cert.pem"             # read again when they change
#   key: "/etc/varve/key.pem"
#   ca: "/etc/varve/clients-ca.pem"         # with client_auth: the CA that signs the certificates of clients
#   client_auth: true
# archive:
#   url: "s3://bucket/varve"                # continuous backup: docs/backup/servers.md
#   encryption_key_file: "/etc/varve/archive.key"
limits:
  connections: 10000
logging:
  level: "info"
  format: "json"
http:
  host: "127.0.0.1"                         # /livez /readyz /metrics, for this machine's agent
  port: 9080
