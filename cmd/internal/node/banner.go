package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/raftlog"
	"yakt/records"
)

// banner is the text that a server prints once it is up. It shows the server's addresses, and
// how to connect the first broker of a cluster.
//
// Scripts may read the lines `address` and `cluster id`, so their names and format never change.
type banner struct {
	settings  config.Settings
	listen    string // the address of the open port
	health    string // the address for health checks, or empty
	clusterID string
	newDir    bool // the data directory was empty

	needsBroker bool             // the cluster is known to have no broker, and was not migrated or restored
	controllers []int32          // their ids
	otherVoters map[int32]string // the addresses of the other controllers, as far as they are known
	level       records.MetadataVersion
	minISR      string // the stored default of all brokers, or empty
}

// replayTimeout is how long Banner waits to learn whether the cluster has brokers.
const replayTimeout = 500 * time.Millisecond

// needsBroker reports whether the operator has yet to connect the first broker. In doubt it reports
// false: advice on formatting a broker could harm a cluster that is in use.
func (n *Node) needsBroker() bool {
	s := n.settings
	created := n.newDir && !s.TakeOver && len(s.Peers) == 0 && len(s.Voters) <= 1
	deadline := time.Now().Add(replayTimeout)
	for {
		known := created || n.log.Replayed()
		if img := n.controller.Image(); img.NumBrokers() > 0 || img.ContinuationAfter(0) != nil {
			return false
		}
		if known || time.Now().After(deadline) {
			return known
		}
		<-time.After(2 * time.Millisecond)
	}
}

// Banner returns the text for the operator who has started the node.
func (n *Node) Banner() string {
	s := n.settings
	b := banner{
		settings:    s,
		listen:      n.Addr(),
		health:      n.HealthAddr(),
		clusterID:   n.log.ClusterID(),
		newDir:      n.newDir,
		level:       s.MetadataVersion,
		needsBroker: n.needsBroker(),
		otherVoters: map[int32]string{},
	}
	for _, p := range slices.Concat(s.Peers, s.Voters) {
		b.controllers, b.otherVoters[p.NodeID] = append(b.controllers, p.NodeID), p.Addr
	}
	for _, v := range n.log.Voters() {
		b.controllers = append(b.controllers, v.ID)
		b.otherVoters[v.ID] = peers.AddrOf(v)
	}
	delete(b.otherVoters, s.NodeID)
	delete(b.otherVoters, raftlog.AnyNode) // such a peer may be this node
	img := n.controller.Image()
	for c := range img.Controllers() {
		b.controllers = append(b.controllers, c.ControllerID)
	}
	if level := img.MetadataVersion(); level != 0 {
		b.level = level
		b.minISR, _ = img.Config(image.ConfigBroker, "", configs.MinISR)
		return b.String()
	}
	for _, f := range records.FeatureDefaults(b.level) { // the first records are not written yet
		if f.Name == records.FeatureELRVersion && f.Level > 0 {
			b.minISR = fmt.Sprint(s.MinISR)
		}
	}
	return b.String()
}

func (b banner) String() string {
	s := b.settings
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }

	protocols := "Kafka and HTTP"
	if s.HTTP == config.HTTPOff {
		protocols = "Kafka"
	}
	dirState := "existing"
	if b.newDir {
		dirState = "new"
	}
	line("YAKt controller %d is up and serves %s.", s.NodeID, protocols)
	line("")
	line("  address     %s", b.listen)
	if s.Advertise != b.listen {
		line("  advertised  %s", s.Advertise)
	}
	if b.health != "" {
		line("  health      %s", b.health)
	}
	for _, l := range s.Others {
		line("  listener    %s://%s (%s)", l.ListenerName, l.Advertise, l.Protocol)
	}
	line("  data        %s (%s)", s.DataDir, dirState)
	line("  cluster id  %s", b.clusterID)
	if b.needsBroker {
		line("")
		line("To connect a broker, put these lines into its properties file. Each node needs its own node.id.")
		line("")
		for _, property := range b.brokerProperties() {
			line("  %s", property)
		}
		if len(b.otherVoters) > 0 {
			line("")
			line("Consumer groups and transactions need three brokers. For a trial with fewer, add:")
			line("")
			for _, property := range singleReplica {
				line("  %s", property)
			}
		}
		line("")
		line("Then run these commands in the directory of Apache Kafka:")
		line("")
		line("  bin/kafka-storage.sh format -t %s -c FILE", query.ShellWord(config.ClusterIDArgument(b.clusterID)))
		line("  bin/kafka-server-start.sh FILE")
		line("  bin/kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --create --topic hello --partitions 3")
	}
	if s.HTTP != config.HTTPOff {
		url := map[string]string{
			"SSL":            "--cacert CA.pem --cert CLIENT.pem https://",
			"SASL_SSL":       "--cacert CA.pem -u USER https://",
			"SASL_PLAINTEXT": "-u USER http://",
		}[s.Protocol]
		if url == "" {
			url = "http://"
		}
		line("")
		line("To see the cluster's metadata, run: curl %s%s/get_metadata", url, s.Advertise)
	}
	if !b.needsBroker || !b.newDir {
		return text.String()
	}
	if b.minISR != "" {
		line("")
		line("The cluster stores min.insync.replicas=%s, which overrides the brokers' files. To change it:", b.minISR)
		line("")
		line("  bin/kafka-configs.sh --bootstrap-server 127.0.0.1:9092 --alter --entity-type brokers \\")
		line("    --entity-default --add-config min.insync.replicas=N")
	}
	if b.level < records.LatestMetadataVersion {
		release, _, _ := strings.Cut(records.LatestMetadataVersion.String(), "-")
		line("")
		line("A new cluster starts at metadata.version %v, for older brokers. Once all nodes support %s, upgrade it:",
			b.level, release)
		line("")
		line("  bin/kafka-features.sh --bootstrap-controller %s upgrade --release-version %s", s.Advertise, release)
	}
	return text.String()
}

// singleReplica is for clusters of fewer than three brokers. With Kafka's defaults, the topics of
// consumer groups and transactions could not be created there.
var singleReplica = []string{
	"offsets.topic.replication.factor=1",
	"transaction.state.log.replication.factor=1",
	"transaction.state.log.min.isr=1",
}

// brokerProperties returns the properties of a broker on this machine. Only a single controller
// assumes that it is the only one.
func (b banner) brokerProperties() []string {
	s := b.settings
	broker := s.NodeID + 100
	if broker < 0 { // int32 overflow
		broker = s.NodeID - 100
	}
	for broker == s.NodeID || slices.Contains(b.controllers, broker) {
		broker = max(broker+1, 0)
	}
	servers := map[int32]string{s.NodeID: s.Advertise}
	maps.Copy(servers, b.otherVoters)
	properties := []string{
		"process.roles=broker",
		fmt.Sprintf("node.id=%d", broker),
		"listeners=PLAINTEXT://127.0.0.1:9092",
		"controller.listener.names=" + s.ListenerName,
		"controller.quorum.bootstrap.servers=" + strings.Join(slices.Sorted(maps.Values(servers)), ","),
		fmt.Sprintf("log.dirs=kafka-data/%d", broker),
		// After a crash, producers wait until the followers fetch from the new leaders.
		"replica.fetch.backoff.ms=50",
		"replica.fetch.wait.max.ms=100",
	}
	if len(b.otherVoters) == 0 {
		properties = append(properties, singleReplica...)
	}
	if s.Protocol == "" || s.Protocol == "PLAINTEXT" {
		return properties
	}
	properties = append(properties,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,"+s.ListenerName+":"+s.Protocol)
	if s.Protocol == "SSL" {
		properties = append(properties, "ssl.keystore.type=PEM", "ssl.keystore.location=BROKER.pem")
	} else {
		properties = append(properties,
			"sasl.mechanism.controller.protocol=SCRAM-SHA-512",
			config.PrefixOf(s.ListenerName)+"scram-sha-512.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule "+
				`required username="USER" password="PASSWORD";`)
	}
	if strings.HasSuffix(s.Protocol, "SSL") {
		properties = append(properties, "ssl.truststore.type=PEM", "ssl.truststore.location=CA.pem")
	}
	return properties
}
