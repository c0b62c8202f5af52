package brokergate

// This file has the gate's own requests, of which a broker gets one at a time:
//
//   - The repeat of an overdue request.
//   - The probe, DescribeLogDirs for all partitions. A write that hangs holds the lock of its log, and the probe waits for it.
//   - The ping, ApiVersions. It needs a free handler, but blocks none, so it goes on while queries are suspended.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/scheduler"
)

const (
	// probeIntervalPerReplica lengthens the time between two probes, because the response lists all replicas.
	probeIntervalPerReplica = time.Millisecond
	// followUpInterval is the least time between the starts of two checks while a broker is in doubt.
	followUpInterval = 2 * time.Second
	// maxChecksPerTick spreads the first probes of a term, whose responses would compete with the heartbeats.
	maxChecksPerTick = 5
)

// check is one of the gate's own requests, with the lane that it takes.
type check struct {
	lane    *lane
	request request
	isProbe bool
}

// beginChecks begins the checks that are due. The caller holds mu.
func (g *Gate) beginChecks(img *image.Image, now time.Time) {
	begun := 0
	for b := range img.Brokers() {
		p := g.processOf(b)
		if p == nil || p.checking || b.Fenced || b.Manual() {
			continue
		}
		if due := g.dueCheck(img, b, p, now); due != nil {
			g.beginCheck(p, due, now)
			begun++
		}
		if begun == maxChecksPerTick {
			return
		}
	}
}

// dueCheck returns the check that is due for a broker, or nil. The caller holds mu.
func (g *Gate) dueCheck(img *image.Image, b *image.Broker, p *process, now time.Time) *check {
	if now.Sub(p.contact.checkedAt) < followUpInterval {
		return nil
	}

	for _, id := range repeatingLanes {
		// Under a suspension, another controller has already sent its repeat.
		if l := &p.lanes[id]; l.needsRepeat() && !p.isSuspended() {
			return &check{lane: l, request: l.request}
		}
	}

	if l := &p.lanes[routineLane]; l.isFree() && !p.isSuspended() && g.isProbeDue(img, b, p, now) {
		probe := func(ctx context.Context) (any, error) { return g.listLogs(ctx, b) }
		return &check{lane: l, request: probe, isProbe: true}
	}

	if g.isPingDue(img, p, now) {
		ping := func(ctx context.Context) (any, error) { return nil, g.cfg.Brokers.AskVersions(ctx, b) }
		return &check{lane: &lane{isForPing: true}, request: ping}
	}
	return nil
}

func (g *Gate) isProbeDue(img *image.Image, b *image.Broker, p *process, now time.Time) bool {
	c := &p.contact
	replicas, _ := img.NumReplicas(b.ID)
	interval := brokerinfo.PollIntervalAfter(img, c.failedProbes) + time.Duration(replicas)*probeIntervalPerReplica
	interval += p.reachability.PollDelay()
	return c.awaitsProbe || (g.cfg.Watches && now.Sub(c.probedAt) >= interval)
}

// isPingDue reports whether a broker is in doubt, or no other request has lately shown that it answers. One that cannot be
// reached is left to the probes, which back off.
func (g *Gate) isPingDue(img *image.Image, p *process, now time.Time) bool {
	c := &p.contact
	if c.needsPing || c.silentChecks > 0 {
		return true
	}
	interval := brokerinfo.DiskPollInterval(img) + followUpInterval
	isQuiet := now.Sub(c.answeredAt) >= interval && now.Sub(c.checkedAt) >= interval
	return g.cfg.Watches && isQuiet && (c.answers || p.isSuspended())
}

// beginCheck begins an attempt at a check, and notes in the background what it shows. The caller holds mu.
func (g *Gate) beginCheck(p *process, due *check, now time.Time) {
	p.checking = true
	p.contact.checkedAt = now
	p.contact.needsPing = false
	due.lane.request = due.request

	a := g.begin(g.ctx, p, due.lane)
	g.tasks.Go(func() {
		g.tasks.Wait(a.settled, nil)

		g.mu.Lock()
		defer g.mu.Unlock()
		p.checking = false
		if !p.contact.checkedAt.Equal(now) {
			return // A fencing, a new term or the end of a suspension has voided the check.
		}
		if due.isProbe {
			p.contact.awaitsProbe = false
		}
		if !scheduler.IsClosed(a.sent) {
			p.contact.recordConnect(a.err, g.tasks.Now())
		}
	})
}

// listLogs sends DescribeLogDirs for all partitions. It counts as a probe, even if somebody wants the sizes.
func (g *Gate) listLogs(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	resp, err := g.cfg.Brokers.AskLogDirs(ctx, b)
	if err == nil && resp.ErrorCode == 0 {
		g.recordAbandonedCopies(b, resp)
	}
	if !g.isStarted() {
		return resp, err
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.processOf(b)
	if p == nil {
		return resp, err
	}
	p.contact.recordProbe(resp, err, g.tasks.Now())

	// No log is locked, so only the connection of the reserved request was at fault. No suspension would ever free that lane.
	if reserved := &p.lanes[reservedLane]; err == nil && reserved.isStuck() && !reserved.awaitsLateAnswer() {
		reserved.clear()
	}
	return resp, err
}
