package config_test

import (
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
)

// stockFile has the keys and values of Apache Kafka 4.3's config/controller.properties.
const stockFile = `
# a comment
process.roles=controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=CONTROLLER://:9093
advertised.listeners=CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,\
  SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-controller-logs
num.partitions=1
num.recovery.threads.per.data.dir=2
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

func TestStockControllerFileIsAccepted(t *testing.T) {
	s := cmdtest.Settings(t, stockFile)
	if s.Addr != ":9093" || s.Advertise != "localhost:9093" || s.DataDir != "/tmp/kraft-controller-logs" ||
		s.MaxFrameBytes != 104857600 {
		t.Errorf("%+v", s)
	}
	want := []string{"log.retention.check.interval.ms", "num.io.threads", "num.network.threads",
		"num.recovery.threads.per.data.dir", "offsets.topic.replication.factor", "socket.receive.buffer.bytes",
		"socket.send.buffer.bytes", "transaction.state.log.min.isr", "transaction.state.log.replication.factor"}
	if !slices.Equal(s.Ignored, want) {
		t.Errorf("ignored keys %q, want %q", s.Ignored, want)
	}
}

// TestKeysForBrokersAreIgnored has a file that secures the listeners of the brokers only. Apache's
// controllers start with it.
func TestKeysForBrokersAreIgnored(t *testing.T) {
	const file = `
listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL
ssl.keystore.location=/etc/kafka/broker.p12
ssl.client.auth=required
sasl.enabled.mechanisms=GSSAPI
sasl.kerberos.service.name=kafka
`
	s := cmdtest.Settings(t, file)
	want := []string{
		"sasl.enabled.mechanisms", "sasl.kerberos.service.name", "ssl.client.auth", "ssl.keystore.location",
	}
	if !slices.Equal(s.Ignored, want) {
		t.Errorf("ignored keys %q, want %q", s.Ignored, want)
	}
}

func TestAuthorizerComesFromThreeKeys(t *testing.T) {
	const class = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
	admin, stranger := access.Caller{Principal: "User:admin"}, access.Caller{Principal: "User:alice"}
	for _, test := range []struct {
		file                 string
		forAdmin, forAnother bool
	}{
		{"", true, true},
		{class, false, false},
		{class + "super.users=User:root;User:admin", true, false},
		{class + "allow.everyone.if.no.acl.found=True", true, true},
	} {
		a := cmdtest.Settings(t, test.file).Authorizer
		allowed := func(from access.Caller) bool {
			return a.Allowed(new(image.Image).Edit().Image(), from, access.Alter, access.Cluster)
		}
		if allowed(admin) != test.forAdmin || allowed(stranger) != test.forAnother {
			t.Errorf("%s\nallows %v to User:admin and %v to others", test.file, allowed(admin), allowed(stranger))
		}
	}
	_, err := cmdtest.ParseSettings(t, class+"super.users=admin")
	cmdtest.CheckRefused(t, err, "super.users", "User:admin")
}

func TestValuesOutOfRangeAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"node.id=one":                                       "not a whole number",
		"node.id=-1":                                        "at least 0",
		"num.partitions=0":                                  "at least 1",
		"num.partitions=":                                   "has no value",
		"default.replication.factor=32768":                  "at most 32767",
		"broker.session.timeout.ms=0":                       "at least 1",
		"leader.imbalance.check.interval.seconds=0":         "at least 1",
		"unclean.leader.election.enable=yes":                "use true or false",
		"process.roles=broker,controller":                   "docs/migrate/combined-nodes.md",
		"listeners=127.0.0.1:9093":                          "NAME://HOST:PORT",
		"listeners=CONTROLLER://127.0.0.1":                  "HOST:PORT",
		"listeners=CONTROLLER://h:1,CONTROLLER://h:2":       "CONTROLLER is listed twice",
		"listeners=PLAINTEXT://127.0.0.1:9092":              "not the controller listener",
		"listener.security.protocol.map=CONTROLLER":         "LISTENER:PROTOCOL",
		"controller.quorum.voters=1/127.0.0.1:5010":         "ID@HOST:PORT",
		"controller.quorum.bootstrap.servers=127.0.0.1":     "HOST:PORT",
		"metadata.log.max.record.bytes.between.snapshots=0": "at least 1",
		"log.retention.ms=abc":                              `cannot be "abc": it must be a whole number`,
		"log.retention.ms=":                                 "has no value",
		"log.retention.hours=4294967296":                    "a whole number of 32 bits, -1 or more",
		"log.roll.hours=0":                                  "1 or more",
		"log.segment.bytes=-5":                              "1048576 or more",
		"log.cleanup.policy=delet":                          "a list of any of compact, delete",
		"compression.type=zip":                              "one of uncompressed",
	} {
		t.Run(line, func(t *testing.T) {
			key, _, _ := strings.Cut(line, "=")
			_, err := cmdtest.ParseSettings(t, line)
			cmdtest.CheckRefused(t, err, key, want)
		})
	}
}

func TestQuorumOfOnlyThisNodeIsAccepted(t *testing.T) {
	for _, line := range []string{
		"controller.quorum.voters=1@localhost:5010",
		"controller.quorum.bootstrap.servers=localhost:5010",
	} {
		if s := cmdtest.Settings(t, line); s.Voters != nil || s.Peers != nil {
			t.Errorf("%s: voters %v, peers %v", line, s.Voters, s.Peers)
		}
	}
	cmdtest.Settings(t, "controller.quorum.voters=3@k3.example.net:5010",
		"-i", "3", "-a", ":5010", "--advertise", "K3.example.net:5010")
}

func TestVotersOfTheFileAreParsed(t *testing.T) {
	const file = `
controller.quorum.voters=1@localhost:5010, 2@k2.example.net:5010,3@k3.example.net:5010
controller.quorum.bootstrap.servers=k9.example.net:5010
`
	want := []raftlog.Peer{{NodeID: 1, Addr: "localhost:5010"}, {NodeID: 2, Addr: "k2.example.net:5010"},
		{NodeID: 3, Addr: "k3.example.net:5010"}}
	s := cmdtest.Settings(t, file)
	if err := s.CheckFirstStart(); !slices.Equal(s.Voters, want) || s.Peers != nil || err != nil {
		t.Errorf("voters %v, peers %v, %v", s.Voters, s.Peers, err)
	}
	s = cmdtest.Settings(t, file, "-e", "2/k2.example.net:5010") // overrides the file
	if s.Voters != nil || !slices.Equal(s.Peers, want[1:2]) {
		t.Errorf("with -e: voters %v, peers %v", s.Voters, s.Peers)
	}
}

// With data, these nodes start. The check is only for empty directories.
func TestFirstStartNeedsThisNodeInTheVoters(t *testing.T) {
	for line, want := range map[string]string{
		"controller.quorum.voters=2@127.0.0.1:5020":                  "add 1@127.0.0.1:5010",
		"controller.quorum.voters=2@127.0.0.1:5020,3@127.0.0.1:5030": "does not list this node",
		"controller.quorum.voters=1@127.0.0.1:6000,2@127.0.0.1:5020": "node 1 at 127.0.0.1:6000, but this node 1 uses",
	} {
		s := cmdtest.Settings(t, line)
		cmdtest.CheckRefused(t, s.CheckFirstStart(), "controller.quorum.voters", want)
	}
	single := cmdtest.Settings(t, "")
	if err := single.CheckFirstStart(); err != nil {
		t.Error("without a list:", err)
	}
}

func TestBootstrapServersArePeers(t *testing.T) {
	s := cmdtest.Settings(t, "controller.quorum.bootstrap.servers=localhost:5010,k2.example.net:5010,k3.example.net:5010")
	want := []raftlog.Peer{
		{NodeID: raftlog.AnyNode, Addr: "k2.example.net:5010"}, {NodeID: raftlog.AnyNode, Addr: "k3.example.net:5010"},
	}
	if !slices.Equal(s.Peers, want) {
		t.Errorf("peers %v, want %v", s.Peers, want)
	}
}

func TestContradictoryVotersAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"controller.quorum.voters=1@127.0.0.1:6000":                  "correct the list",
		"controller.quorum.voters=1@127.0.0.1:5010,1@127.0.0.1:5020": "node 1 twice",
		"controller.quorum.voters=1@127.0.0.1:5010,2@127.0.0.1:5010": "127.0.0.1:5010 twice",
	} {
		_, err := cmdtest.ParseSettings(t, line)
		cmdtest.CheckRefused(t, err, "controller.quorum.voters", want)
	}
}

func TestDataDirectoryKeysHaveKafkasPrecedence(t *testing.T) {
	for file, want := range map[string]string{
		"log.dir=/a":                                  "/a",
		"log.dir=/a\nlog.dirs=/b, /c":                 "/b",
		"log.dirs=/b\nmetadata.log.dir=/m\nlog.dir=/": "/m",
	} {
		if s := cmdtest.Settings(t, file); s.DataDir != want {
			t.Errorf("%q selects the directory %q, want %q", file, s.DataDir, want)
		}
	}
}

func TestVariablesAreNotExpanded(t *testing.T) {
	t.Setenv("VOLUME_NAME", "expanded")
	if s := cmdtest.Settings(t, "log.dirs=/data/${VOLUME_NAME}"); s.DataDir != "/data/${VOLUME_NAME}" {
		t.Errorf("data directory %q", s.DataDir)
	}
}

func TestSmallSegmentsFromAFileOfKafka39AreAccepted(t *testing.T) {
	cmdtest.Settings(t, "log.segment.bytes=100000")
}
