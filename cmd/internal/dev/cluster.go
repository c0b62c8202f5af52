package dev

// This file runs the cluster of `yakt dev`, from its start to its shutdown.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"yakt/records/text/printed"
)

// Cluster describes a whole cluster.
type Cluster struct {
	Options
	Controllers int
	// ControllerPort is that of the first controller, and the others follow. With 0, they get free ports.
	ControllerPort int
}

// Run runs the cluster until ctx ends, and then shuts it down. report gets the progress, in lines.
//
// A node that exits during the start ends the cluster. Later, the others carry on, so that a user can kill a node and watch the
// failover. Run fails when no broker or no controller is left.
func (c Cluster) Run(ctx context.Context, report func(text string)) error {
	startedAt := time.Now()
	brokers, err := Open(ctx, c.Options, report)
	if err != nil {
		return err
	}
	quorum := new(controllers)

	err = c.start(ctx, brokers, quorum)
	if err == nil {
		report(banner(brokers, quorum, time.Since(startedAt)))
		err = watch(ctx, brokers.processes(), quorum.processes, report)
	}

	// A controlled shutdown may never end for a broker that is still starting, or without a majority of the controllers.
	isOrderly := err == nil && quorum.hasMajority()
	if ctx.Err() != nil {
		report("Stopping. Another Ctrl-C kills the nodes.")
		err = nil
	}
	ctx = context.WithoutCancel(ctx)
	if isOrderly {
		stopAll(ctx, brokers.processes(), report)
	}
	brokers.killAll()
	stopAll(ctx, quorum.processes, report)
	if brokers.classes.isSaving() {
		report("Saving the brokers' classes, so that the next start is faster.")
	}
	brokers.Close(ctx)
	return err
}

// start starts the controllers, and then the brokers.
func (c Cluster) start(ctx context.Context, brokers *Brokers, quorum *controllers) (err error) {
	dir, release, report := brokers.options.Dir, brokers.release, brokers.report
	if err := checkNoneLeftOut(dir, "controller", 1, c.Controllers); err != nil {
		return err
	}
	if quorum.Addrs, err = brokers.ports.reserveAll(c.ControllerPort, c.Controllers); err != nil {
		return fmt.Errorf("%w; stop what uses it, or move the controllers with --controller-port", err)
	}

	report(fmt.Sprintf("Starting %s.", printed.Amount(c.Controllers, "controller")))
	if err := quorum.start(ctx, dir, brokers.ControllerArgs(), report); err != nil {
		return err
	}
	if quorum.metadataVersion > release.MetadataVersion {
		return fmt.Errorf("the cluster in %s has the metadata.version %v, which Kafka %s does not support; "+
			"use a newer release, or choose another --data-dir", dir, quorum.metadataVersion, release.Version)
	}
	if quorum.metadataVersion < release.MetadataVersion {
		report(fmt.Sprintf("The cluster keeps its metadata.version %v. `yakt status` says how to raise it.", quorum.metadataVersion))
	}
	if hasData(dir, "broker", firstBrokerID) && !hasData(dir, "broker", firstBrokerID+c.Brokers-1) {
		report("The existing topics, including the internal ones, get no replicas on the new brokers. `yakt status` says how to add them.")
	}

	report(fmt.Sprintf("Starting %s of Kafka %s with Java %d. The logs are in %s.",
		printed.Amount(c.Brokers, "broker"), release.Version, brokers.java.Version, dir))
	return brokers.Start(ctx, quorum.Quorum)
}

// processes returns those of the running brokers.
func (bs *Brokers) processes() (processes []*process) {
	for _, b := range bs.running() {
		processes = append(processes, b.process)
	}
	return processes
}

// banner returns the text for a cluster that is ready. Scripts wait for the line `bootstrap`.
func banner(brokers *Brokers, quorum *controllers, took time.Duration) string {
	var pids []string
	for _, p := range append(brokers.processes(), quorum.processes...) {
		pids = append(pids, fmt.Sprintf("%s (pid %d)", p.name, p.cmd.Process.Pid))
	}
	return strings.Join([]string{
		fmt.Sprintf("The cluster is ready after %.1f s. Ctrl-C stops it.", took.Seconds()),
		"  bootstrap   " + strings.Join(brokers.Addrs(), ","),
		"  controller  " + strings.Join(quorum.Addrs, ","),
		"  web page    http://" + quorum.Addrs[0] + "/",
		"  data        " + brokers.options.Dir,
		"  processes   " + strings.Join(pids, ", "),
		"  try next    yakt status --server=" + quorum.Addrs[0],
	}, "\n")
}

// watch reports each process that exits, until ctx ends. It returns the error of the last broker or the last controller.
func watch(ctx context.Context, brokers, controllers []*process, report func(string)) error {
	type exit struct {
		process *process
		// left counts the running processes of the same role.
		left *int
	}
	exits := make(chan exit, len(brokers)+len(controllers))
	for _, role := range [][]*process{brokers, controllers} {
		left := len(role)
		for _, p := range role {
			go func() {
				<-p.exited
				exits <- exit{p, &left}
			}()
		}
	}

	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-exits:
			if *e.left--; *e.left == 0 {
				return e.process.exitError()
			}
			report(fmt.Sprintf("Error: %v\n\nThe cluster carries on without %s, until its next start.", e.process.exitError(), e.process.name))
		}
	}
}

// stopAll gives some processes a controlled shutdown at the same time.
func stopAll(ctx context.Context, processes []*process, report func(string)) {
	failures := make([]error, len(processes))
	var stops sync.WaitGroup
	for i, p := range processes {
		stops.Go(func() { failures[i] = p.stop(ctx) })
	}
	stops.Wait()
	// Windows has no signal for a controlled shutdown, so a kill is the normal end there.
	failures = slices.DeleteFunc(failures, func(err error) bool { return errors.Is(err, errors.ErrUnsupported) })
	if err := errors.Join(failures...); err != nil {
		report(err.Error())
	}
}
