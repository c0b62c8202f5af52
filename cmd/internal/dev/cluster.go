package dev

// This file runs the cluster of `yakt dev`, from its start to its shutdown.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/records/text/printed"
)

// These are the numbers of nodes in a new cluster.
const (
	usualBrokers     = 3
	usualControllers = 1
)

// Cluster describes a whole cluster. If a number of nodes is 0, an existing cluster keeps its own.
type Cluster struct {
	Options
	Controllers int
	// ControllerPort is that of the first controller, and the others follow. With 0, they get free ports.
	ControllerPort int
	Advertised     Advertised
	// Insecure allows clients without authentication beyond loopback, and less protection than the last start had.
	Insecure bool
}

// Run runs the cluster until ctx ends, and then shuts it down. report gets the progress, in lines.
//
// A node that exits during the start ends the cluster. Later, the others carry on, so that a user can kill a node and watch the
// failover. Run fails when no broker or no controller is left.
func (c Cluster) Run(ctx context.Context, report func(text string)) error {
	startedAt := time.Now()
	if c.leavesLoopback() && !c.Security.authenticates() && !c.Insecure {
		return fmt.Errorf("with --listen %s, any host could read and delete all data; "+
			"add --user NAME=PASSWORD, or --insecure if the cluster is to be open", c.Listen)
	}
	if err := checkOwnFolder(c.Dir); err != nil {
		return err
	}
	brokers, err := openFolder(ctx, c.Options, report)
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
func (c Cluster) start(ctx context.Context, brokers *Brokers, quorum *controllers) error {
	dir, release, report := brokers.options.Dir, brokers.release, brokers.report
	stored := readStoredCluster(dir)
	if err := c.fitTo(stored); err != nil {
		return err
	}
	if err := markOwnFolder(dir, c.Brokers, c.Controllers); err != nil {
		return err
	}
	brokers.options.Brokers = c.Brokers
	quorum.isNew = !stored.exists
	args, err := c.prepare(brokers, quorum)
	if err != nil {
		return err
	}

	report(fmt.Sprintf("Starting %s.", printed.Amount(c.Controllers, "controller")))
	if err := quorum.start(ctx, dir, args, report); err != nil {
		return err
	}
	if quorum.metadataVersion > release.MetadataVersion {
		return fmt.Errorf("the cluster in %s has the metadata.version %v, which Kafka %s does not support; "+
			"use a newer release, or choose another --data-dir", dir, quorum.metadataVersion, release.Version)
	}
	if quorum.metadataVersion < release.MetadataVersion {
		flags := brokers.commandFlags(quorum)
		raise := flags.CompleteCommand(fmt.Sprintf("yakt features set --release-version %v --yes", release.MetadataVersion))
		report(fmt.Sprintf("The cluster keeps its metadata.version %v. Once it is ready, `%s` raises that for good.", quorum.metadataVersion, raise))
	}
	if stored.brokers > 0 && c.Brokers > stored.brokers {
		report("The existing topics, including the internal ones, get no replicas on the new brokers. `yakt status` says how to add them.")
	}
	if err := storeUsers(ctx, c.Users, quorum.Addrs, quorum.dialer); err != nil {
		return err
	}

	report(fmt.Sprintf("Starting %s of Kafka %s with Java %d. The logs are in %s.",
		printed.Amount(c.Brokers, "broker"), release.Version, brokers.java.Version, dir))
	return brokers.Start(ctx, quorum.Quorum)
}

// fitTo sets the numbers of nodes, and refuses flags that would harm the stored cluster.
func (c *Cluster) fitTo(stored storedCluster) (err error) {
	if c.Brokers, err = countNodes("broker", c.Brokers, stored.brokers, usualBrokers); err != nil {
		return err
	}
	if c.Controllers, err = countNodes("controller", c.Controllers, stored.controllers, usualControllers); err != nil {
		return err
	}
	// A forgotten flag must not open the data to others.
	if dropped := c.droppedFrom(stored.protection); len(dropped) > 0 && !c.Insecure {
		return fmt.Errorf("this start would turn off %s; repeat the flags of the last start. If that is intended, start once with --insecure",
			strings.Join(dropped, " and "))
	}
	return nil
}

// droppedFrom names what an earlier start had and this one lacks, with the flags for it.
func (c *Cluster) droppedFrom(earlier datadir.Protection) (dropped []string) {
	if earlier.Authentication && !c.Security.authenticates() {
		dropped = append(dropped, "logins (--user or --tls mutual)")
	}
	if earlier.TLS && c.Security.TLS == NoTLS {
		dropped = append(dropped, "encryption (--tls)")
	}
	if earlier.Authorizer && c.Security.withAuthorizer(c.Properties)[authorizerKey] == "" {
		dropped = append(dropped, "ACLs (--super-user or --override)")
	}
	return dropped
}

// CheckPorts refuses ports that do not exist, or that two kinds of nodes would share. A number of nodes that is still 0 counts as 1.
func (c Cluster) CheckPorts() error {
	type portRange struct {
		flag         string
		first, count int
	}
	ranges := []portRange{
		{"--port", c.Port, max(c.Brokers, 1)},
		{"--controller-port", c.ControllerPort, max(c.Controllers, 1)},
		{"the port of --listen", int(c.Listen.Port()), max(c.Brokers, 1)},
	}
	for i, r := range ranges {
		if highest := math.MaxUint16 - r.count + 1; r.first < 0 || r.first > highest {
			return fmt.Errorf("%s is %d; choose 1 to %d, or 0 for free ports", r.flag, r.first, highest)
		}
		for _, other := range ranges[:i] {
			if r.first != 0 && other.first != 0 && r.first < other.first+other.count && other.first < r.first+r.count {
				return fmt.Errorf("the ports from %d and from %d overlap; change %s or %s", other.first, r.first, other.flag, r.flag)
			}
		}
	}
	return nil
}

// prepare reserves all ports, writes the files for the controllers and the clients, and returns the controllers' flags.
func (c Cluster) prepare(brokers *Brokers, quorum *controllers) (args []string, err error) {
	dir := brokers.options.Dir
	if err := c.CheckPorts(); err != nil {
		return nil, err
	}
	properties, err := c.Security.PrepareControllers(dir)
	if err != nil {
		return nil, err
	}
	if err := brokers.prepare(); err != nil {
		return nil, err
	}
	if err := brokers.Advertise(c.Advertised.addrsFor(brokers.ExternalAddrs())); err != nil {
		return nil, err
	}
	if err := brokers.writeClientFiles(); err != nil {
		return nil, err
	}
	quorum.dialer = brokers.dialer
	if quorum.Addrs, err = brokers.ports.reserveAll(loopback, c.ControllerPort, c.Controllers); err != nil {
		return nil, fmt.Errorf("%w; stop what uses it, or move the controllers with --controller-port", err)
	}

	file := filepath.Join(dir, controllerFile)
	maps.Copy(properties, brokers.ControllerProperties())
	// fitTo has judged the change of security, and advises only flags of `yakt dev`.
	args = []string{"--config", file, config.LessSecurityFlag}
	if quorum.isNew { // An existing cluster has its own level, and `yakt status` would object to another.
		args = append(args, brokers.NewClusterArgs()...)
	}
	return args, writeProperties(file, properties)
}

// processes returns those of the running brokers.
func (bs *Brokers) processes() (processes []*process) {
	for _, b := range bs.running() {
		processes = append(processes, b.process)
	}
	return processes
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
