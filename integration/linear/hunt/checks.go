//go:build linux

package hunt

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yakt/integration/harness"
)

// check is the name of a promise. The package comment lists them.
type check string

const (
	nothingIsLost     check = "nothing-is-lost"
	votersAgree       check = "voters-agree"
	copiesStayApart   check = "copies-stay-apart"
	processesStayUp   check = "processes-stay-up"
	changesSucceed    check = "changes-succeed"
	soundNodesFollow  check = "sound-nodes-follow"
	liveBrokersServe  check = "live-brokers-serve"
	deadBrokersFenced check = "dead-brokers-are-fenced"
	stallsFenceNobody check = "stalls-fence-nobody"
	okMeansItWorks    check = "ok-means-it-works"
	yesMeansNoHarm    check = "yes-means-no-harm"
	recovers          check = "recovers"
	calmLogsNoError   check = "calm-logs-no-error"
	healthyVotersStay check = "healthy-voters-stay"
	operationsSucceed check = "operations-succeed"
	statusStaysOK     check = "status-stays-ok"
	canStopStaysYes   check = "can-stop-stays-yes"
)

var allChecks = []check{
	nothingIsLost, votersAgree, copiesStayApart, processesStayUp, changesSucceed, soundNodesFollow,
	liveBrokersServe, deadBrokersFenced, stallsFenceNobody, okMeansItWorks, yesMeansNoHarm, recovers,
	calmLogsNoError, healthyVotersStay, operationsSucceed, statusStaysOK, canStopStaysYes,
}

// violation is a broken promise.
type violation struct {
	check  check
	detail string
}

func (v violation) Error() string { return string(v.check) + ": " + v.detail }

func (c check) broken(format string, args ...any) error {
	return violation{c, fmt.Sprintf(format, args...)}
}

// The limits are far above what a correct cluster needs. A round waits for them only if it fails.
const (
	// timeToShow is how long a fault may go unnoticed. It also exceeds a broker's session.
	timeToShow = 15 * time.Second
	// waitTimeout is the further time in which a sound majority has to work.
	waitTimeout = 30 * time.Second
	// recoveryLimit is the time after the end of a fault. It allows for TCP's backoff and a JVM's start.
	recoveryLimit = 90 * time.Second
	// longStall of this machine is a fault of its own, which may fence brokers and cause errors.
	longStall = time.Second
)

// demand is a state that a promise requires sooner or later. met returns the reason if it is not
// there yet.
type demand struct {
	check check
	met   func() error
}

// await waits until each demand has been met once. It returns the violations after the limit, or a
// finding of the clients. The last attempt begins after the limit.
func (c *cluster) await(limit time.Duration, demands ...demand) error {
	return c.awaitWhile(limit, doNothing, demands...)
}

// awaitWhile is await with some work between the attempts. An error of that work ends the wait.
func (c *cluster) awaitWhile(limit time.Duration, work func() error, demands ...demand) error {
	for _, d := range demands {
		c.tally.apply(d.check)
	}

	end := c.now() + limit
	for {
		last := c.now() > end
		var unmet []demand
		var violations []error
		for _, d := range demands {
			if err := d.met(); err != nil {
				unmet = append(unmet, d)
				violations = append(violations, d.check.broken("after %v, %v", limit, err))
			}
		}

		if err := context.Cause(c.ctx); err != nil {
			return err
		}
		if len(unmet) == 0 || last {
			return errors.Join(violations...)
		}
		if err := work(); err != nil {
			return err
		}
		demands = unmet
		harness.Pause(c.ctx, 100*time.Millisecond)
	}
}

func doNothing() error { return nil }
