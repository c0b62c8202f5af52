package dev

// This file waits until the brokers are ready. It asks each of them what a client would ask, because a client may reach any.
// Its requests leave nothing behind but Kafka's two internal topics.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/dialer"
	"yakt/wire"
)

const (
	clientID     = "yakt-dev"
	pollInterval = 25 * time.Millisecond
	// checkTimeout ends one attempt at a node that hangs.
	checkTimeout = 10 * time.Second
	// reportInterval is how often a long wait says what it is waiting for.
	reportInterval = 15 * time.Second
)

// These are the kinds of coordinators in FindCoordinator.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
)

// A check returns what a node still lacks, or nil.
type check func(context.Context, net.Conn) error

// awaitReady waits until producers, groups and transactions work.
func (bs *Brokers) awaitReady(ctx context.Context) error {
	if err := bs.awaitEach(ctx, bs.checkKnowsBrokers); err != nil {
		return err
	}
	// The internal topics are only requested now, so that each broker is in their first ISR.
	bs.report("The brokers are running. Preparing groups and transactions.")
	for _, check := range []check{checkCoordinators, bs.checkISRs} {
		if err := bs.awaitEach(ctx, check); err != nil {
			return err
		}
	}
	return nil
}

// AwaitISRs waits until each ISR consists of the partition's replicas on running brokers, and each of those brokers knows that.
func (bs *Brokers) AwaitISRs(ctx context.Context) error { return bs.awaitEach(ctx, bs.checkISRs) }

// running returns the brokers that should answer requests.
func (bs *Brokers) running() []*broker {
	return slices.DeleteFunc(slices.Clone(bs.brokers), func(b *broker) bool { return b.process == nil || b.isFrozen })
}

// awaitEach waits until a check passes at each running broker.
func (bs *Brokers) awaitEach(ctx context.Context, check check) error {
	var processes []*process
	var targets []*target
	for _, b := range bs.running() {
		processes = append(processes, b.process)
		targets = append(targets, &target{name: b.process.name, addr: b.addr, dialer: bs.dialer})
	}
	return await(ctx, targets, processes, check, bs.report)
}

// A target is a node that a check asks.
type target struct {
	name, addr string
	dialer     dialer.Dialer
	// conn stays open from one attempt to the next, because handshakes would take the CPU from a starting JVM. It may be nil.
	conn net.Conn
}

// await repeats a check until it passes at all targets. It fails if one of the processes exits, or if ctx ends.
func await(ctx context.Context, targets []*target, processes []*process, check check, report func(string)) error {
	for _, t := range targets {
		defer t.disconnect()
	}
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	reportedAt := time.Now()
	var blocker error
	for pending := targets; ; {
		for _, p := range processes {
			if p.hasExited() {
				return p.exitError()
			}
		}

		var failed []*target
		for _, t := range pending {
			if err := t.run(ctx, check); err != nil {
				failed = append(failed, t)
				if ctx.Err() == nil || blocker == nil { // The end of ctx would hide the real obstacle.
					blocker = fmt.Errorf("%s: %w", t.name, err)
				}
			}
		}
		if len(failed) == 0 && len(pending) == len(targets) {
			return nil
		}
		// A target may have passed with outdated metadata, as after a thaw. So the last round asks all of them again.
		if pending = failed; len(pending) == 0 {
			pending = targets
			continue
		}

		if time.Since(reportedAt) >= reportInterval {
			report(fmt.Sprintf("Still waiting for %v.", blocker))
			reportedAt = time.Now()
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return fmt.Errorf("%w while waiting for %w", context.Cause(ctx), blocker)
		}
	}
}

// run runs a check once.
func (t *target) run(ctx context.Context, check check) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if t.conn == nil {
		conn, err := t.dialer.Dial(ctx, t.addr)
		if err != nil {
			return fmt.Errorf("it accepts no connection yet: %w", err)
		}
		t.conn = conn
	}
	err := check(ctx, t.conn)
	if errors.Is(err, errNoResponse) {
		t.disconnect()
	}
	return err
}

func (t *target) disconnect() {
	if t.conn != nil {
		t.conn.Close()
		t.conn = nil
	}
}

// errNoResponse marks an error after which a connection is of no use.
var errNoResponse = errors.New("no response")

// ask sends a request. All versions in this package are ones that Kafka 3.9 and 4 have.
func ask[Response kmsg.Response](ctx context.Context, conn net.Conn, request kmsg.Request) (typed Response, err error) {
	response, err := wire.Ask(ctx, conn, clientID, request)
	if err != nil {
		return typed, fmt.Errorf("%w: %w", errNoResponse, err)
	}
	return response.(Response), nil
}

// checkKnowsBrokers passes if a broker sends clients to all running brokers.
func (bs *Brokers) checkKnowsBrokers(ctx context.Context, conn net.Conn) error {
	noTopics := []kmsg.MetadataRequestTopic{}
	metadata, err := ask[*kmsg.MetadataResponse](ctx, conn, &kmsg.MetadataRequest{Version: 12, Topics: noTopics})
	if err != nil {
		return err
	}
	for _, b := range bs.running() {
		isListed := func(listed kmsg.MetadataResponseBroker) bool {
			return listed.NodeID == b.id && fmt.Sprintf("%s:%d", listed.Host, listed.Port) == b.addr
		}
		if !slices.ContainsFunc(metadata.Brokers, isListed) {
			return fmt.Errorf("it does not list broker %d yet", b.id)
		}
	}
	return nil
}

// checkCoordinators passes if a broker hands out producer ids, and names the coordinators of a group and of a transaction.
// If it is one of those, it must have loaded its state. The first attempt makes it begin all of that at once.
func checkCoordinators(ctx context.Context, conn net.Conn) error {
	return cmp.Or(
		checkCoordinator(ctx, conn, groupCoordinator, "groups", checkGroupsLoaded),
		checkCoordinator(ctx, conn, transactionCoordinator, "transactions", checkTransactionsLoaded),
		checkProducerIDs(ctx, conn),
	)
}

// checkCoordinator asks for a coordinator, which makes the broker create the internal topic.
func checkCoordinator(ctx context.Context, conn net.Conn, kind int8, noun string, checkLoaded check) error {
	request := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: clientID, CoordinatorType: kind}
	found, err := ask[*kmsg.FindCoordinatorResponse](ctx, conn, request)
	if err == nil {
		err = kerr.ErrorForCode(found.ErrorCode)
	}
	if err == nil && fmt.Sprintf("%s:%d", found.Host, found.Port) == conn.RemoteAddr().String() {
		err = checkLoaded(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("the coordinator of %s is not ready: %w", noun, err)
	}
	return nil
}

func checkGroupsLoaded(ctx context.Context, conn net.Conn) error {
	offsets, err := ask[*kmsg.OffsetFetchResponse](ctx, conn, &kmsg.OffsetFetchRequest{Version: 7, Group: clientID})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(offsets.ErrorCode)
}

func checkTransactionsLoaded(ctx context.Context, conn net.Conn) error {
	request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{clientID}}
	described, err := ask[*kmsg.DescribeTransactionsResponse](ctx, conn, request)
	if err != nil {
		return err
	}
	for _, state := range described.TransactionStates {
		if state.ErrorCode != kerr.TransactionalIDNotFound.Code {
			return kerr.ErrorForCode(state.ErrorCode)
		}
	}
	return nil
}

// checkProducerIDs passes once the broker has a block of ids, which its first request fetches from the controller.
func checkProducerIDs(ctx context.Context, conn net.Conn) error {
	request := &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
	producer, err := ask[*kmsg.InitProducerIDResponse](ctx, conn, request)
	if err == nil {
		err = kerr.ErrorForCode(producer.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("it has no producer ids: %w", err)
	}
	return nil
}

// checkISRs passes if a broker knows a leader for each partition, and an ISR with exactly the replicas on running brokers.
func (bs *Brokers) checkISRs(ctx context.Context, conn net.Conn) error {
	var running []int32
	for _, b := range bs.running() {
		running = append(running, b.id)
	}

	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for {
		page, err := ask[*kmsg.DescribeTopicPartitionsResponse](ctx, conn, request)
		if err != nil {
			return err
		}
		for _, topic := range page.Topics {
			for _, partition := range topic.Partitions {
				if err := checkISR(partition, running); err != nil {
					return fmt.Errorf("partition %s-%d %w", *topic.Topic, partition.Partition, err)
				}
			}
		}
		if page.NextCursor == nil {
			return nil
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: page.NextCursor.Topic, Partition: page.NextCursor.Partition}
	}
}

// checkISR judges one partition. One without a running replica passes, because no wait could change it.
func checkISR(partition kmsg.DescribeTopicPartitionsResponseTopicPartition, running []int32) error {
	want := slices.DeleteFunc(slices.Sorted(slices.Values(partition.Replicas)), func(id int32) bool { return !slices.Contains(running, id) })
	isr := slices.Sorted(slices.Values(partition.ISR))
	switch {
	case len(want) == 0:
		return nil
	case !slices.Contains(want, partition.LeaderID):
		return fmt.Errorf("has no leader among its running replicas %v; `yakt status` says why", want)
	case !slices.Equal(isr, want):
		return fmt.Errorf("has the ISR %v instead of %v", isr, want)
	}
	return nil
}
