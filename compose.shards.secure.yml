# TLS between all, and a password, for the nodes of compose.shards.yml. etcd admits only clients with a certificate of
# its own CA. docs/deploy/docker.md has the commands that make shard-certs/.
#
#   export COMPOSE_FILE=docker-compose.yml:compose.shards.yml:compose.shards.secure.yml

x-secure: &secure
  secrets: [varve-password, varve-ca, varve-cert, varve-key, etcd-ca, etcd-client, etcd-client-key]
  environment:
    VARVE_SERVER_INSECURE: "false"
    # The file replaces a password of the shell or of .env. A node refuses to have both.
    VARVE_AUTH_PASSWORD: ""
    VARVE_AUTH_PASSWORD_FILE: /run/secrets/varve-password
    VARVE_TLS_CA: /run/secrets/varve-ca
    VARVE_TLS_CERT: /run/secrets/varve-cert
    VARVE_TLS_KEY: /run/secrets/varve-key
    VARVE_SHARDS_ETCD_ENDPOINTS: https://etcd:2379
    VARVE_SHARDS_ETCD_CA: /run/secrets/etcd-ca
    VARVE_SHARDS_ETCD_CERT: /run/secrets/etcd-client
    VARVE_SHARDS_ETCD_KEY: /run/secrets/etcd-client-key

services:
  varve1: *secure
  varve2: *secure
  varve3: *secure
  varve4: *secure
  varve5: *secure
  varve6: *secure
  varve7: *secure
  varve8: *secure
  varve9: *secure
  etcd:
    secrets: [etcd-ca, etcd-cert, etcd-key]
    environment:
      ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd:2379
      ETCD_CLIENT_CERT_AUTH: "true"
      ETCD_TRUSTED_CA_FILE: /run/secrets/etcd-ca
      ETCD_CERT_FILE: /run/secrets/etcd-cert
      ETCD_KEY_FILE: /run/secrets/etcd-key
  init:
    secrets: [varve-password, varve-ca]
    environment:
      LOGIN: --user default --ca /run/secrets/varve-ca
      VARVE_PASSWORD: ""
      VARVE_PASSWORD_FILE: /run/secrets/varve-password

secrets:
  varve-password:
    file: ${VARVE_CERTS:-./shard-certs}/password
  varve-ca:
    file: ${VARVE_CERTS:-./shard-certs}/ca.pem
  varve-cert:
    file: ${VARVE_CERTS:-./shard-certs}/cert.pem
  varve-key:
    file: ${VARVE_CERTS:-./shard-certs}/key.pem
  etcd-ca:
    file: ${VARVE_CERTS:-./shard-certs}/etcd/ca.pem
  etcd-cert:
    file: ${VARVE_CERTS:-./shard-certs}/etcd/cert.pem
  etcd-key:
    file: ${VARVE_CERTS:-./shard-certs}/etcd/key.pem
  etcd-client:
    file: ${VARVE_CERTS:-./shard-certs}/etcd/etcd-client.pem
  etcd-client-key:
    file: ${VARVE_CERTS:-./shard-certs}/etcd/etcd-client-key.pem
