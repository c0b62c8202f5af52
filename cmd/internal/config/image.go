package config

import (
	"cmp"
	"errors"
	"os"
	"slices"
)

// YAKt's image stands in for apache/kafka, which has more than variables: a place for a file, and a
// volume. These defaults would be wrong on any other machine, so the image says when they count.
const (
	inImage      = "YAKT_IMAGE=true"
	imageFile    = "/mnt/shared/config/server.properties"
	imageAddr    = ":9093"
	imageVolume  = "/var/lib/kafka/data"
	kafkaDataDir = "/tmp/kafka-logs" // Kafka's default of log.dirs
)

// mountedFile returns the properties file of a container, if it has one.
func mountedFile() string {
	if _, err := os.Stat(imageFile); errors.Is(err, os.ErrNotExist) {
		return ""
	}
	return imageFile
}

// useImageDefaults fills in what the properties of a container leave open. Flags come later.
func (s *Settings) useImageDefaults() {
	if s.Properties["listeners"] == "" {
		s.Addr = imageAddr
	}
	// Kafka's default is lost with the container, unless a volume is mounted there. Such a volume
	// may have Apache's data, which a start must not overlook.
	if _, err := os.Stat(kafkaDataDir); err == nil {
		s.DataDir = cmp.Or(s.DataDir, kafkaDataDir)
	}
	s.DataDir = cmp.Or(s.DataDir, imageVolume)
}

// checkImageRoles refuses the variables of a broker, and shows what to write instead.
func checkImageRoles(roles string) error {
	if slices.Contains(List(roles), "broker") {
		return errors.New(twoServices)
	}
	return nil
}

const twoServices = `process.roles includes broker, but YAKt is only a controller. Run two services instead:

  services:
    controller:
      image: yakt
      environment:
        KAFKA_PROCESS_ROLES: controller
        KAFKA_NODE_ID: 100
        KAFKA_LISTENERS: CONTROLLER://:9093
        KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
        KAFKA_CONTROLLER_QUORUM_VOTERS: 100@controller:9093
    broker:
      image: apache/kafka
      ports: ["9092:9092"]
      environment:
        KAFKA_PROCESS_ROLES: broker
        KAFKA_NODE_ID: 1
        KAFKA_LISTENERS: PLAINTEXT://:9092
        KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
        KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
        KAFKA_CONTROLLER_QUORUM_VOTERS: 100@controller:9093
        KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1

Keep your other variables and your volume with the broker, and give both the same CLUSTER_ID.
If the volume already has a cluster, follow docs/migration-combined.md first.`
