# Written for the apache/kafka image.
services:
  kafka-1:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_1}:9094']
    volumes: ['kafka-1:/tmp/kraft-combined-logs']
    environment: &environment
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,PLAINTEXT_HOST://:9094
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092,PLAINTEXT_HOST://localhost:${PORT_1}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      CLUSTER_ID: ${CLUSTER_ID}
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
    healthcheck:
      test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092
      interval: 2s
      retries: 60
  kafka-2:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_2}:9094']
    volumes: ['kafka-2:/tmp/kraft-combined-logs']
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092,PLAINTEXT_HOST://localhost:${PORT_2}
    healthcheck:
      test: /opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092
      interval: 2s
      retries: 60
  kafka-3:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_3}:9094']
    volumes: ['kafka-3:/tmp/kraft-combined-logs']
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092,PLAINTEXT_HOST://localhost:${PORT_3}
    healthcheck:
      test: /opt/kafka/bin/kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status
      interval: 2s
      retries: 60
volumes:
  kafka-1:
  kafka-2:
  kafka-3:
