# Three nodes of YAKt beside the combined nodes kafka-1 to kafka-3 of docker-compose.yml.
# docs/migrate/combined-nodes.md has the steps.

x-yakt: &yakt
  image: yakt
  restart: unless-stopped
  environment:
    YAKT_TAKE_OVER: "true"

# A broker needs its controllers to shut down cleanly, so Compose has to stop Kafka first. Kafka must not wait until YAKt is
# healthy, because before the take-over YAKt only is once Kafka runs.
x-kafka: &kafka
  depends_on:
    yakt-1: {condition: service_started}
    yakt-2: {condition: service_started}
    yakt-3: {condition: service_started}

services:
  kafka-1: *kafka
  kafka-2: *kafka
  kafka-3: *kafka

  yakt-1:
    <<: *yakt
    extends: {file: docker-compose.yml, service: kafka-1}
    command: server -i 11 --advertise yakt-1:9093 -e 11/yakt-1:9093,12/yakt-2:9093,13/yakt-3:9093
    hostname: yakt-1
    container_name: yakt-1
    healthcheck: !override {test: [CMD, /usr/bin/yakt, probe], interval: 5s, start_period: 5m}
    ports: !override ["127.0.0.1:19093:9093"]
    volumes: !override ["yakt-1:/var/lib/kafka/data"]

  yakt-2:
    <<: *yakt
    extends: {file: docker-compose.yml, service: kafka-2}
    command: server -i 12 --advertise yakt-2:9093 -e 11/yakt-1:9093,12/yakt-2:9093,13/yakt-3:9093
    hostname: yakt-2
    container_name: yakt-2
    healthcheck: !override {test: [CMD, /usr/bin/yakt, probe], interval: 5s, start_period: 5m}
    ports: !override ["127.0.0.1:29093:9093"]
    volumes: !override ["yakt-2:/var/lib/kafka/data"]

  yakt-3:
    <<: *yakt
    extends: {file: docker-compose.yml, service: kafka-3}
    command: server -i 13 --advertise yakt-3:9093 -e 11/yakt-1:9093,12/yakt-2:9093,13/yakt-3:9093
    hostname: yakt-3
    container_name: yakt-3
    healthcheck: !override {test: [CMD, /usr/bin/yakt, probe], interval: 5s, start_period: 5m}
    ports: !override ["127.0.0.1:39093:9093"]
    volumes: !override ["yakt-3:/var/lib/kafka/data"]

volumes:
  yakt-1:
  yakt-2:
  yakt-3:
