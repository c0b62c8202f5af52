package plan

// This file keeps the brokers' cordoned.log.dirs (KIP-1066) in line with the cordons of the balancer, and keeps new replicas off the
// disks that it drains. Operators write the same config, so the balancer takes back only its own entries.

import (
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
)

// withoutOutdatedCordons returns those of some cordons whose process still runs. An operator stops a broker in order to remove the
// directory, and a cordon must never name a directory that its broker lacks.
func (v *View) withoutOutdatedCordons(wanted map[stored.Disk]stored.Cordon) map[stored.Disk]stored.Cordon {
	cordons := maps.Clone(wanted)
	maps.DeleteFunc(cordons, func(disk stored.Disk, cordon stored.Cordon) bool {
		b, registered := v.Image.Broker(disk.Broker)
		return !registered || b.Fenced || b.Epoch != cordon.BrokerEpoch || !v.level().HasCordonedDirectories()
	})
	return cordons
}

// appendCordons appends the records that update the brokers' configs, given the balancer's cordons before and after a step.
func (v *View) appendCordons(recs []records.Record, before, after map[stored.Disk]stored.Cordon) []records.Record {
	staticLists := map[int32]string{}
	for _, cordons := range []map[stored.Disk]stored.Cordon{before, after} {
		for disk, cordon := range cordons {
			staticLists[disk.Broker] = cordon.Static
		}
	}

	for _, broker := range slices.Sorted(maps.Keys(staticLists)) {
		static := goals.SplitPaths(staticLists[broker])
		present, isSet := goals.Cordoned(v.Image, broker)
		if !isSet {
			present = static
		}

		ours := pathsOf(after, broker)
		lifted := collections.Without(pathsOf(before, broker), ours...)
		wanted := collections.Without(present, lifted...)
		if !slices.Contains(wanted, goals.AllLogDirs) {
			wanted = append(wanted, collections.Without(ours, wanted...)...)
		}
		if slices.Equal(wanted, present) {
			continue
		}

		if slices.Equal(wanted, static) {
			wanted = nil
		}
		recs = append(recs, setConfig(image.ConfigBroker, strconv.Itoa(int(broker)), goals.CordonConfig, strings.Join(wanted, ",")))
	}
	return recs
}

// pathsOf returns the sorted paths of a broker's cordons.
func pathsOf(cordons map[stored.Disk]stored.Cordon, broker int32) (paths []string) {
	for disk := range cordons {
		if disk.Broker == broker {
			paths = append(paths, disk.Path)
		}
	}
	slices.Sort(paths)
	return paths
}

// newReplicaDirectory is defaultDirectory for a replica that its broker has yet to create. A broker would put that into its emptiest
// directory, which is the one that is being drained. It obeys the metadata instead, also if it has no cordons or has just started.
func (v *View) newReplicaDirectory(at image.PartitionKey, broker int32) records.UUID {
	b, registered := v.Image.Broker(broker)
	if !registered {
		return v.defaultDirectory(broker)
	}
	open := goals.OpenDirs(v.Image, b)
	if len(open) == 0 {
		return v.defaultDirectory(broker)
	}
	return spreadOver(open, at)
}

// avoidCordon names a directory for the replica that a move of the balancer gives a broker with a cordon. The balancer has checked the
// room of the broker's other directories only.
func (c *partitionChange) avoidCordon(broker int32) {
	b, registered := c.view.Image.Broker(broker)
	if !registered || b.Cordoned() || len(goals.OpenDirs(c.view.Image, b)) > 0 {
		return // No directory is left, or newReplicaDirectory chooses one.
	}
	if open := collections.Without(b.LogDirs, b.CordonedLogDirs...); len(open) < len(b.LogDirs) {
		c.directories = map[int32]records.UUID{broker: spreadOver(open, image.PartitionKey{Topic: c.topic, ID: c.partition})}
	}
}

// spreadOver returns one of some directories for a partition. Taking turns by partition would not spread the replicas, since the
// brokers take turns in that way too.
func spreadOver(open []records.UUID, at image.PartitionKey) records.UUID {
	hash := fnv.New32a()
	hash.Write(strconv.AppendInt(at.Topic[:], int64(at.ID), 10))
	return open[hash.Sum32()%uint32(len(open))]
}
