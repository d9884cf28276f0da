# Three nodes on this machine: npm run docker:build && npm run docker:up
#
# Clients on this machine connect to 127.0.0.1:9000, 9001 and 9002, containers of this network to varve:9000, which is any node.
# Clients of Redis Cluster are sent on to the ports 19000 to 19002. The consoles are on the ports 9080 to 9082, and
# "docker compose exec varve1 varve console-url" prints the URL with the token that the data of a node needs.
# No password is required unless VARVE_AUTH_PASSWORD is set, as only this machine reaches the ports; compose.secure.yml adds TLS
# and users. The profile "monitoring" adds Prometheus and Grafana.

x-hardened: &hardened
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    options: { max-size: 10m, max-file: "3" }

x-node: &node
  <<: *hardened
  image: varve
  # The image is built here. No registry has it.
  pull_policy: never
  init: true
  read_only: true
  # A node that stops hands leadership over, and answers what it has received.
  stop_grace_period: 60s
  networks:
    default:
      aliases: [varve]

x-environment: &environment
  VARVE_PEERS: varve1:9100,varve2:9100,varve3:9100
  # Clients are told the ports of this machine. Those in the network of the containers cannot go there, and need not: every node
  # takes writes.
  VARVE_CLUSTER_WRITES: forward
  VARVE_SERVER_INSECURE: "true"
  VARVE_HTTP_HOST: 0.0.0.0
  # Without a value here, Compose passes a secret on only if the shell or the file .env sets it. A node refuses an empty one.
  VARVE_AUTH_PASSWORD:
  VARVE_STORAGE_ENCRYPTION_KEY:
  VARVE_ARCHIVE_ENCRYPTION_KEY:
  # The continuous backup is off unless the shell or the file .env sets these.
  VARVE_ARCHIVE_URL: ${VARVE_ARCHIVE_URL:-}
  VARVE_ARCHIVE_ENDPOINT: ${VARVE_ARCHIVE_ENDPOINT:-}
  VARVE_ARCHIVE_REGION: ${VARVE_ARCHIVE_REGION:-}
  VARVE_ARCHIVE_ACCESS_KEY_ID: ${VARVE_ARCHIVE_ACCESS_KEY_ID:-}
  VARVE_ARCHIVE_SECRET_ACCESS_KEY: ${VARVE_ARCHIVE_SECRET_ACCESS_KEY:-}
  VARVE_ARCHIVE_RESTORE_IF_MISSING: ${VARVE_ARCHIVE_RESTORE_IF_MISSING:-}

services:
  varve1:
    <<: *node
    # Only one service builds the image, because Compose runs the builds of all services at the same time.
    build: .
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:19000:19000", "127.0.0.1:9080:9080"]
    volumes: ["varve1:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 1
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9000
      VARVE_SERVER_CLUSTER_PORT: 19000
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9080
      VARVE_REPLICATION_ADVERTISE: varve1:9100
  varve2:
    <<: *node
    ports: ["127.0.0.1:9001:9000", "127.0.0.1:19001:19001", "127.0.0.1:9081:9080"]
    volumes: ["varve2:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 2
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9001
      VARVE_SERVER_CLUSTER_PORT: 19001
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9081
      VARVE_REPLICATION_ADVERTISE: varve2:9100
  varve3:
    <<: *node
    ports: ["127.0.0.1:9002:9000", "127.0.0.1:19002:19002", "127.0.0.1:9082:9080"]
    volumes: ["varve3:/var/lib/varve"]
    environment:
      <<: *environment
      VARVE_NODE_ID: 3
      VARVE_SERVER_ADVERTISE: 127.0.0.1:9002
      VARVE_SERVER_CLUSTER_PORT: 19002
      VARVE_HTTP_PUBLIC_URL: http://127.0.0.1:9082
      VARVE_REPLICATION_ADVERTISE: varve3:9100

  prometheus:
    <<: *hardened
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    read_only: true
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
  grafana:
    <<: *hardened
    profiles: [monitoring]
    image: grafana/grafana:12.0.2
    ports: ["127.0.0.1:3000:3000"]
    environment:
      # Whoever reaches the port may look. There is no administrator, and so no password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/provisioning/dashboards/varve.json
    volumes:
      - ./deploy/monitoring/grafana-datasources.yml:/etc/grafana/provisioning/datasources/varve.yml:ro
      - ./deploy/monitoring/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/varve.yml:ro
      - ./deploy/monitoring/dashboard.json:/etc/grafana/provisioning/dashboards/varve.json:ro
      - grafana:/var/lib/grafana

volumes:
  varve1:
  varve2:
  varve3:
  prometheus:
  grafana:
