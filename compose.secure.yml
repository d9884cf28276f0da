# TLS between all, and a password, for the nodes of docker-compose.yml. docs/deploy/docker.md has the commands that
# make certs/.
#
#   export COMPOSE_FILE=docker-compose.yml:compose.secure.yml

x-secure: &secure
  secrets: [varve-password, varve-ca, varve-cert, varve-key]
  environment:
    VARVE_SERVER_INSECURE: "false"
    # The file replaces a password of the shell or of .env. A node refuses to have both.
    VARVE_AUTH_PASSWORD: ""
    VARVE_AUTH_PASSWORD_FILE: /run/secrets/varve-password
    VARVE_TLS_CA: /run/secrets/varve-ca
    VARVE_TLS_CERT: /run/secrets/varve-cert
    VARVE_TLS_KEY: /run/secrets/varve-key

services:
  varve1: *secure
  varve2: *secure
  varve3: *secure

secrets:
  varve-password:
    file: ${VARVE_CERTS:-./certs}/password
  varve-ca:
    file: ${VARVE_CERTS:-./certs}/ca.pem
  varve-cert:
    file: ${VARVE_CERTS:-./certs}/cert.pem
  varve-key:
    file: ${VARVE_CERTS:-./certs}/key.pem
