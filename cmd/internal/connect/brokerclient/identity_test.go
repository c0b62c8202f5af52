package brokerclient_test

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/image"
	"yakt/records"
)

const ourCluster = "OurClusterAAAAAAAAAAAA"

// registry is a brokerclient.Cluster.
type registry struct{ img *image.Image }

func (r registry) ClusterID() string   { return ourCluster }
func (r registry) Image() *image.Image { return r.img }

// clusterOf returns a cluster in which some brokers are registered.
func clusterOf(brokers ...*image.Broker) registry {
	edit := new(image.Image).Edit()
	for i, b := range brokers {
		edit.Replay(&records.RegisterBroker{
			BrokerID: b.ID, IncarnationID: b.IncarnationID, EndPoints: b.EndPoints, Fenced: b.Fenced,
		}, int64(i))
	}
	return registry{edit.Image()}
}

// otherBrokerAt is brokerAt for broker 102.
func otherBrokerAt(listeners ...records.Endpoint) *image.Broker {
	b := brokerAt(listeners...)
	b.ID = 102
	return b
}

// serverKind is what a mockServer can show about itself.
type serverKind string

const (
	// kafka44 checks the ids in ApiVersions.
	kafka44 serverKind = "Kafka 4.4"
	// kafka43 tells its cluster, and describes only its own configs.
	kafka43 serverKind = "Kafka 4.3"
	// describeOnly is a kafka43 with an authorizer that allows Describe on the cluster, but not DescribeConfigs.
	describeOnly serverKind = "Kafka 4.3 that allows only Describe"
	// noPermission is a kafka43 with an authorizer that allows nothing on the cluster.
	noPermission serverKind = "Kafka 4.3 that allows nothing"
	// gateway answers ApiVersions itself, and hangs up on other requests since its broker is dead.
	gateway serverKind = "a gateway"
)

// mockServer is the Kafka server behind a mockListener. believedOnlyForItself in integration/apache
// checks that Apache's brokers show who they are in this way.
type mockServer struct {
	kind    serverKind
	cluster string
	id      int32
	// alternate gets every second connection, as behind a load balancer. It may be nil.
	alternate *mockServer

	connections atomic.Int32
	// denials counts the lines that its authorizer has logged.
	denials atomic.Int32
}

func listenerOf(kind serverKind, cluster string, id int32) *mockListener {
	return &mockListener{server: &mockServer{kind: kind, cluster: cluster, id: id}}
}

// forConnection returns the server that gets a new connection.
func (s *mockServer) forConnection() *mockServer {
	if s.connections.Add(1)%2 == 0 && s.alternate != nil {
		return s.alternate
	}
	return s
}

// complete adds to a response what depends on the server. It returns false if the server hangs up instead.
func (s *mockServer) complete(req kmsg.Request, resp kmsg.Response) bool {
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		s.apiVersions(req.(*kmsg.ApiVersionsRequest), resp)
		return true
	case *kmsg.DescribeClusterResponse:
		s.describeCluster(req.(*kmsg.DescribeClusterRequest), resp)
	case *kmsg.DescribeConfigsResponse:
		s.describeConfigs(req.(*kmsg.DescribeConfigsRequest), resp)
	case *kmsg.DescribeLogDirsResponse:
		resp.Dirs[0].Dir = fmt.Sprint("/data-of-", s.id)
	}
	return s.kind != gateway
}

func (s *mockServer) apiVersions(req *kmsg.ApiVersionsRequest, resp *kmsg.ApiVersionsResponse) {
	highest := int16(4)
	if s.kind == kafka44 {
		highest = 5
	}
	resp.ApiKeys = append(resp.ApiKeys,
		kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: highest},
		kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.DescribeCluster.Int16(), MaxVersion: 2},
		kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.DescribeConfigs.Int16(), MinVersion: 1, MaxVersion: 4},
	)

	switch {
	case req.Version > highest:
		resp.ErrorCode = kerr.UnsupportedVersion.Code
	case req.ClusterID != nil && (*req.ClusterID != s.cluster || req.NodeID != s.id):
		resp.ErrorCode = kerr.RebootstrapRequired.Code
	}
}

func (s *mockServer) describeCluster(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	resp.ClusterID = s.cluster
	if !req.IncludeClusterAuthorizedOperations {
		return
	}

	switch s.kind {
	case noPermission:
		s.denials.Add(1)
		resp.ClusterAuthorizedOperations = 0
	case describeOnly:
		resp.ClusterAuthorizedOperations = 1 << kmsg.ACLOperationDescribe
	default:
		resp.ClusterAuthorizedOperations = 1<<kmsg.ACLOperationDescribe | 1<<kmsg.ACLOperationDescribeConfigs
	}
}

func (s *mockServer) describeConfigs(req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	var resource kmsg.DescribeConfigsResponseResource
	switch {
	case s.kind == describeOnly || s.kind == noPermission:
		s.denials.Add(1)
		resource.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	case req.Resources[0].ResourceName != strconv.Itoa(int(s.id)):
		resource.ErrorCode = kerr.InvalidRequest.Code
	}
	resp.Resources = append(resp.Resources, resource)
}

// askAmong asks a broker for its disks, in a cluster with other brokers. It returns the path of the first one.
func askAmong(t *testing.T, b *image.Broker, others ...*image.Broker) (string, error) {
	t.Helper()
	l, _ := logDirs(t, "", "")
	l.Cluster = clusterOf(append(others, b)...)
	resp, err := l.AskDisks(t.Context(), b)
	if err != nil {
		return "", err
	}
	return resp.Dirs[0].Dir, nil
}

func TestAnswerOfAnotherServerDoesNotCount(t *testing.T) {
	for _, stranger := range []*mockListener{
		listenerOf(kafka44, ourCluster, 102),
		listenerOf(kafka43, ourCluster, 102),
		listenerOf(kafka44, "another", 101),
		listenerOf(kafka43, "another", 101),
		listenerOf(noPermission, "another", 101),
	} {
		s := stranger.server
		t.Run(fmt.Sprint(s.kind, " ", s.cluster, " ", s.id), func(t *testing.T) {
			wrong := stranger.start(t, "A", plaintext)
			_, err := askAmong(t, brokerAt(wrong))
			cmdtest.CheckRefused(t, err, fmt.Sprint("another broker answers at 127.0.0.1:", wrong.Port), "advertised.listeners")

			right := listenerOf(s.kind, ourCluster, 101).start(t, "B", plaintext)
			if dir, err := askAmong(t, brokerAt(wrong, right)); dir != "/data-of-101" {
				t.Errorf("with a second listener, the answer is %q: %v", dir, err)
			}
		})
	}
}

func TestSharedAddressCountsOnlyWithProof(t *testing.T) {
	for kind, proves := range map[serverKind]bool{kafka44: true, kafka43: true, describeOnly: false, noPermission: false} {
		t.Run(string(kind), func(t *testing.T) {
			shared := listenerOf(kind, ourCluster, 101).start(t, "LOCAL", plaintext)
			own := listenerOf(kind, ourCluster, 102).start(t, "MAIN", plaintext)
			local := brokerAt(shared)
			remote := otherBrokerAt(shared, own)

			_, err := askAmong(t, local, remote)
			if !proves {
				cmdtest.CheckRefused(t, err, "broker 102", "advertised.listeners")
			} else if err != nil {
				t.Errorf("the broker that runs there is not believed: %v", err)
			}

			local.Fenced = true // it still runs, and has an address of its own
			local.EndPoints = append(local.EndPoints, records.Endpoint{Name: "MAIN", Host: "elsewhere"})
			if dir, err := askAmong(t, remote, local); dir != "/data-of-102" {
				t.Errorf("the answer for broker 102 is %q: %v", dir, err)
			}
			if dir, err := askAmong(t, otherBrokerAt(shared), local); err == nil {
				t.Errorf("without an address of its own, the answer for broker 102 is %q", dir)
			}
		})
	}
}

func TestBrokerAtTheAddressOfADeadOneIsAskedOnlyForItself(t *testing.T) {
	at := listenerOf(describeOnly, ourCluster, 102).start(t, "A", plaintext)
	dead := brokerAt(at)
	dead.Fenced = true
	successor := otherBrokerAt(at)

	if _, err := askAmong(t, successor, dead); err != nil {
		t.Errorf("the successor is not believed: %v", err)
	}
	if dir, err := askAmong(t, dead, successor); err == nil {
		t.Errorf("the answer for the dead broker is %q", dir)
	}
}

func TestProofHoldsForOneConnection(t *testing.T) {
	for _, kind := range []serverKind{kafka44, kafka43} {
		balancer := listenerOf(kind, ourCluster, 101)
		balancer.server.alternate = listenerOf(kind, ourCluster, 102).server
		b := brokerAt(balancer.start(t, "A", plaintext))
		l, _ := logDirs(t, "", "")
		l.Close() // Each request gets a new connection.

		var answers []string
		for range 4 {
			if resp, err := l.AskDisks(t.Context(), b); err == nil {
				answers = append(answers, resp.Dirs[0].Dir)
			}
		}
		if fmt.Sprint(answers) != "[/data-of-101 /data-of-101]" {
			t.Errorf("%s: the answers are %v, expected the two of broker 101", kind, answers)
		}
	}
}

func TestOlderBrokerIsBelievedWithoutANewPermission(t *testing.T) {
	for kind, wantDenials := range map[serverKind]int32{describeOnly: 0, noPermission: 1} {
		listener := listenerOf(kind, ourCluster, 101)
		b := brokerAt(listener.start(t, "A", plaintext))
		l, _ := logDirs(t, "", "")
		for range 10 {
			if _, err := l.AskDisks(t.Context(), b); err != nil {
				t.Fatalf("%s: %v", kind, err)
			}
		}
		if got := listener.server.denials.Load(); got != wantDenials {
			t.Errorf("%s has logged %d denials, expected %d", kind, got, wantDenials)
		}
	}
}
