package node

// This file has the text that a server prints once it is up. It shows the server's addresses, a first command, and how to
// connect the first broker of a cluster. Without TLS and SASL it fits on a screen of 24 lines. Scripts may read the lines
// `address` and `cluster id`, so their names and format never change.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/raftlog"
	"yakt/records"
	"yakt/records/text/shell"
	"yakt/wire/sasl"
)

const (
	// replayTimeout is how long Banner waits to learn whether the cluster has brokers.
	replayTimeout = 500 * time.Millisecond
	// replayPollInterval is how often it checks during that wait.
	replayPollInterval = 2 * time.Millisecond

	// brokerIDDistance is how far the id that is suggested for a broker is from that of this controller.
	brokerIDDistance = 100
	// defaultBrokerPort is the port that is suggested for a broker, unless this controller uses it.
	defaultBrokerPort = 9092
)

// singleReplica has the properties for clusters of fewer than three brokers. With Kafka's defaults, the topics of
// consumer groups, share groups and transactions could not be created there.
var singleReplica = []string{
	"offsets.topic.replication.factor=1",
	"transaction.state.log.replication.factor=1",
	"transaction.state.log.min.isr=1",
	"share.coordinator.state.topic.replication.factor=1",
	"share.coordinator.state.topic.min.isr=1",
}

// banner has the facts from which the text is written.
type banner struct {
	settings config.Settings
	// listen is the address of the open port.
	listen string
	// health is the separate address for health checks. It is empty if there is none.
	health    string
	clusterID string
	// newDir says that the data directory was empty.
	newDir bool

	// needsBroker says that the cluster is known to have no broker, and was not migrated or restored.
	needsBroker bool
	// hasDummies says that the cluster has brokers of --dummy-brokers, perhaps from an earlier start.
	hasDummies bool
	// controllers has the ids of all known controllers, which a broker must not use. An id may occur repeatedly.
	controllers []int32
	// otherVoters has the addresses of the other controllers by their ids, as far as they are known.
	otherVoters map[int32]string
	// level is the metadata.version that the cluster has, or is about to get.
	level records.MetadataVersion
	// minISR is the min.insync.replicas that the cluster stores as the default of all brokers. It may be empty.
	minISR string
}

// Banner returns the text for the operator who has started the node. It may wait for replayTimeout.
func (n *Node) Banner() string {
	b := banner{
		settings:    n.settings,
		listen:      n.Addr(),
		health:      n.HealthAddr(),
		clusterID:   n.log.ClusterID(),
		newDir:      n.newDir,
		needsBroker: n.needsBroker(),
	}
	voters := n.log.Voters()
	img := n.controller.Image()
	b.setControllers(voters, img)
	b.setClusterDefaults(img)
	b.hasDummies = n.controller.HostsDummyBrokers()
	return b.String()
}

// needsBroker reports whether the operator has yet to connect the first broker. It waits briefly for the replay of
// the log. In doubt it reports false: advice on formatting a broker could harm a cluster that is in use.
func (n *Node) needsBroker() bool {
	// A node that has just created its cluster alone has no earlier records to wait for.
	startsAlone := len(n.settings.Peers) == 0 && len(n.settings.Voters) <= 1
	createdCluster := n.newDir && !n.settings.TakeOver && startsAlone

	deadline := time.Now().Add(replayTimeout)
	for {
		// The image is loaded second, so that it has all that was replayed.
		imageComplete := createdCluster || n.log.Replayed()
		img := n.controller.Image()

		// A continuation in the log shows a migration or a restore.
		if img.NumBrokers() > 0 || img.ContinuationAfter(0) != nil {
			return false
		}
		if imageComplete {
			return true
		}
		if time.Now().After(deadline) {
			return false
		}
		<-time.After(replayPollInterval)
	}
}

// setControllers collects the controllers from the settings, the voters of the log and the registrations in the
// image. An address in the log replaces one in the settings.
func (b *banner) setControllers(voters []records.Voter, img *image.Image) {
	b.otherVoters = map[int32]string{}
	for _, peer := range slices.Concat(b.settings.Peers, b.settings.Voters) {
		b.controllers = append(b.controllers, peer.NodeID)
		b.otherVoters[peer.NodeID] = peer.Addr
	}
	for _, voter := range voters {
		b.controllers = append(b.controllers, voter.ID)
		b.otherVoters[voter.ID] = peers.AddrOf(voter)
	}
	delete(b.otherVoters, b.settings.NodeID)
	delete(b.otherVoters, raftlog.AnyNode) // A peer without an id may be this node.

	for registered := range img.Controllers() {
		b.controllers = append(b.controllers, registered.ControllerID)
	}
}

// setClusterDefaults sets the metadata.version and the stored min.insync.replicas.
func (b *banner) setClusterDefaults(img *image.Image) {
	if img.MetadataVersion() != 0 {
		b.level = img.MetadataVersion()
		b.minISR, _ = img.Config(image.ConfigBroker, "", configs.MinISR)
		return
	}

	// The first records are not written yet, so the settings tell what they will hold. They store a
	// min.insync.replicas if eligible leader replicas (KIP-966) are on.
	b.level = b.settings.MetadataVersion
	for _, feature := range records.FeatureDefaults(b.level) {
		if feature.Name == records.FeatureELRVersion && feature.Level > 0 {
			b.minISR = fmt.Sprint(b.settings.FirstMinISR())
		}
	}
}

// lineWriter builds a text line by line.
type lineWriter struct {
	text strings.Builder
}

// line adds a formatted line.
func (w *lineWriter) line(format string, args ...any) { fmt.Fprintf(&w.text, format+"\n", args...) }

// indented adds an indented line for each of some texts.
func (w *lineWriter) indented(lines []string) {
	for _, text := range lines {
		w.line("  %s", text)
	}
}

// String returns the whole text.
func (b banner) String() string {
	var w lineWriter
	b.writeAddresses(&w)
	w.line("  try next    %s", b.nextCommand())
	if b.needsBroker {
		b.writeFirstBroker(&w)
	}
	if b.needsBroker && b.newDir && b.minISR != "" {
		w.line("The cluster-wide min.insync.replicas=%s overrides the brokers' static config.", b.minISR)
	}
	return w.text.String()
}

// writeAddresses writes where the node listens, where its data is, and to which cluster it belongs.
func (b banner) writeAddresses(w *lineWriter) {
	settings := b.settings
	protocols := "Kafka and HTTP"
	if settings.HTTP == config.HTTPOff {
		protocols = "Kafka"
	}
	dirState := "existing"
	if b.newDir {
		dirState = "new"
	}

	w.line("YAKt controller %d is up and serves %s.", settings.NodeID, protocols)
	w.line("  address     %s", b.listen)
	if settings.Advertise != b.listen {
		w.line("  advertised  %s", settings.Advertise)
	}
	if settings.HTTP != config.HTTPOff {
		scheme := "http"
		if config.UsesTLS(settings.Protocol) {
			scheme = "https"
		}
		w.line("  web page    %s://%s/", scheme, settings.Advertise)
	}
	if b.health != "" {
		w.line("  health      %s", b.health)
	}
	for _, listener := range settings.OtherListeners {
		w.line("  listener    %s://%s (%s)", listener.ListenerName, listener.Advertise, listener.Protocol)
	}
	w.line("  data        %s (%s)", settings.DataDir, dirState)
	w.line("  cluster id  %s", b.clusterID)
	if b.hasDummies {
		w.line("  brokers     simulated (--dummy-brokers); they store no messages")
	}
}

// nextCommand returns a command that shows the state of the cluster.
func (b banner) nextCommand() string {
	name := "status"
	if b.settings.HTTP == config.HTTPOff {
		name = "quorum status" // It needs only Kafka's protocol.
	}

	flags := []string{"--server=" + b.settings.Advertise}
	if b.settings.Uses("SSL") || b.settings.Uses("SASL") {
		flags = append(flags, "--command-config=CLIENT.properties")
	}
	return shell.Command(name, nil, flags...)
}

// writeFirstBroker writes the properties and the commands with which the operator starts a broker.
func (b banner) writeFirstBroker(w *lineWriter) {
	// The name of a metadata.version, such as 4.0-IV3, begins with Kafka's release.
	release, _, _ := strings.Cut(b.level.String(), "-")
	w.line("")
	w.line("To connect a broker of Kafka %s or later, save this as broker.properties:", release)
	w.indented(b.brokerProperties())

	clusterID := shell.Word(config.ClusterIDArgument(b.clusterID))
	w.line("Then run these commands in Kafka's directory:")
	w.line("  bin/kafka-storage.sh format -t %s -c broker.properties", clusterID)
	w.line("  bin/kafka-server-start.sh broker.properties")
}

// brokerProperties returns the lines of the properties file of a broker on this machine.
func (b banner) brokerProperties() []string {
	brokerID := b.freeBrokerID()
	controllerAddrs := map[int32]string{b.settings.NodeID: b.settings.Advertise}
	maps.Copy(controllerAddrs, b.otherVoters)
	bootstrapServers := slices.Sorted(maps.Values(controllerAddrs))

	properties := []string{
		"process.roles=broker",
		fmt.Sprintf("node.id=%d", brokerID),
		fmt.Sprintf("log.dirs=kafka-data/%d", brokerID),
		"controller.quorum.bootstrap.servers=" + strings.Join(bootstrapServers, ","),
	}
	properties = append(properties, b.brokerListenerProperties()...)
	properties = append(properties, b.brokerSecurityProperties()...)

	// Only a single controller assumes that this broker will be the only one.
	if len(b.otherVoters) == 0 {
		return append(properties, singleReplica...)
	}
	properties = append(properties, "# For a trial with fewer than three brokers, uncomment these:")
	for _, property := range singleReplica {
		properties = append(properties, "#"+property)
	}
	return properties
}

// brokerListenerProperties returns the properties that name the broker's own listener, and that of the controllers.
func (b banner) brokerListenerProperties() []string {
	// Kafka refuses a broker whose own listener has the name of the controllers' listener.
	ofControllers := b.settings.ListenerName
	own := config.Plaintext
	if ofControllers == own {
		own = "BROKER"
	}

	properties := []string{
		fmt.Sprintf("listeners=%s://127.0.0.1:%d", own, b.freeBrokerPort()),
		"controller.listener.names=" + ofControllers,
	}
	if own != config.Plaintext {
		properties = append(properties, "inter.broker.listener.name="+own)
	}

	// Without a map, Kafka takes the name of a protocol for that protocol, and other controller listeners for PLAINTEXT.
	protocol := cmp.Or(b.settings.Protocol, config.Plaintext)
	if protocol != config.Plaintext || slices.Contains(plan.SecurityProtocols[:], ofControllers) {
		properties = append(properties,
			fmt.Sprintf("listener.security.protocol.map=%s:PLAINTEXT,%s:%s", own, ofControllers, protocol))
	}
	return properties
}

// freeBrokerPort returns a port that no known controller uses.
func (b banner) freeBrokerPort() int {
	addrs := append(slices.Collect(maps.Values(b.otherVoters)), b.listen, b.health)
	for _, listener := range b.settings.AllListeners() {
		addrs = append(addrs, listener.Addr, listener.Advertise)
	}

	port := defaultBrokerPort
	hasPort := func(addr string) bool { return strings.HasSuffix(addr, fmt.Sprintf(":%d", port)) }
	for slices.ContainsFunc(addrs, hasPort) {
		port++
	}
	return port
}

// freeBrokerID returns a valid node id that no known controller has.
func (b banner) freeBrokerID() int32 {
	id := b.settings.NodeID + brokerIDDistance
	if id < 0 { // The sum has overflowed.
		id = b.settings.NodeID - brokerIDDistance
	}

	for id == b.settings.NodeID || slices.Contains(b.controllers, id) {
		id++
		if id < 0 { // After the largest id, the search goes on at the smallest.
			id = 0
		}
	}
	return id
}

// brokerSecurityProperties returns the properties that a broker needs for the TLS and SASL of this node's listener.
// They have placeholders for files and credentials.
func (b banner) brokerSecurityProperties() []string {
	protocol := b.settings.Protocol
	if protocol == "" || protocol == "PLAINTEXT" {
		return nil
	}

	// The broker proves who it is with a certificate, or else with a login.
	var properties []string
	if protocol == "SSL" {
		properties = append(properties, "ssl.keystore.type=PEM", "ssl.keystore.location=BROKER.pem")
	} else {
		properties = b.brokerLoginProperties()
	}

	if config.UsesTLS(protocol) {
		properties = append(properties, "ssl.truststore.type=PEM", "ssl.truststore.location=CA.pem")
	}
	return properties
}

// brokerLogins has a login module with placeholders for each mechanism, in the order in which they are suggested.
var brokerLogins = []struct{ mechanism, module string }{
	{sasl.ScramSHA512, `scram.ScramLoginModule required username="USER" password="PASSWORD";`},
	{sasl.ScramSHA256, `scram.ScramLoginModule required username="USER" password="PASSWORD";`},
	{sasl.OAuthBearer, `oauthbearer.OAuthBearerLoginModule required clientId="CLIENT_ID" clientSecret="SECRET";`},
	{sasl.Plain, `plain.PlainLoginModule required username="USER" password="PASSWORD";`},
}

// brokerLoginProperties returns the properties with which a broker logs in by a mechanism that this node's listener accepts.
func (b banner) brokerLoginProperties() []string {
	const javaPackage = "org.apache.kafka.common.security."
	listenerName := b.settings.ListenerName
	enabled := config.SplitList(b.settings.OfListener(listenerName)["sasl.enabled.mechanisms"])

	for _, login := range brokerLogins {
		if !slices.Contains(enabled, login.mechanism) {
			continue
		}

		prefix := config.PrefixOf(listenerName) + strings.ToLower(login.mechanism) + "."
		properties := []string{
			"sasl.mechanism.controller.protocol=" + login.mechanism,
			prefix + "sasl.jaas.config=" + javaPackage + login.module,
		}
		if login.mechanism == sasl.OAuthBearer {
			properties = append(properties,
				prefix+"sasl.login.callback.handler.class="+javaPackage+"oauthbearer.OAuthBearerLoginCallbackHandler",
				"sasl.oauthbearer.token.endpoint.url=TOKEN_URL")
		}
		return properties
	}
	return nil
}
