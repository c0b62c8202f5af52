package node

import (
	"fmt"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/records"
)

// banner is the text that a server prints once it is up. It shows the server's addresses and how to
// connect a broker.
//
// Scripts may read the lines `address` and `cluster id`, so their names and format never change.
type banner struct {
	nodeID       int32
	listen       string // the address of the open port
	advertise    string
	health       string // the address for health checks, or empty
	listenerName string
	clusterID    string
	dataDir      string
	newDir       bool                    // the data directory was empty
	level        records.MetadataVersion // of a new cluster
	http         string
	security     string // one of plan.SecurityProtocols
	others       []config.Listener
}

// Banner returns the text for the operator who has started the node.
func (n *Node) Banner() string {
	s := n.settings
	return banner{
		nodeID:       s.NodeID,
		listen:       n.Addr(),
		advertise:    s.Advertise,
		health:       n.HealthAddr(),
		listenerName: s.ListenerName,
		clusterID:    n.log.ClusterID(),
		dataDir:      s.DataDir,
		newDir:       n.newDir,
		level:        s.MetadataVersion,
		http:         s.HTTP,
		security:     s.Protocol,
		others:       s.Others,
	}.String()
}

func (b banner) String() string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }

	protocols := "Kafka and HTTP"
	if b.http == config.HTTPOff {
		protocols = "Kafka"
	}
	dirState := "existing"
	if b.newDir {
		dirState = "new"
	}
	line("YAKt controller %d is up and serves %s.", b.nodeID, protocols)
	line("")
	line("  address     %s", b.listen)
	if b.advertise != b.listen {
		line("  advertised  %s", b.advertise)
	}
	if b.health != "" {
		line("  health      %s", b.health)
	}
	for _, l := range b.others {
		line("  listener    %s://%s (%s)", l.ListenerName, l.Advertise, l.Protocol)
	}
	line("  data        %s (%s)", b.dataDir, dirState)
	line("  cluster id  %s", b.clusterID)
	line("")
	line("To connect a broker, put these lines into its properties file. Each node needs its own node.id.")
	line("")
	for _, property := range b.brokerProperties() {
		line("  %s", property)
	}
	line("")
	line("Then run these commands in the directory of Apache Kafka:")
	line("")
	line("  bin/kafka-storage.sh format -t %s -c FILE", b.clusterID)
	line("  bin/kafka-server-start.sh FILE")
	line("  bin/kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --create --topic hello --partitions 3")
	if b.http != config.HTTPOff {
		url := map[string]string{
			"SSL":            "--cacert CA.pem --cert CLIENT.pem https://",
			"SASL_SSL":       "--cacert CA.pem -u USER https://",
			"SASL_PLAINTEXT": "-u USER http://",
		}[b.security]
		if url == "" {
			url = "http://"
		}
		line("")
		line("To see the cluster's metadata, run: curl %s%s/get_metadata", url, b.advertise)
	}
	if b.newDir && b.level < records.LatestMetadataVersion {
		release, _, _ := strings.Cut(records.LatestMetadataVersion.String(), "-")
		line("")
		line("A new cluster starts at metadata.version %v, for older brokers. Once all nodes support %s, upgrade it:",
			b.level, release)
		line("")
		line("  bin/kafka-features.sh --bootstrap-controller %s upgrade --release-version %s", b.advertise, release)
	}
	return text.String()
}

// brokerProperties returns the properties of a single broker on this machine. The three lines on
// internal topics are for clusters of fewer than three brokers. With Kafka's defaults, the topics
// of consumer groups and transactions could not be created there.
func (b banner) brokerProperties() []string {
	broker := b.nodeID + 100
	if broker < 0 { // int32 overflow
		broker = b.nodeID - 100
	}
	properties := []string{
		"process.roles=broker",
		fmt.Sprintf("node.id=%d", broker),
		"listeners=PLAINTEXT://127.0.0.1:9092",
		"controller.listener.names=" + b.listenerName,
		"controller.quorum.bootstrap.servers=" + b.advertise,
		fmt.Sprintf("log.dirs=kafka-data/%d", broker),
		"offsets.topic.replication.factor=1",
		"transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1",
	}
	if b.security == "" || b.security == "PLAINTEXT" {
		return properties
	}
	properties = append(properties,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,"+b.listenerName+":"+b.security)
	if b.security == "SSL" {
		properties = append(properties, "ssl.keystore.type=PEM", "ssl.keystore.location=BROKER.pem")
	} else {
		properties = append(properties,
			"sasl.mechanism.controller.protocol=SCRAM-SHA-512",
			config.PrefixOf(b.listenerName)+"scram-sha-512.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule "+
				`required username="USER" password="PASSWORD";`)
	}
	if strings.HasSuffix(b.security, "SSL") {
		properties = append(properties, "ssl.truststore.type=PEM", "ssl.truststore.location=CA.pem")
	}
	return properties
}
