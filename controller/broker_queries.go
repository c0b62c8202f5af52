package controller

// This file connects the gate, through which all queries to brokers pass, to the rest of the controller (decision 41).

import (
	"context"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// SendingToBroker is for the functions of a Config that query a broker. They call it once they have a connection at which the
// broker has just answered, and use the result for the request and its response. That context outlives the caller's timeout:
// a request that hangs occupies one of the broker's request handlers, and only its response shows that the handler is free.
func SendingToBroker(ctx context.Context) context.Context { return brokergate.Sending(ctx) }

// Scheduler has the goroutines, timers and waits of all code that queries brokers. See Config.Scheduler.
type Scheduler = scheduler.Scheduler

// querying has the controller's state for its queries to brokers.
type querying struct {
	gate *brokergate.Gate
	// busy says that a change of the marks is under way. Only the run loop uses it.
	busy bool
}

func newGate(cfg *Config) *brokergate.Gate {
	return brokergate.New(brokergate.Config{
		Transport: brokergate.Transport{
			LogDirs:  cfg.AskLogDirs,
			Disks:    cfg.AskDisks,
			Offsets:  cfg.AskOffsets,
			Epochs:   cfg.AskEpochs,
			Configs:  cfg.AskConfigs,
			Versions: cfg.AskVersions,
		},
		Watches:   !cfg.NoPeriodicQueries,
		Logger:    cfg.Logger,
		Clock:     cfg.Clock,
		Scheduler: cfg.Scheduler,
	})
}

// storeSuspensions writes the marks that the gate wants set or cleared. The run loop of the active controller calls it at each tick.
func (c *Controller) storeSuspensions(now time.Time) {
	q := &c.querying
	if q.busy {
		return
	}
	recs := q.gate.MarkChanges(c.Image(), func(b *image.Broker) (offset int64, stalled bool) {
		return c.brokers.MetadataOffset(b.ID, b.Epoch), c.brokers.Describe(b, now).StalledSeconds > 0
	})
	if len(recs) == 0 {
		return
	}

	q.busy = true
	c.writer.Schedule(&writer.Operation{
		Name: "SuspendQueries",
		Plan: func(*plan.View) plan.Result { return plan.Result{Records: recs} },
		Done: func(writer.Outcome) { q.busy = false },
	})
}
