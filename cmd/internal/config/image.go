package config

// YAKt's container image stands in for the image apache/kafka, which has more than variables: a place for a properties
// file, and a volume. This file has those defaults, and the checks for people who swap the image. The defaults would be
// wrong on any other machine, so they only count if the image identifies itself with YAKT_IMAGE=true.
//
// The cluster id from the variables is the exception. It applies wherever the flag --environment is set.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"yakt/raftlog/migrate"
)

const (
	// imageFile is where a container of apache/kafka has its properties file, if one is mounted.
	imageFile = "/mnt/shared/config/server.properties"
	// imageAddr is the address on which a container listens unless its properties name one.
	imageAddr = ":9093"
	// imageVolume is the volume of the image, and the data directory of a container that has no other.
	imageVolume = "/var/lib/kafka/data"
	// kafkaDataDir is Kafka's default of log.dirs.
	kafkaDataDir = "/tmp/kafka-logs"

	// imageClusterID is the cluster id that the apache/kafka image takes without CLUSTER_ID, for brokers too.
	imageClusterID = "5L6g3nShT-eMCtK--X86sw"
	// bitnamiClusterIDKey is the key of the variable KAFKA_KRAFT_CLUSTER_ID, with which Bitnami's image formats brokers.
	bitnamiClusterIDKey = "kraft.cluster.id"
)

// InImage reports whether a process with these variables runs in YAKt's image.
func InImage(environ []string) bool { return slices.Contains(environ, "YAKT_IMAGE=true") }

// mountedFile returns the path of a container's properties file, or "" if it has none.
func mountedFile() string {
	if _, err := os.Stat(imageFile); errors.Is(err, os.ErrNotExist) {
		return ""
	}
	return imageFile
}

// useImageDefaults fills in what the properties of a container leave open. Flags come later, and override that.
func (s *Settings) useImageDefaults() {
	if s.Properties["listeners"] == "" {
		s.Addr = imageAddr
	}
	s.inputs.inImage = true
	if s.DataDir == "" {
		s.DataDir = s.defaultDataDirInImage()
	}
}

// defaultDataDirInImage returns the data directory of a container whose properties name none.
func (s *Settings) defaultDataDirInImage() string {
	// Kafka's default is lost with the container, unless a volume is mounted there. Such a volume may have Apache's
	// data, which a start must not overlook. But a node beside a broker shares no directory with it.
	_, err := os.Stat(kafkaDataDir)
	isMounted := err == nil
	if isMounted && s.Beside == nil {
		return kafkaDataDir
	}
	return imageVolume
}

// useClusterIDVariable sets ClusterID from the value of the variable CLUSTER_ID, which is empty if that is unset.
func (s *Settings) useClusterIDVariable(text string) error {
	// Without this, a Compose file that was converted from Bitnami's would start a cluster with another id than its
	// brokers have.
	if text == "" {
		text = s.Properties[bitnamiClusterIDKey]
	}

	// The image's default is only for a new directory. One that joins with -e or takes over gets the id of its cluster.
	mayStartCluster := s.hasNewDataDir() && s.inputs.peersFlag == nil && !s.TakeOver
	if text == "" && mayStartCluster {
		text = imageClusterID
	}

	id, err := parseClusterID(text)
	if err != nil {
		return fmt.Errorf("CLUSTER_ID: %w", err)
	}
	s.ClusterID = s.withoutLineEnding(id)
	return nil
}

// withoutLineEnding removes the end of a line from the value of CLUSTER_ID. It gets there from a file with Windows line
// endings, or from a Secret. A cluster that an earlier release has created with such an id keeps it.
func (s *Settings) withoutLineEnding(id string) string {
	trimmed := strings.TrimRight(id, "\r\n")
	if trimmed == id {
		return id
	}
	if stored, _, err := migrate.ReadIdentity(s.DataDir); err == nil && stored.Cluster == id {
		return id
	}

	s.Values.Warnings = append(s.Values.Warnings,
		"CLUSTER_ID ends with a line break, which YAKt ignores; remove it, because a broker may take it for a part of the id")
	return trimmed
}

// checkImageProperties refuses the variables of a broker and those for Bitnami's image. If they were
// only ignored, each container would start a cluster of its own.
func checkImageProperties(properties map[string]string) error {
	if hasBrokerRole(properties) {
		return errors.New("process.roles includes broker" + twoServicesAdvice)
	}
	isZooKeeperBroker := properties["process.roles"] == "" && properties["zookeeper.connect"] != ""
	if isZooKeeperBroker {
		return errors.New("zookeeper.connect is a setting of a broker" + twoServicesAdvice)
	}

	// Bitnami's KAFKA_CFG_NODE_ID arrives here as the key cfg.node.id.
	quorumKeys := []string{"process.roles", "node.id", "controller.quorum.voters", "controller.quorum.bootstrap.servers"}
	for _, key := range quorumKeys {
		onlyInBitnamiForm := properties["cfg."+key] != "" && properties[key] == ""
		if onlyInBitnamiForm {
			return errors.New("the variables KAFKA_CFG_* are for Bitnami's image, but this image uses the variables of " +
				"apache/kafka. Rename them to KAFKA_*; docs/install/package.md lists the other changes")
		}
	}
	return nil
}

// twoServicesAdvice ends the error about a broker's variables. It has a Compose file that the user can paste.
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
If the volume already has a cluster, take it over as in docs/migrate/combined-nodes.md`
