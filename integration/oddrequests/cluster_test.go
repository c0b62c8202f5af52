package oddrequests

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/records"
)

// superUser is the principal of most forwarded requests.
const superUser = "admin"

// responseTimeout is far above the longest wait that a request can ask for.
const responseTimeout = time.Minute

// rights says what the test's requests may do. The values are settings of the controller.
type rights []string

const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

var (
	withoutAuthorizer rights
	asSuperUser       = rights{authorizer, "super.users=User:ANONYMOUS;User:" + superUser}
	withoutAnyACL     = rights{authorizer}
)

// cluster is one controller with three brokers and some topics. The brokers have no goroutines and their
// sessions do not expire, so a seed repeats the same story.
type cluster struct {
	t       *testing.T
	program string
	addr    string
	dir     string
	yakt    *harness.Yakt
	// listener is the address of each broker and voter in a request. It belongs to the test.
	listener netip.AddrPort
	// conn is the connection for all requests, or nil.
	conn net.Conn

	// The remaining fields are what plausible requests refer to. repair updates them.
	epochs      map[int32]int64
	topic       topic
	token       []byte
	leaderEpoch int32
}

// topic is the answer of GET /v1/topics/NAME.
type topic struct {
	TopicID    records.UUID
	Partitions []partition
}

type partition struct {
	Leader, LeaderEpoch, PartitionEpoch int32
	Replicas, ISR                       []int32
}

// partition returns the first partition of the stable topic.
func (c *cluster) partition() partition { return c.topic.Partitions[0] }

// startCluster starts a controller on an empty directory, and fills it.
func startCluster(t *testing.T, program string, r rights) *cluster {
	t.Helper()
	c := &cluster{
		t: t, program: program, addr: harness.FreeAddr(t), dir: filepath.Join(harness.TempDir(t), "yakt"),
		listener: listenAndHangUp(t), epochs: map[int32]int64{},
	}
	t.Cleanup(c.disconnect)

	c.start(r)
	upgrade := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{
		Feature: records.FeatureMetadataVersion, MaxVersionLevel: int16(records.LatestMetadataVersion),
	}}}
	if _, err := c.request(upgrade); err != nil { // some requests need the latest version
		t.Fatal(err)
	}
	if err := c.repair(); err != nil {
		t.Fatal("fill the cluster:", err)
	}
	return c
}

// listenAndHangUp returns an address at which each connection is closed at once.
func listenAndHangUp(t *testing.T) netip.AddrPort {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	return netip.MustParseAddrPort(l.Addr().String())
}

// start runs the controller. It does not use harness.StartYakt, which would fail a test that wants to
// find a panic.
func (c *cluster) start(r rights) {
	c.t.Helper()
	args := []string{"server", "-a", c.addr, "-d", c.dir}
	common := []string{
		fmt.Sprint("node.id=", controllerID), "broker.session.timeout.ms=3600000", "yakt.early.fencing.enable=false",
		"delegation.token.secret.key=secret",
	}
	for _, setting := range append(common, r...) {
		args = append(args, "--override", setting)
	}

	process := harness.StartProcess(c.t, "yakt", exec.Command(c.program, args...))
	c.yakt = harness.Attach(c.t, process, c.addr, c.dir)
}

// repair brings back the brokers, the topics and the token that earlier requests have removed.
func (c *cluster) repair() error {
	for id := int32(1); id <= 3; id++ {
		if err := c.repairBroker(id); err != nil {
			return fmt.Errorf("broker %d: %w", id, err)
		}
	}

	create := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: stableTopic, NumPartitions: 2, ReplicationFactor: 3},
		{Topic: spareTopic, NumPartitions: 1, ReplicationFactor: 1},
	}}
	if _, err := c.request(create); err != nil {
		return err
	}

	token := &kmsg.CreateDelegationTokenRequest{Version: 1, MaxLifetimeMillis: -1}
	forwarded, err := c.request(envelope(superUser, withHeader(token, nil, token.AppendTo(nil))))
	if err != nil {
		return err
	}
	created, err := decodeResponse(token, forwarded.(*kmsg.EnvelopeResponse).ResponseData)
	if err != nil {
		return fmt.Errorf("response to CreateDelegationToken: %w", err)
	}
	c.token = created.(*kmsg.CreateDelegationTokenResponse).HMAC

	return c.readState()
}

// repairBroker registers a broker again unless it serves.
func (c *cluster) repairBroker(id int32) error {
	resp, err := c.request(c.heartbeat(id))
	if err != nil {
		return err
	}
	beat := resp.(*kmsg.BrokerHeartbeatResponse)
	if beat.ErrorCode == 0 && !beat.IsFenced && !beat.ShouldShutdown {
		return nil
	}

	if _, err := c.request(&kmsg.UnregisterBrokerRequest{BrokerID: id}); err != nil {
		return err
	}
	resp, err = c.request(c.registration(id))
	if err != nil {
		return err
	}
	c.epochs[id] = resp.(*kmsg.BrokerRegistrationResponse).BrokerEpoch

	_, err = c.request(c.heartbeat(id))
	return err
}

// readState reads the stable topic and the epoch of the leader.
func (c *cluster) readState() error {
	text, err := c.yakt.Get("/v1/topics/" + stableTopic)
	if err != nil {
		return err
	}
	c.topic = topic{}
	if err := json.Unmarshal(text, &c.topic); err != nil {
		return err
	}

	resp, err := c.request(&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: metadataTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
	}}})
	if err != nil {
		return err
	}
	c.leaderEpoch = resp.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].LeaderEpoch
	return nil
}

func directoryOf(node int32) [16]byte { return [16]byte{0: 1, 15: byte(node)} }

func (c *cluster) registration(id int32) *kmsg.BrokerRegistrationRequest {
	incarnation := [16]byte{0: 2, 15: byte(id)}
	return harness.Registration(c.yakt.ClusterID, id, c.listener.String(), incarnation, directoryOf(id))
}

func (c *cluster) heartbeat(id int32) *kmsg.BrokerHeartbeatRequest {
	const beyondTheLog = 1 << 40
	return &kmsg.BrokerHeartbeatRequest{BrokerID: id, BrokerEpoch: c.epochs[id], CurrentMetadataOffset: beyondTheLog}
}

// request sends a valid request and returns its response.
func (c *cluster) request(req kmsg.Request) (kmsg.Response, error) {
	data, err := c.exchangeValid(withHeader(req, new("test"), req.AppendTo([]byte{})))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return decodeResponse(req, data)
}

// servedAPIs returns the APIs as Apache's nodes see them: with Vote, and without those that only brokers serve.
func (c *cluster) servedAPIs(t *testing.T) []kmsg.ApiVersionsResponseApiKey {
	t.Helper()
	versions := kmsg.NewPtrApiVersionsRequest()
	data, err := c.exchangeValid(withHeader(versions, new("raft-client-50"), nil))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := decodeResponse(versions, data)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(*kmsg.ApiVersionsResponse).ApiKeys
}

// exchangeValid is exchange for a request that must be answered. The controller may have closed the
// connection after its last response, to send a client elsewhere. So a used one gets a second attempt.
func (c *cluster) exchangeValid(request []byte) ([]byte, error) {
	used := c.conn != nil
	response, err := c.exchange(request)
	if used && errors.Is(err, errClosed) {
		return c.exchange(request)
	}
	return response, err
}

// errClosed means that the controller has closed the connection instead of a response.
var errClosed = errors.New("the connection was closed")

// exchange sends one frame and returns the content of the next.
func (c *cluster) exchange(request []byte) (response []byte, err error) {
	if c.conn == nil {
		c.conn, err = net.DialTimeout("tcp", c.addr, responseTimeout)
		if err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil {
			c.disconnect()
		}
	}()
	c.conn.SetDeadline(time.Now().Add(responseTimeout))

	var length [4]byte
	_, err = c.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...))
	if err == nil {
		_, err = io.ReadFull(c.conn, length[:])
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, fmt.Errorf("no response within %v", responseTimeout)
	}
	if err != nil {
		return nil, errClosed
	}

	wanted := int64(binary.BigEndian.Uint32(length[:]))
	response, err = io.ReadAll(io.LimitReader(c.conn, wanted))
	if int64(len(response)) < wanted {
		return nil, fmt.Errorf("the response ends after %d of %d bytes: %v", len(response), wanted, err)
	}
	return response, nil
}

func (c *cluster) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
