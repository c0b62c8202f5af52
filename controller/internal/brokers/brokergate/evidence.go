package brokergate

// This file says what the requests show about a broker. A broker that this node cannot reach at all is under no suspicion,
// because a firewall or missing credentials are the likely cause.

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
)

// Evidence is what the requests show about a broker. The zero value means that nothing speaks against it.
type Evidence struct {
	// Hung says that the broker leaves requests unanswered on connections at which it has answered before.
	Hung bool
	// Unresponsive says that it accepts new connections, and answers nothing. Its connection limit can cause that too.
	Unresponsive bool
	// Suspended says that it gets no routine requests. That alone does not show whether it still hangs.
	Suspended bool
	// Pending says that any of the above may be about to show: the first probe of this term is under way, or a request is overdue.
	Pending bool
	// LogsChangedAt is when the broker was last seen to have created or deleted logs.
	LogsChangedAt time.Time
	// ResponseTime is how long a slow broker takes for a request, and Throttle is how long a quota delays one. Both are usually 0,
	// and neither is a fault.
	ResponseTime, Throttle time.Duration
}

// contact is what the requests of one term have shown about an unfenced broker.
type contact struct {
	// answers says that the broker has answered ApiVersions since the latest check that failed, and answeredAt is when.
	answers    bool
	answeredAt time.Time
	// checkedAt is when the latest of the gate's own requests began.
	checkedAt time.Time
	// lastFailure is why the latest check could not be sent, or nil if the broker has answered since.
	lastFailure error
	// needsPing says that a caller has timed out since the latest check.
	needsPing bool

	// silentChecks counts the checks since the last answer in which the broker has accepted a connection, and answered nothing.
	silentChecks int
	// silentOnEstablished says that it was then silent on an established connection too, which no connection limit explains.
	silentOnEstablished bool

	// probedAt is when the latest probe ended.
	probedAt time.Time
	// awaitsProbe says that the broker may have been sick when this term began, it was fenced or its suspension was cleared, and
	// that no probe has had a result since.
	awaitsProbe bool
	// failedProbes counts the probes in a row that have failed.
	failedProbes int
	// logs is the number of logs in the latest response, and logsChangedAt is when a response last had another number.
	logs          int
	logsChangedAt time.Time
}

func (c *contact) recordAnswer(now time.Time) {
	// The earlier probes have not reached the broker, so their backoff must not delay the next one.
	if c.lastFailure != nil {
		c.probedAt = time.Time{}
	}
	c.answers = true
	c.answeredAt = now
	c.lastFailure = nil
	c.silentChecks = 0
}

// recordConnect records the result of a ping, or of a check that has not been sent.
func (c *contact) recordConnect(err error, now time.Time) {
	if err == nil {
		c.recordAnswer(now)
		return
	}
	c.answers = false
	c.lastFailure = err

	silence, isSilent := errors.AsType[transport.SilentError](err)
	switch {
	case isSilent:
		c.silentChecks++
		c.silentOnEstablished = silence.OnEstablished
	case brokerinfo.IsTimeout(err):
		// The listen backlog of a silent broker fills up, and it then accepts nothing. That must not end the suspicion.
	default:
		c.silentChecks = 0
	}
}

func (c *contact) recordProbe(resp *kmsg.DescribeLogDirsResponse, err error, now time.Time) {
	c.probedAt = now
	if err != nil {
		c.failedProbes++
		return
	}
	c.failedProbes = 0
	if logs := countLogs(resp); logs != c.logs {
		c.logs = logs
		c.logsChangedAt = c.probedAt
	}
}

func countLogs(resp *kmsg.DescribeLogDirsResponse) (n int) {
	for _, dir := range resp.Dirs {
		for _, topic := range dir.Topics {
			n += len(topic.Partitions)
		}
	}
	return n
}

// isSilentByItself reports whether a broker answers nothing, although this node's way to the brokers works. A proxy
// that accepts all connections and passes on none would otherwise make each broker look sick. The caller holds mu.
func (g *Gate) isSilentByItself(p *process) bool {
	return p.contact.silentChecks > 0 && (g.anyAnswers || p.contact.silentOnEstablished || p.isSuspended())
}

// silentChecksForVerdict is the number of checks in a row that a broker must leave unanswered to count as unresponsive.
const silentChecksForVerdict = 2

// maxMeasurementAge is how long a response time is reported. Without periodic queries, no later request may correct it.
const maxMeasurementAge = 5 * time.Minute

// firstAnswerTimeout is how long a new active controller waits for any broker to answer, before it goes by heartbeats alone.
const firstAnswerTimeout = 2 * time.Second

// awaitsProbe reports whether a broker must not count as healthy before its next probe. A cluster behind a firewall does not
// have to wait for the probes' timeouts. The caller holds mu.
func (g *Gate) awaitsProbe(p *process) bool {
	mayBeQueried := g.anyAnswers || p.contact.answers || g.tasks.Now().Sub(g.activeSince) < firstAnswerTimeout
	return g.isStarted() && p.contact.awaitsProbe && mayBeQueried
}

// Evidence returns what the requests show about the process of an unfenced broker. Each verdict takes two timeouts in a row,
// so that one stall of this node or one dead connection causes none.
func (g *Gate) Evidence(b *image.Broker) Evidence {
	if b.Manual() {
		return Evidence{}
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	p := g.processes[b.ID]
	if p == nil || p.epoch != b.Epoch || !g.active {
		return Evidence{}
	}
	c := &p.contact

	staysSilent := g.isSilentByItself(p) && c.silentChecks >= silentChecksForVerdict
	requestHangs := p.anyRepeatingLane(func(l *lane) bool {
		if !l.isSent() {
			return l.isExhausted() // A transport that does not call Sending keeps no connections.
		}
		// Once its connections have ended, a request no longer shows whether the hang lasts.
		return l.awaitsLateAnswer() && (l.isExhausted() || c.silentChecks > 0)
	})

	var measured brokerinfo.Reachability
	if g.tasks.Now().Sub(p.measuredAt) < maxMeasurementAge {
		measured = p.reachability
	}

	return Evidence{
		Hung:          requestHangs || (staysSilent && c.silentOnEstablished),
		Unresponsive:  staysSilent,
		Suspended:     p.isSuspended(),
		Pending:       g.awaitsProbe(p) || p.lanes[routineLane].isStuck() || g.isSilentByItself(p),
		LogsChangedAt: c.logsChangedAt,
		ResponseTime:  measured.SlowResponseTime(),
		Throttle:      measured.Throttle(),
	}
}

// Reachability returns whether the process of a broker can be queried, and how long that takes.
func (g *Gate) Reachability(b *image.Broker) brokerinfo.Reachability {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.processOf(b); p != nil {
		return p.reachability
	}
	return brokerinfo.Reachability{}
}

// recordOutcome records the end of a request for log offsets.
func (g *Gate) recordOutcome(b *image.Broker, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.processOf(b); p != nil {
		p.reachability.RecordOutcome(err, g.cfg.Clock())
	}
}

func (p *process) anyRepeatingLane(matches func(*lane) bool) bool {
	return slices.ContainsFunc(repeatingLanes, func(id laneID) bool { return matches(&p.lanes[id]) })
}
