package brokerinfo

// This file joins the metadata with what the active controller knows about the brokers. Nothing in it asks a broker or reads a clock.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/report"
)

// Cluster is what the active controller knows at one time.
type Cluster struct {
	Image *image.Image
	Now   time.Time
	// Statuses has the condition of each registered broker. It is nil if this node is no longer the active controller.
	Statuses map[int32]report.BrokerStatus
	// MinISR is the min.insync.replicas of the controller's properties.
	MinISR int
	// Configs has the brokers' static configs. With nil, as in tests, MinISR is trusted.
	Configs *ConfigCache
}

// Serves reports whether there is evidence that a broker serves. Each move needs that.
func (c *Cluster) Serves(broker int32) bool { return c.Statuses[broker].Condition.Serves() }

// Live reports whether nothing speaks against a broker: it serves, or has yet to report to this active controller.
func (c *Cluster) Live(broker int32) bool { return c.Statuses[broker].Live() }

// HasProcess reports whether a broker is registered, and has done that itself. One that a person has registered over
// HTTP has no process, so it has no records and cannot be asked.
func (c *Cluster) HasProcess(broker int32) bool {
	b, registered := c.Image.Broker(broker)
	return registered && !b.Manual()
}

// DirectoryOnline reports whether the log directory of a broker's replica is known to work. An unknown one may be any
// that has failed.
func (c *Cluster) DirectoryOnline(p *image.Partition, broker int32) bool {
	hasFailedDir := func(id int32) bool { return c.Statuses[id].FailedDirs > 0 }
	if p.MayBeOnFailedDisk(broker, hasFailedDir) {
		return false
	}
	b, registered := c.Image.Broker(broker)
	dir, _ := p.Directory(broker)
	return registered && b.HasOnlineDir(dir)
}

// SizesQuery returns the query for the sizes of the live brokers.
func (c *Cluster) SizesQuery(maxAge time.Duration, wait bool) SizesQuery {
	return SizesQuery{Image: c.Image, Now: c.Now, Live: c.Live, MaxAge: maxAge, Wait: wait}
}

// Partition returns a partition and its topic. Both are nil if the partition is gone.
func (c *Cluster) Partition(at image.PartitionKey) (*image.Topic, *image.Partition) {
	return at.Lookup(c.Image)
}

// IsServingCopy reports whether a broker has a replica of a partition that is in sync, and is known to serve. The ISR
// alone does not show that, since a dead broker stays in it until it is fenced, and a replica whose directory is lost
// cannot lead.
func (c *Cluster) IsServingCopy(p *image.Partition, broker int32) bool {
	return p.InISR(broker) && c.Serves(broker) && c.DirectoryOnline(p, broker)
}

// MinISROf returns the min.insync.replicas of a topic's partition that any of some brokers may lead. For a file that is not
// known, the controller's own setting is the guess.
func (c *Cluster) MinISROf(t *image.Topic, brokers ...int32) minisr.Value {
	return c.minISRResolver().Partition(t.Name, brokers)
}

// CachedMinISROf returns MinISROf for a pass over many partitions. Only one goroutine may call the result.
func (c *Cluster) CachedMinISROf() func(t *image.Topic, brokers ...int32) minisr.Value {
	ofBrokers := map[int32]minisr.Value{}
	ofBroker := func(id int32) (needed int, known bool) {
		value, isCached := ofBrokers[id]
		if !isCached {
			value.Needed, value.Known = c.minISRResolver().Broker(id)
			ofBrokers[id] = value
		}
		return value.Needed, value.Known
	}

	var last *image.Topic
	var ofLast int
	return func(t *image.Topic, brokers ...int32) minisr.Value {
		if t != last {
			last, ofLast = t, minisr.OfTopic(c.Image, t.Name)
		}
		return minisr.Of(ofLast, brokers, ofBroker)
	}
}

func (c *Cluster) minISRResolver() minisr.Resolver {
	return minisr.Resolver{Image: c.Image, Static: c.staticMinISR, Guess: c.MinISR}
}

// staticMinISR returns the value in a broker's file, or 0 if that is unknown. The controller's own setting is trusted where
// no answer could ever come, or no automatic move would start.
func (c *Cluster) staticMinISR(broker int32) int {
	b, registered := c.Image.Broker(broker)
	if c.Configs == nil || (registered && b.Manual()) {
		return max(c.MinISR, 1)
	}
	return c.Configs.KnownStaticMinISR(c.Image, broker)
}
