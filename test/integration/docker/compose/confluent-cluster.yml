# Written for the cp-kafka image.
services:
  kafka-1:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_1}:9094']
    volumes: ['kafka-1:/var/lib/kafka/data']
    environment: &environment
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://kafka-1:9092,CONTROLLER://kafka-1:9093,PLAINTEXT_HOST://:9094
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092,PLAINTEXT_HOST://localhost:${PORT_1}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      CLUSTER_ID: ${CLUSTER_ID}
      KAFKA_JMX_PORT: 9101
    healthcheck:
      test: cub kafka-ready -b kafka-1:9092 3 5
      interval: 2s
      retries: 60
  kafka-2:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_2}:9094']
    volumes: ['kafka-2:/var/lib/kafka/data']
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: PLAINTEXT://kafka-2:9092,CONTROLLER://kafka-2:9093,PLAINTEXT_HOST://:9094
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092,PLAINTEXT_HOST://localhost:${PORT_2}
    healthcheck:
      test: nc -z localhost 9094
      interval: 2s
      retries: 60
  kafka-3:
    image: ${IMAGE}
    ports: ['127.0.0.1:${PORT_3}:9094']
    volumes: ['kafka-3:/var/lib/kafka/data']
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: PLAINTEXT://kafka-3:9092,CONTROLLER://kafka-3:9093,PLAINTEXT_HOST://:9094
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092,PLAINTEXT_HOST://localhost:${PORT_3}
    healthcheck:
      test: kafka-topics --bootstrap-server kafka-3:9092 --list
      interval: 2s
      retries: 60
volumes:
  kafka-1:
  kafka-2:
  kafka-3:
