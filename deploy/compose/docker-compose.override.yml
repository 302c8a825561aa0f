# Your application, in a directory from `sluice init`. Compose adds this file to docker-compose.yml.
services:
  app:
    build: ./app
    restart: unless-stopped
    logging: { driver: json-file, options: { max-size: 20m, max-file: '5' } }
    # The application finishes its last send, which may have to wait for a failover.
    stop_grace_period: 1m
    # kafkajs keeps a connection to a dead host until the kernel gives up, which takes minutes by default.
    sysctls: { net.ipv4.tcp_retries2: 5 }
    environment:
      KAFKA_BROKERS: sluice-1:29092,sluice-2:29092,sluice-3:29092
      KAFKA_USER: ${APP_LOGIN:-app}
      KAFKA_PASSWORD_FILE: /run/login/password
      KAFKA_CA_FILE: /run/login/ca.pem
    # From `sluice deploy add-login`.
    volumes: ['./logins/${APP_LOGIN:-app}:/run/login:ro,z']
