package workplan

// This file applies the balancer's checks to reassignments that an operator has planned. Those all start at once, so none
// can count on the space that another one frees.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
)

// Forecast says what some reassignments would do. It skips the partitions that are gone, and calls askSizes only if a real
// broker gets a new replica, or goes on copying one.
func (c *Cluster) Forecast(orders []report.PartitionOrder, askSizes func() *brokerinfo.Sizes) report.Forecast {
	f := forecaster{
		cluster:  c,
		state:    goals.Read(c.Image),
		racks:    report.RacksOf(c.Image),
		askSizes: askSizes,
		intakes:  map[int32]intake{},
	}

	var forecast report.Forecast
	for _, order := range orders {
		t, exists := c.Image.TopicByName(order.Topic)
		if !exists {
			continue
		}
		if p, exists := t.Partition(order.Partition); exists {
			forecast.Moves = append(forecast.Moves, f.addMove(order, t, &p))
		}
	}
	for _, broker := range slices.Sorted(maps.Keys(f.intakes)) {
		forecast.Receivers = append(forecast.Receivers, f.describeReceiver(broker))
	}
	forecast.FormerTargets = f.describeFormerTargets(forecast.Moves)
	return forecast
}

// forecaster adds up the reassignments of one forecast.
type forecaster struct {
	cluster  *Cluster
	state    goals.State
	racks    report.Racks
	askSizes func() *brokerinfo.Sizes
	// scan is nil until sizes are needed.
	scan *Scan
	// intakes has an entry for each broker that has to catch up.
	intakes map[int32]intake
}

// intake is the new replicas on the disks of one broker.
type intake struct {
	replicas int
	// bytes is the size of all of them, and largest that of one.
	bytes, largest int64
}

// addMove describes one reassignment, and adds its new replicas to the intakes.
func (f *forecaster) addMove(order report.PartitionOrder, t *image.Topic, p *image.Partition) report.MoveForecast {
	c := f.cluster
	at := image.PartitionKey{Topic: t.ID, ID: order.Partition}
	task := Task{PartitionKey: at, From: settledReplicas(f.state, at, p), To: order.Replicas}
	move := report.MoveForecast{
		PartitionOrder: order,
		Settled:        task.From,
		Factor:         len(p.Replicas) - len(p.Removing),
		Balanced:       f.balancerMayOverride(t, task),
		OnlyRack:       f.racks.Confining(task.To),
		WorseSpread:    c.losesRack(task) || isLessEven(c.replicasPerRack(task)),
		FormerTargets:  c.formerTargets(task, p),
	}
	move.Cancellable = cancellable(move.FormerTargets, p)

	for _, broker := range task.Added() {
		in := f.intakes[broker]
		// The scan counts what an existing replica has yet to copy.
		if !p.HasReplica(broker) && c.HasProcess(broker) {
			sizes := f.sizes()
			in.replicas++
			in.bytes += sizes.CopySize(at)
			in.largest = max(in.largest, sizes.CopySize(at))
			move.SizeUnknown = !sizes.KnowsCopySize(at, p)
		}
		f.intakes[broker] = in
	}

	// With a replica out of sync, the partition either has enough for min.insync.replicas, or rejects writes already.
	allInSync := p.HasLeader() && len(p.ISR) == len(p.Replicas)
	getsReplica := len(collections.Without(task.To, p.Replicas...)) > 0
	if allInSync && getsReplica {
		if minimum := c.MinISROf(t, p.Replicas...); minimum.Known {
			move.Stalls = c.WouldStall(t, p)
		} else {
			move.WhyStallUnknown = c.WhyUnknown(minimum)
		}
	}
	return move
}

// sizes asks the brokers and scans the cluster at its first call.
func (f *forecaster) sizes() *brokerinfo.Sizes {
	if f.scan == nil {
		f.scan = f.cluster.Scan(f.state, f.askSizes())
	}
	return f.scan.Sizes
}

// settledReplicas returns the replicas of a partition without those that are being added. Between the two steps of the
// balancer's move, no reassignment marks its new replica.
func settledReplicas(s goals.State, at image.PartitionKey, p *image.Partition) []int32 {
	settled := collections.Without(p.Replicas, p.Adding...)
	move, _ := BegunMove(s, at, p)
	return collections.Without(settled, move.NewReplicas()...)
}

// balancerMayOverride reports whether a move or a goal may give a partition other replicas than a task does.
func (f *forecaster) balancerMayOverride(t *image.Topic, task Task) bool {
	_, isMoving := f.state.Moves[task.PartitionKey]
	usesDrainedBroker := slices.ContainsFunc(task.To, func(id int32) bool { return f.state.Drain[id] })
	factor, hasFactor := f.state.Factors[t.ID]
	missesFactor := hasFactor && factor != len(task.To)
	return isMoving || usesDrainedBroker || missesFactor || f.state.Rebalances(t.Name)
}

// describeReceiver compares the intake of a broker with its disks.
func (f *forecaster) describeReceiver(broker int32) report.ReceiverForecast {
	in := f.intakes[broker]
	if in.replicas == 0 {
		return report.ReceiverForecast{Broker: broker}
	}
	return f.compareWithDisks(broker, in)
}

// compareWithDisks judges an intake together with the copies that are under way.
func (f *forecaster) compareWithDisks(broker int32, in intake) report.ReceiverForecast {
	receiver := report.ReceiverForecast{Broker: broker}
	sizes := f.sizes()
	room, known := sizes.Room(broker, f.state.DiskLimit())
	if !known {
		receiver.WhySpaceUnknown = sizes.WhyNoRoom(broker)
		return receiver
	}

	dirs := sizes.UsableDirs(broker)
	var mostFree int64
	for _, dir := range dirs {
		receiver.FreeBytes += dir.Free
		mostFree = max(mostFree, dir.Free)
	}
	receiver.Bytes = in.bytes + f.scan.Incoming[broker]
	receiver.Overflows = receiver.Bytes > receiver.FreeBytes || in.largest > mostFree
	receiver.ExceedsLimit = receiver.Bytes > roomInAllDirs(room, in.largest, dirs)
	if free, mayShare := sizes.FreeIfShared(broker); mayShare {
		receiver.OverflowsIfShared = receiver.Bytes > free
		receiver.FreeBytesIfShared = free
	}
	return receiver
}
