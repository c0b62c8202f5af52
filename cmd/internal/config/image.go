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
	imageFile = "/mnt/shared/config/server.properties"
	imageAddr = ":9093"
	// bitnamiClusterID is the key of KAFKA_KRAFT_CLUSTER_ID, with which that image formats the brokers.
	bitnamiClusterID = "kraft.cluster.id"
	imageVolume      = "/var/lib/kafka/data"
	kafkaDataDir     = "/tmp/kafka-logs" // Kafka's default of log.dirs
)

// InImage reports whether a process with these variables runs in YAKt's image.
func InImage(environ []string) bool { return slices.Contains(environ, "YAKT_IMAGE=true") }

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
	if _, err := os.Stat(kafkaDataDir); err == nil && s.Beside == nil {
		s.DataDir = cmp.Or(s.DataDir, kafkaDataDir)
	}
	s.DataDir = cmp.Or(s.DataDir, imageVolume)
}

// checkImageProperties refuses the variables of a broker and those for Bitnami's image. If they were
// only ignored, each container would start a cluster of its own.
func checkImageProperties(p map[string]string) error {
	switch {
	case slices.Contains(SplitList(p["process.roles"]), "broker"):
		return errors.New("process.roles includes broker" + twoServicesAdvice)
	case p["process.roles"] == "" && p["zookeeper.connect"] != "":
		return errors.New("zookeeper.connect is a setting of a broker" + twoServicesAdvice)
	}
	for _, key := range []string{
		"process.roles", "node.id", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
	} {
		if p["cfg."+key] != "" && p[key] == "" {
			return errors.New("the variables KAFKA_CFG_* are for Bitnami's image, and this one takes those of " +
				"apache/kafka. Rename them to KAFKA_*; docs/install.md lists the other changes")
		}
	}
	return nil
}

const twoServicesAdvice = `, but YAKt is only a controller. Run two services instead:

  services:
    controller:
      image: yakt
      volumes: ["controller:/var/lib/kafka/data"]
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
  volumes:
    controller:

Keep your other variables and your volume with the broker, and give both the same CLUSTER_ID.
If the volume already has a cluster, take it over as in docs/migration-combined.md`
