// Package balance moves replicas and leaders until the goals of an operator or a policy are reached.
//
// Only the goals are stored, never a plan, so a new active controller plans again and continues.
// Nothing here runs on the writer: each decision is made on a published image, and the writer drops
// it if that is out of date.
//
//	cluster.go    what the balancer knows, and the input of internal/planner
//	sizes.go      the sizes of partitions and disks, as brokers report them; offsets.go asks for offsets
//	survey.go     one pass over all partitions
//	plan.go       the tasks that the planner returns; racks.go warns of those that spread a partition worse
//	propose.go    checks an operator's change of the goals; preview.go describes it
//	balancer.go   when to plan, when a goal is reached, and the progress
//	disks.go      how full the brokers' disks are, and how fast they fill
//	policies.go   sets and removes goals without an operator; relief.go plans those for a full disk
//	round.go      collects one step from the next two files
//	tasks.go      which move may start
//	moves.go      the stages of a move that has started; pace.go says why it is slow
//	handover.go   the evidence that a replica has its leader's records; changes.go without the brokers' help
//	elections.go  the same evidence for an operator's elections; unclean.go finds the best log for an unclean one
package balance

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/query"
	"yakt/records"
)

// Cluster is what the active controller knows at one time.
type Cluster struct {
	Image    *image.Image
	Now      time.Time
	Accounts map[int32]query.Account // nil: this node is no longer the active controller
	MinISR   int                     // of the controller's properties
	Outdated []int32                 // the voters that have not registered with goals.Level
	// AbsentVoters counts the voters that have not lately had the whole log.
	AbsentVoters int
}

// serves reports whether there is evidence that a broker serves. Each move needs it.
func (c *Cluster) serves(broker int32) bool { return c.Accounts[broker].Condition.Serves() }

// live reports whether nothing speaks against a broker. That is enough for a plan, which would
// otherwise change with each failover.
func (c *Cluster) live(broker int32) bool {
	return c.serves(broker) || c.Accounts[broker].Condition == query.Unheard
}

// unheardOf reports whether one of some brokers has yet to show that it serves.
func (c *Cluster) unheardOf(brokers ...int32) bool {
	return slices.ContainsFunc(brokers, func(id int32) bool { return c.live(id) && !c.serves(id) })
}

// online reports whether a log directory of a broker works.
func (c *Cluster) online(broker int32, dir records.UUID) bool {
	b, ok := c.Image.Broker(broker)
	return ok && b.HasOnlineDir(dir)
}

// copies returns the number of replicas that are in sync and live.
func (c *Cluster) copies(p *image.Partition) (n int) {
	for _, id := range p.ISR {
		if c.live(id) {
			n++
		}
	}
	return n
}

// lacks returns a replica that should be in sync and live, but is not. added is the new one of a move.
func (c *Cluster) lacks(p *image.Partition, added int32) (broker int32, ok bool) {
	for _, id := range p.Replicas {
		if id != added && !slices.Contains(p.Adding, id) && (!p.InISR(id) || !c.live(id)) {
			return id, true
		}
	}
	return goals.None, false
}

// minISR returns the min.insync.replicas of a topic, whichever of some brokers leads.
func (c *Cluster) minISR(t *image.Topic, brokers ...int32) int {
	config := func(kind int8, name string) int {
		value, _ := c.Image.Config(kind, name, configs.MinISR)
		if value == "" {
			return 0
		}
		n, _ := strconv.Atoi(strings.TrimSpace(value))
		return n
	}
	most := cmp.Or(config(image.ConfigBroker, ""), c.MinISR)
	for _, id := range brokers {
		most = max(most, config(image.ConfigBroker, strconv.Itoa(int(id))))
	}
	return cmp.Or(config(image.ConfigTopic, t.Name), most)
}

// stalls reports whether a partition takes no writes while it gets a new replica. Brokers lower
// min.insync.replicas to the number of replicas, and a move raises that number at once.
func (c *Cluster) stalls(t *image.Topic, p *image.Partition) bool {
	return len(p.Replicas) < c.minISR(t, p.Replicas...)
}

func (c *Cluster) rack(broker int32) string {
	if b, ok := c.Image.Broker(broker); ok && b.Rack != nil {
		return *b.Rack
	}
	return ""
}

// racks returns the number of racks that some brokers are in.
func (c *Cluster) racks(brokers []int32) int {
	names := make([]string, len(brokers))
	for i, id := range brokers {
		names[i] = c.rack(id)
	}
	slices.Sort(names)
	return len(without(slices.Compact(names), ""))
}

// partition returns a partition, or a nil topic if it is gone.
func (c *Cluster) partition(at goals.Partition) (*image.Topic, *image.Partition) {
	if t, ok := c.Image.Topic(at.Topic); ok {
		if p, ok := t.Partition(at.ID); ok {
			return t, &p
		}
	}
	return nil, nil
}

// brokers returns the registered brokers and the drained ones, by id and without their room.
func (c *Cluster) brokers(s goals.State) (all []planner.Broker) {
	// A broker that was registered over HTTP copies nothing, so it gets replicas only among its like.
	processes := false
	for b := range c.Image.Brokers() {
		processes = processes || !b.Manual()
	}
	mixed := query.WithoutRack(c.Image, s.Drain) != nil
	for b := range c.Image.Brokers() {
		all = append(all, planner.Broker{
			ID: b.ID, Rack: c.rack(b.ID), Live: c.live(b.ID), Drain: s.Drain[b.ID], Demote: s.Demote[b.ID],
			Open: c.live(b.ID) && !b.Cordoned() && b.Manual() != processes, Spare: mixed && c.rack(b.ID) == "",
		})
	}
	for id := range s.Drain {
		if _, registered := c.Image.Broker(id); !registered {
			all = append(all, planner.Broker{ID: id, Drain: true})
		}
	}
	slices.SortFunc(all, func(a, b planner.Broker) int { return int(a.ID) - int(b.ID) })
	return all
}

// begun returns the move of a partition that has its new replica. Otherwise Add is None.
func begun(s goals.State, at goals.Partition, p *image.Partition) (_ goals.Move, ok bool) {
	if m, stored := s.Moves[at]; stored && m.Begun(p) {
		return m, true
	}
	return goals.Move{Add: goals.None, Remove: goals.None}, false
}

// without returns a list without some values. It never writes to the list.
func without[T comparable](list []T, values ...T) []T {
	among := func(v T) bool { return slices.Contains(values, v) }
	if !slices.ContainsFunc(list, among) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), among)
}

// maxNamed is the number of partitions that a list names.
const maxNamed = 100

// name adds a partition to a list.
func name(list *query.NamedPartitions, t *image.Topic, id int32, reason string) {
	if list.Count++; len(list.First) < maxNamed {
		list.First = append(list.First, query.NamedPartition{Topic: t.Name, Partition: id, Reason: reason})
	}
}
