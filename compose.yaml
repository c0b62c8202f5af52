# Three YAKt controllers and three Apache brokers, without TLS or authentication:
#
#     docker compose up --wait
#
# Clients on this machine use localhost:19092, localhost:29092 and localhost:39092. The web page is at
# http://localhost:19093/, and on the other controllers at the ports 29093 and 39093.
name: yakt

x-cluster: &cluster
  CLUSTER_ID: ${CLUSTER_ID:-5L6g3nShT-eMCtK--X86sw}
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LOG_DIRS: /var/lib/kafka/data

x-controller-variables: &controller-variables
  <<: *cluster
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  # A client on this machine that bootstraps at a controller's port needs the brokers' published ports.
  KAFKA_YAKT_CLIENT_LISTENER_NAMES: HOST

x-broker-variables: &broker-variables
  <<: *cluster
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: INTERNAL://:9092,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL

x-controller: &controller
  build: {context: ., target: compiled} # To use an image that you have built, replace this line by `image: yakt`.
  restart: unless-stopped
  mem_limit: 512m

x-broker: &broker
  image: apache/kafka:4.4.0
  restart: unless-stopped
  stop_grace_period: 1m
  # A broker opens its ports once the controller has unfenced it.
  healthcheck:
    test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9092"]
    interval: 2s
    start_period: 2m
  depends_on:
    controller-1: {condition: service_healthy}
    controller-2: {condition: service_healthy}
    controller-3: {condition: service_healthy}

services:
  controller-1:
    <<: *controller
    environment:
      <<: *controller-variables
      KAFKA_NODE_ID: 1
    ports: ["127.0.0.1:19093:9093"]
    volumes: ["controller-1:/var/lib/kafka/data"]

  controller-2:
    <<: *controller
    environment:
      <<: *controller-variables
      KAFKA_NODE_ID: 2
    ports: ["127.0.0.1:29093:9093"]
    volumes: ["controller-2:/var/lib/kafka/data"]

  controller-3:
    <<: *controller
    environment:
      <<: *controller-variables
      KAFKA_NODE_ID: 3
    ports: ["127.0.0.1:39093:9093"]
    volumes: ["controller-3:/var/lib/kafka/data"]

  broker-1:
    <<: *broker
    environment:
      <<: *broker-variables
      KAFKA_NODE_ID: 101
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-1:9092,HOST://localhost:19092
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["broker-1:/var/lib/kafka/data"]

  broker-2:
    <<: *broker
    environment:
      <<: *broker-variables
      KAFKA_NODE_ID: 102
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-2:9092,HOST://localhost:29092
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["broker-2:/var/lib/kafka/data"]

  broker-3:
    <<: *broker
    environment:
      <<: *broker-variables
      KAFKA_NODE_ID: 103
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-3:9092,HOST://localhost:39092
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["broker-3:/var/lib/kafka/data"]

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
