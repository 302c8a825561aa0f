# A cluster of three nodes: `docker compose up`.
# Clients on this machine: localhost:9092,localhost:9093,localhost:9094
# Clients in other containers of the network: sluice-1:29092,sluice-2:29092,sluice-3:29092
# The web console: http://localhost:8080
# `docker compose --profile platform up` adds the Schema Registry at localhost:8081, the REST Proxy at 8082, Connect at 8083 and SQL at 8088.
# `docker compose --profile demo up` adds those, and a small shop that keeps running.
# `SLUICE_APPLY_FILE=./cluster.yaml docker compose --profile apply up` also creates the topics, users and quotas of that file.
# Metrics: localhost:9644 to 9646. The ports have no authentication, so they are published on loopback only.
# Docker Engine before 28 lets other machines of the local network reach such ports.
x-node: &node
  image: sluice
  # Only sluice-1 builds the image. Parallel builds under one name can fail with "already exists".
  pull_policy: never
  restart: unless-stopped
  # A graceful shutdown syncs every log, which can take longer than the default of 10 s.
  stop_grace_period: 1m
  environment: &settings
    SLUICE_CONTROLLER_QUORUM_VOTERS: 1@sluice-1:9192,2@sluice-2:9192,3@sluice-3:9192
    SLUICE_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
    SLUICE_INTER_BROKER_LISTENER_NAME: INSIDE
    # A node that hangs for this long is killed, and Docker restarts it.
    SLUICE_WATCHDOG_TIMEOUT_MS: '10000'
    # For `docker compose exec sluice-1 sluice ...`.
    SLUICE_BOOTSTRAP: localhost:29092
    SLUICE_REGISTRY: http://registry:8081
    SLUICE_CONNECT: http://connect:8083
    SLUICE_SQL: http://sql:8088

x-service: &service
  image: sluice
  pull_policy: never
  restart: unless-stopped
  depends_on:
    sluice-1: { condition: service_healthy }
    sluice-2: { condition: service_healthy }
    sluice-3: { condition: service_healthy }

services:
  sluice-1:
    <<: *node
    build: .
    pull_policy: build
    hostname: sluice-1
    environment:
      <<: *settings
      SLUICE_NODE_ID: '1'
      SLUICE_LISTENERS: INSIDE://0.0.0.0:29092,OUTSIDE://0.0.0.0:9092
      SLUICE_ADVERTISED_LISTENERS: INSIDE://sluice-1:29092,OUTSIDE://localhost:9092
    ports: ['127.0.0.1:9092:9092', '127.0.0.1:9644:9644']
    volumes: ['sluice-1:/data']

  sluice-2:
    <<: *node
    hostname: sluice-2
    environment:
      <<: *settings
      SLUICE_NODE_ID: '2'
      SLUICE_LISTENERS: INSIDE://0.0.0.0:29092,OUTSIDE://0.0.0.0:9093
      SLUICE_ADVERTISED_LISTENERS: INSIDE://sluice-2:29092,OUTSIDE://localhost:9093
    ports: ['127.0.0.1:9093:9093', '127.0.0.1:9645:9644']
    volumes: ['sluice-2:/data']

  sluice-3:
    <<: *node
    hostname: sluice-3
    environment:
      <<: *settings
      SLUICE_NODE_ID: '3'
      SLUICE_LISTENERS: INSIDE://0.0.0.0:29092,OUTSIDE://0.0.0.0:9094
      SLUICE_ADVERTISED_LISTENERS: INSIDE://sluice-3:29092,OUTSIDE://localhost:9094
    ports: ['127.0.0.1:9094:9094', '127.0.0.1:9646:9644']
    volumes: ['sluice-3:/data']

  registry:
    <<: *service
    profiles: [platform, demo]
    command: registry start --listen 0.0.0.0:8081 --set host.name=registry --set allowed.hosts=registry
    environment: &service-settings
      SLUICE_BOOTSTRAP: sluice-1:29092,sluice-2:29092,sluice-3:29092
    healthcheck:
      test: [CMD, /sluice/docker/healthcheck, ':8081', /readyz]
    ports: ['127.0.0.1:8081:8081']

  rest:
    <<: *service
    profiles: [platform, demo]
    command: rest start --listen 0.0.0.0:8082 --registry http://registry:8081 --set allowed.hosts=rest
    environment: *service-settings
    healthcheck:
      test: [CMD, /sluice/docker/healthcheck, ':8082', /readyz]
    ports: ['127.0.0.1:8082:8082']

  connect:
    <<: *service
    profiles: [platform, demo]
    command: connect start --listen 0.0.0.0:8083 --registry http://registry:8081 --set host.name=connect --set allowed.hosts=connect
    environment: *service-settings
    healthcheck:
      test: [CMD, /sluice/docker/healthcheck, ':8083', /readyz]
    ports: ['127.0.0.1:8083:8083']

  sql:
    <<: *service
    profiles: [platform, demo]
    command: >-
      sql start --listen 0.0.0.0:8088 --registry http://registry:8081 --connect http://connect:8083
      --set host.name=sql --set allowed.hosts=sql --set ksql.streams.state.dir=/data/sql
    environment: *service-settings
    healthcheck:
      test: [CMD, /sluice/docker/healthcheck, ':8088', /readyz]
    ports: ['127.0.0.1:8088:8088']
    volumes: ['sql:/data']

  console:
    <<: *service
    # Without the registry, Connect or SQL, only the pages and records that need them report an error.
    command: console start --listen 0.0.0.0:8080 --registry http://registry:8081 --connect http://connect:8083 --sql http://sql:8088 --set allowed.hosts=console
    environment:
      <<: *service-settings
      CONSOLE_UNREACHABLE_SERVICE_HINT: Start it with "docker compose --profile platform up".
    healthcheck:
      test: [CMD, /sluice/docker/healthcheck, ':8080', /readyz]
    ports: ['127.0.0.1:8080:8080']

  apply:
    <<: *service
    profiles: [apply]
    command: apply -f /etc/sluice/cluster.yaml --execute
    # It runs once, and its log has the plan or the mistakes.
    restart: 'no'
    environment: *service-settings
    volumes: ['${SLUICE_APPLY_FILE:-./examples/cluster.yaml}:/etc/sluice/cluster.yaml:ro,z']
    healthcheck: { disable: true }

  demo:
    <<: *service
    profiles: [demo]
    command: demo --registry http://registry:8081 --connect http://connect:8083 --sql http://sql:8088
    environment: *service-settings
    depends_on:
      registry: { condition: service_healthy }
      connect: { condition: service_healthy }
      sql: { condition: service_healthy }
    # The image's check probes a broker.
    healthcheck: { disable: true }

volumes:
  sluice-1:
  sluice-2:
  sluice-3:
  sql:
