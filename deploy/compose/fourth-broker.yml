# A fourth broker for the cluster of docker-compose.yml. Clients on this machine reach it at localhost:9095.
services:
  sluice-4:
    image: ${SLUICE_IMAGE:?set it in .env}
    pull_policy: never
    restart: unless-stopped
    stop_grace_period: 1m
    hostname: sluice-4
    environment:
      SLUICE_NODE_ID: '4'
      SLUICE_CONTROLLER_QUORUM_VOTERS: 1@sluice-1:9192,2@sluice-2:9192,3@sluice-3:9192
      SLUICE_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
      SLUICE_INTER_BROKER_LISTENER_NAME: INSIDE
      SLUICE_WATCHDOG_TIMEOUT_MS: '10000'
      # Only `sluice node add` needs the CONTROLLER listener.
      SLUICE_LISTENERS: INSIDE://0.0.0.0:29092,OUTSIDE://0.0.0.0:9095,CONTROLLER://0.0.0.0:9192
      SLUICE_ADVERTISED_LISTENERS: INSIDE://sluice-4:29092,OUTSIDE://localhost:9095
      SLUICE_BOOTSTRAP: localhost:29092
    ports: ['127.0.0.1:9095:9095', '127.0.0.1:9647:9644']
    volumes: ['sluice-4:/data']

volumes:
  sluice-4:
