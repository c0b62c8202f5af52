package harness

// This file has the requests with which a fake broker stays in its cluster.

import (
	"errors"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// These pauses of Kafka's BrokerLifecycleManager take the place of the usual one between two heartbeats.
const (
	// startingInterval holds until the broker has read its own registration.
	startingInterval = 10 * time.Millisecond
	// stoppingInterval follows the first response in a controlled shutdown.
	stoppingInterval = 50 * time.Millisecond
)

// lifecycle registers a process and sends its heartbeats, as Kafka's BrokerLifecycleManager does.
type lifecycle struct {
	broker  *FakeBroker
	process *brokerProcess

	// caughtUp is set once the broker has read its registration. Until then it asks to stay fenced.
	caughtUp bool
	// unfenced is set once the broker has served.
	unfenced bool
	// stopping is the channel of the process until the controlled shutdown begins, and then nil.
	stopping chan struct{}
	// shutdownAnswered is set after the first response in that shutdown.
	shutdownAnswered bool
}

// run sends the requests on one connection. It returns nil when the broker may stop.
func (l *lifecycle) run(conn *Conn) error {
	for {
		l.process.waitWhileFrozen()

		send := l.beat
		if l.process.epoch.Load() < 0 {
			send = l.register
		}
		pause, err := send(conn)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			l.afterTimeout(conn)
		}
		if err != nil || pause < 0 {
			return err
		}

		select {
		case <-time.After(pause):
		case <-l.stopping:
			l.stopping = nil
		case <-l.process.ctx.Done():
			return nil
		}
	}
}

// afterTimeout closes the connection of an overdue response, and waits as after any other failure.
func (l *lifecycle) afterTimeout(conn *Conn) {
	l.process.waitWhileFrozen() // A lost machine closes nothing.
	conn.Close()
	l.countTimeout()
	Pause(l.process.ctx, l.broker.HeartbeatInterval)
}

// countTimeout counts the latest request. A process without a broker epoch sends only registrations.
func (l *lifecycle) countTimeout() {
	if l.process.epoch.Load() < 0 {
		l.broker.lateRegistrations.Add(1)
	} else {
		l.broker.lateHeartbeats.Add(1)
	}
}

// register sends a registration, and returns the pause before the next request.
func (l *lifecycle) register(conn *Conn) (time.Duration, error) {
	b, p := l.broker, l.process
	req := Registration(b.cluster, b.ID, p.addr, p.incarnation, b.dir)
	req.Rack = b.Rack

	var resp kmsg.BrokerRegistrationResponse
	if err := b.request(conn, req, &resp, b.HeartbeatTimeout); err != nil {
		return 0, err
	}
	if resp.ErrorCode != 0 {
		return l.afterFailure(resp.ErrorCode)
	}

	p.epoch.Store(resp.BrokerEpoch)
	return 0, nil
}

// beat sends a heartbeat, and returns the pause before the next one. That is negative if the broker may stop.
func (l *lifecycle) beat(conn *Conn) (time.Duration, error) {
	select {
	case <-l.process.logsRecovered:
	case <-l.process.ctx.Done():
		return -1, nil
	}

	req := Heartbeat(l.broker.ID, l.process.epoch.Load())
	req.CurrentMetadataOffset = l.broker.Known() - 1
	req.WantFence = !l.caughtUp
	req.WantShutdown = l.stopping == nil

	var resp kmsg.BrokerHeartbeatResponse
	began := time.Now()
	err := l.broker.request(conn, req, &resp, l.broker.HeartbeatTimeout)
	if slowest := &l.broker.slowestHeartbeat; l.unfenced {
		slowest.Store(max(slowest.Load(), int64(time.Since(began))))
	}

	if err != nil {
		return 0, err
	}
	if resp.ErrorCode != 0 {
		return l.afterFailure(resp.ErrorCode)
	}

	l.process.failure.Store(nil)
	switch {
	case resp.ShouldShutdown:
		return -1, nil
	case !l.caughtUp:
		l.caughtUp = resp.IsCaughtUp
		return startingInterval, nil
	case req.WantShutdown && !l.shutdownAnswered:
		l.shutdownAnswered = true
		return stoppingInterval, nil
	case !resp.IsFenced && !l.unfenced:
		l.unfenced = true
		close(l.process.serving)
	}
	return l.broker.HeartbeatInterval, nil
}

// afterFailure returns the pause after an error code, or the error that ends the connection.
func (l *lifecycle) afterFailure(code int16) (time.Duration, error) {
	err := kerr.ErrorForCode(code)
	l.process.failure.Store(&err)

	switch code {
	case kerr.NotController.Code:
		return 0, errNotLeader
	case kerr.RequestTimedOut.Code:
		l.countTimeout()
		return l.broker.HeartbeatInterval, nil
	case kerr.DuplicateBrokerRegistration.Code: // The session of the last process has not ended yet.
		return l.broker.HeartbeatInterval, nil
	case kerr.StaleBrokerEpoch.Code: // Unless the broker is strict, it registers again.
		l.process.epoch.Store(-1)
	}
	return 0, refusal{err}
}

// givesUp records the error that has ended a connection, and reports whether it fails the test.
func (l *lifecycle) givesUp(err error) bool {
	l.process.failure.Store(&err)
	return l.broker.Strict && isRefusal(err)
}

// Heartbeat returns the request of a broker that has read all metadata.
func Heartbeat(id int32, epoch int64) *kmsg.BrokerHeartbeatRequest {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.SetVersion(1)
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = id, epoch, beyondTheLog
	return req
}

// Registration returns the request that registers a broker at this address.
func Registration(clusterID string, id int32, addr string, incarnation, dir [16]byte) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.SetVersion(3)
	req.BrokerID, req.ClusterID, req.IncarnationID = id, clusterID, incarnation
	req.LogDirs = [][16]byte{dir}
	req.PreviousBrokerEpoch = -1
	host, port, _ := net.SplitHostPort(addr)
	number, _ := strconv.Atoi(port)
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: host, Port: uint16(number)}}
	for _, f := range records.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	return req
}
