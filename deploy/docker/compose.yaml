# Three hosts on one machine: npm run pack && docker compose -f deploy/docker/compose.yaml up --build
# Set QUORATE_SECRET and QUORATE_ADMIN_PASSWORD first, in the environment or in a file .env beside this one.
# Clients of this machine reach the hosts at ports 7401 to 7403, and sign in as root.
name: quorate
x-host: &host
  image: quorate
  # Service a builds the image for all.
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test:
      - CMD
      - /nodejs/bin/node
      - -e
      - 'fetch("http://127.0.0.1:7401/readyz").then(({ ok }) => process.exit(ok ? 0 : 1))'
    interval: 10s
x-settings: &settings
  QUORATE_CLUSTER: compose
  QUORATE_SECRET: ${QUORATE_SECRET:?set it to the output of openssl rand -hex 32}
  QUORATE_ADMIN_PASSWORD: ${QUORATE_ADMIN_PASSWORD:?set it to the password of the user root}
  # For a new cluster, add QUORATE_SHARDS: auto. A cluster that was created without it refuses it.
  QUORATE_PEERS: a=ws://a:7501,b=ws://b:7501,c=ws://c:7501
services:
  a:
    <<: *host
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
    environment: { <<: *settings, QUORATE_ID: a }
    ports: ['127.0.0.1:7401:7401']
    volumes: ['data-a:/data']
  b:
    <<: *host
    depends_on: [a]
    environment: { <<: *settings, QUORATE_ID: b }
    ports: ['127.0.0.1:7402:7401']
    volumes: ['data-b:/data']
  c:
    <<: *host
    depends_on: [a]
    environment: { <<: *settings, QUORATE_ID: c }
    ports: ['127.0.0.1:7403:7401']
    volumes: ['data-c:/data']
# Compose takes a volume name of one letter for a Windows drive.
volumes: { data-a: {}, data-b: {}, data-c: {} }
