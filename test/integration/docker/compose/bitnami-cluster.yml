# Written for Bitnami's image.
services:
  kafka-1:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_1}:9094']
    volumes: ['kafka-1:/bitnami/kafka']
    environment: &environment
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: broker,controller
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka-1:9093,1@kafka-2:9093,2@kafka-3:9093
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,PLAINTEXT_HOST://:9094
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092,PLAINTEXT_HOST://localhost:${PORT_1}
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_CFG_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_KRAFT_CLUSTER_ID: ${CLUSTER_ID}
      KAFKA_ENABLE_KRAFT: 'yes'
    healthcheck:
      test: kafka-topics.sh --list --bootstrap-server localhost:9092
      interval: 2s
      retries: 60
  kafka-2:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_2}:9094']
    volumes: ['kafka-2:/bitnami/kafka']
    environment:
      <<: *environment
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092,PLAINTEXT_HOST://localhost:${PORT_2}
    healthcheck:
      test: /opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server=localhost:9092 --describe
      interval: 2s
      retries: 60
  kafka-3:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_3}:9094']
    volumes: ['kafka-3:/bitnami/kafka']
    environment:
      <<: *environment
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092,PLAINTEXT_HOST://localhost:${PORT_3}
    healthcheck:
      test: kafka-broker-api-versions.sh --bootstrap-server localhost:9092
      interval: 2s
      retries: 60
volumes:
  kafka-1:
  kafka-2:
  kafka-3:
