# Your application, in a directory from `sluice init`. Compose adds this file to docker-compose.yml.
services:
  app:
    build: ./app
    restart: unless-stopped
    logging: { driver: json-file, options: { max-size: 20m, max-file: '5' } }
    # The application finishes its last send, which may have to wait for a failover.
    stop_grace_period: 1m
    environment:
      KAFKA_BROKERS: sluice-1:29092,sluice-2:29092,sluice-3:29092
      KAFKA_USER: ${APP_LOGIN:-app}
      KAFKA_PASSWORD_FILE: /run/login/password
      KAFKA_CA_FILE: /run/login/ca.pem
    # From `sluice deploy add-login`.
    volumes: ['./logins/${APP_LOGIN:-app}:/run/login:ro,z']
