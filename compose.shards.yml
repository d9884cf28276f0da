# Three shards of three nodes each, and etcd. The nodes of docker-compose.yml become the first shard, with their data.
#
#   export COMPOSE_FILE=docker-compose.yml:compose.shards.yml
#
# Clients of Redis Cluster connect to any of 127.0.0.1:9000 to 9008. The first two anchors repeat docker-compose.yml,
# because an anchor does not reach into another file.

x-hardened: &hardened
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    options: { max-size: 10m, max-file: "3" }

x-node: &node
  <<: *hardened
  image: varve
  pull_policy: never
  init: true
  read_only: true
  stop_grace_period: 60s

x-sharded: &sharded
  VARVE_SHARDS_ETCD_ENDPOINTS: http://etcd:2379
  # Shards are restored together, by `varve restore`.
  VARVE_ARCHIVE_RESTORE_IF_MISSING: ""

x-environment: &environment
  <<: *sharded
  VARVE_CLUSTER_WRITES: forward
  VARVE_SERVER_INSECURE: "true"
  VARVE_HTTP_HOST: 0.0.0.0
  # Without a value here, Compose passes a secret on only if the shell or the file .env sets it. A node refuses an empty one.
  VARVE_AUTH_PASSWORD:
  VARVE_STORAGE_ENCRYPTION_KEY:
  VARVE_ARCHIVE_ENCRYPTION_KEY:
  VARVE_ARCHIVE_URL: ${VARVE_ARCHIVE_URL:-}
  VARVE_ARCHIVE_ENDPOINT: ${VARVE_ARCHIVE_ENDPOINT:-}
  VARVE_ARCHIVE_REGION: ${VARVE_ARCHIVE_REGION:-}
  VARVE_ARCHIVE_ACCESS_KEY_ID: ${VARVE_ARCHIVE_ACCESS_KEY_ID:-}
  VARVE_ARCHIVE_SECRET_ACCESS_KEY: ${VARVE_ARCHIVE_SECRET_ACCESS_KEY:-}

services:
  varve1:
    environment: *sharded
  varve2:
    environment: *sharded
  varve3:
    environment: *sharded
  varve4:
    <<: *node
    ports: ["127.0.0.1:9003:9000", "127.0.0.1:19003:19003", "127.0.0.1:9083:9080"]
    volumes: ["varve4:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 1
      VARVE_PEERS: varve4:9100,varve5:9100,varve6:9100
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9003
      VARVE_SERVER_CLUSTER_PORT: 19003
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9083
      VARVE_REPLICATION_ADVERTISE: varve4:9100
  varve5:
    <<: *node
    ports: ["127.0.0.1:9004:9000", "127.0.0.1:19004:19004", "127.0.0.1:9084:9080"]
    volumes: ["varve5:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 2
      VARVE_PEERS: varve4:9100,varve5:9100,varve6:9100
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9004
      VARVE_SERVER_CLUSTER_PORT: 19004
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9084
      VARVE_REPLICATION_ADVERTISE: varve5:9100
  varve6:
    <<: *node
    ports: ["127.0.0.1:9005:9000", "127.0.0.1:19005:19005", "127.0.0.1:9085:9080"]
    volumes: ["varve6:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 3
      VARVE_PEERS: varve4:9100,varve5:9100,varve6:9100
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9005
      VARVE_SERVER_CLUSTER_PORT: 19005
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9085
      VARVE_REPLICATION_ADVERTISE: varve6:9100
  varve7:
    <<: *node
    ports: ["127.0.0.1:9006:9000", "127.0.0.1:19006:19006", "127.0.0.1:9086:9080"]
    volumes: ["varve7:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 1
      VARVE_PEERS: varve7:9100,varve8:9100,varve9:9100
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9006
      VARVE_SERVER_CLUSTER_PORT: 19006
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9086
      VARVE_REPLICATION_ADVERTISE: varve7:9100
  varve8:
    <<: *node
    ports: ["127.0.0.1:9007:9000", "127.0.0.1:19007:19007", "127.0.0.1:9087:9080"]
    volumes: ["varve8:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 2
      VARVE_PEERS: varve7:9100,varve8:9100,varve9:9100
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9007
      VARVE_SERVER_CLUSTER_PORT: 19007
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9087
      VARVE_REPLICATION_ADVERTISE: varve8:9100
  varve9:
    <<: *node
    ports: ["127.0.0.1:9008:9000", "127.0.0.1:19008:19008", "127.0.0.1:9088:9080"]
    volumes: ["varve9:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 3
      VARVE_PEERS: varve7:9100,varve8:9100,varve9:9100
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9008
      VARVE_SERVER_CLUSTER_PORT: 19008
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9088
      VARVE_REPLICATION_ADVERTISE: varve9:9100

  # One member is enough on one machine: the shards serve without etcd, and fill an empty one again.
  etcd:
    <<: *hardened
    image: ${VARVE_ETCD_IMAGE:-gcr.io/etcd-development/etcd:v3.5.30}
    read_only: true
    volumes: ["etcd:/var/lib/etcd"]
    environment:
      ETCD_DATA_DIR: /var/lib/etcd/data
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd:2379
      ETCD_AUTO_COMPACTION_RETENTION: 1h

  # Joins and balances the shards, and ends. A command whose work is done changes nothing.
  init:
    <<: *node
    restart: on-failure
    # The nodes redirect it to the ports of this machine.
    network_mode: host
    healthcheck: { disable: true }
    depends_on:
      etcd: { condition: service_started }
      varve1: { condition: service_healthy }
      varve4: { condition: service_healthy }
      varve7: { condition: service_healthy }
    environment:
      VARVE_PASSWORD: ${VARVE_AUTH_PASSWORD:-}
    entrypoint:
      - sh
      - -ec
      - |
        if [ -z "$$LOGIN" ] && [ -n "$$VARVE_PASSWORD" ]; then LOGIN="--user default"; fi
        varve shards init --name shard1 $$LOGIN
        varve shards add 127.0.0.1:9003 --name shard2 $$LOGIN
        varve shards add 127.0.0.1:9006 --name shard3 $$LOGIN
        varve shards rebalance $$LOGIN

  prometheus:
    volumes:
      - ./deploy/monitoring/shard-targets.yml:/etc/prometheus/targets-shards.yml:ro

volumes:
  varve4:
  varve5:
  varve6:
  varve7:
  varve8:
  varve9:
  etcd:
