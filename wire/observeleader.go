package wire

// This file finds the leader of a quorum for an Observer, and decides after which errors to look again. Any
// controller names the leader that it knows when it refuses a Fetch (KIP-595).

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// clientReplicaID is the replica id in the Fetch of a client, which is no replica.
const clientReplicaID = -1

// leader is the controller that another one has named as the leader.
type leader struct {
	// id is the node id of the leader. It is negative if the controller knows none.
	id int32
	// epoch is the leader epoch of the controller that was asked.
	epoch int32
	// addr is HOST:PORT of the leader. It is empty if the controller has not told it.
	addr string
}

// leaderLostError is an error after which the observer looks for the leader again, instead of giving up.
type leaderLostError struct{ error }

func (e leaderLostError) Unwrap() error { return e.error }

// isLeaderLost reports whether an error is or wraps a leaderLostError.
func isLeaderLost(err error) bool { return errors.As(err, new(leaderLostError)) }

// leaderError returns the error for the code in a response, or nil for success. It is a leaderLostError if
// another node may lead, or if a retry may help.
func leaderError(code int16) error {
	err := kerr.ErrorForCode(code)
	switch err {
	case kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.SnapshotNotFound,
		kerr.BrokerNotAvailable, kerr.RequestTimedOut, kerr.UnknownServerError:
		return leaderLostError{err}
	case kerr.ClusterAuthorizationFailed:
		return fmt.Errorf("%w; to read the metadata log, the principal needs CLUSTER_ACTION on the cluster, as a broker does", err)
	case kerr.InconsistentClusterID:
		return fmt.Errorf("%w; the given controller addresses belong to different clusters", err)
	default:
		return err
	}
}

// findLeader asks one controller after the other, until one names the leader or fails for good. If none does,
// it returns the errors of all.
func (o *observation) findLeader(ctx context.Context) (leader, error) {
	var failures []error
	for range len(o.servers) {
		// The address moves to the end. So the next search starts with another controller, in case this one
		// has named a leader that no longer leads.
		addr := o.servers[0]
		o.servers = append(o.servers[1:], addr)

		found, err := o.askForLeader(ctx, addr)
		if !isLeaderLost(err) {
			return found, err
		}
		failures = append(failures, err)
	}
	return leader{}, joinInOneLine(failures)
}

// joinInOneLine is errors.Join with semicolons instead of line breaks. Callers put the result into log lines and sentences.
func joinInOneLine(errs []error) error {
	if len(errs) == 0 {
		return nil
	}

	joined := errs[0]
	for _, err := range errs[1:] {
		joined = fmt.Errorf("%w; %w", joined, err)
	}
	return joined
}

// askForLeader returns the leader that the controller at an address names, and remembers its epoch. It accepts
// no leader of an earlier epoch than it has seen, because that one has been replaced.
func (o *observation) askForLeader(ctx context.Context, addr string) (leader, error) {
	conn, err := o.dial(ctx, addr)
	if err != nil {
		return leader{}, err
	}
	defer conn.Close()

	named, err := o.queryLeader(ctx, conn)
	if errors.Is(err, io.EOF) && o.isTooOld(ctx, addr) {
		return leader{}, leaderLostError{fmt.Errorf("the controller at %s runs Kafka 3.8 or older, "+
			"but YAKt needs Kafka 3.9 or later; upgrade the cluster first", addr)}
	}
	if err != nil {
		return leader{}, err
	}

	if named.id < 0 || named.addr == "" {
		return leader{}, leaderLostError{fmt.Errorf("the controller at %s reports no leader", addr)}
	}
	if named.epoch < o.epoch {
		return leader{}, leaderLostError{fmt.Errorf(
			"the controller at %s still reports the leader of epoch %d, but the quorum has reached epoch %d", addr, named.epoch, o.epoch)}
	}

	o.epoch = named.epoch
	return named, nil
}

// isTooOld reports whether the controller at an address says that it lacks fetchVersion. Kafka closes the connection
// after a request of an unknown version, and gives no reason.
func (o *observation) isTooOld(ctx context.Context, addr string) bool {
	conn, err := o.dial(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()

	answer, err := o.ask(ctx, conn, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return false
	}
	return slices.ContainsFunc(answer.(*kmsg.ApiVersionsResponse).ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool {
		return api.ApiKey == kmsg.Fetch.Int16() && api.MaxVersion < fetchVersion
	})
}

// AskLeader returns the leader epoch of the controller on a connection, and the id of the leader that it knows
// in that epoch. The id is -1 if it knows none.
func AskLeader(ctx context.Context, conn net.Conn) (id, epoch int32, err error) {
	// An empty observation is enough, because queryLeader does not dial and needs no log.
	named, err := new(observation).queryLeader(ctx, conn)
	return named.id, named.epoch, err
}

// queryLeader asks the controller on a connection which leader it knows, and records that a controller has answered.
//
// It sends a Fetch for the leader epoch 0, which no leader accepts. The refusal names the leader. The request has
// the replica id of a client, because the ids of the voters are not known yet, and it must not use one of them.
func (o *observation) queryLeader(ctx context.Context, conn net.Conn) (leader, error) {
	req := o.fetchRequest(clientReplicaID, 0, 0, 0)
	answer, err := o.ask(ctx, conn, req)
	if err != nil {
		return leader{}, err
	}
	o.connected = true

	resp := answer.(*kmsg.FetchResponse)
	partition, err := fetchedPartition(resp)
	if err != nil {
		return leader{}, err
	}

	named := leader{id: partition.CurrentLeader.LeaderID, epoch: partition.CurrentLeader.LeaderEpoch}
	// Despite its name in kmsg, this field has the addresses of controllers here.
	for _, node := range resp.Brokers {
		if node.NodeID == named.id {
			named.addr = hostPort(node.Host, int(node.Port))
		}
	}
	return named, nil
}

// hostPort returns an address as HOST:PORT.
func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
