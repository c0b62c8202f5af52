package recovery

// This file knows which brokers are recovering their logs. Such a broker has registered and sends heartbeats, but stays
// fenced, on large disks for many minutes. To a new active controller it looks dead until its next heartbeat, so the list
// is stored while elections wait. Otherwise a failover would end those waits.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
	"yakt/records"
)

const (
	// startingKey is the config that lists the brokers, as format.go describes. Older releases ignore it.
	startingKey = goals.RecoveryPrefix + "starting"
	// maxStoredStartups limits the list. Each broker takes up to 45 bytes, and the value of a config must not exceed 32,767.
	maxStoredStartups = 700
)

// startups has the brokers that are recovering their logs, or have only just finished that, by id.
type startups map[int32]startup

// startup is the start of one process of a broker.
type startup struct {
	epoch int64
	// heardAt is the last time at which the process was known to be recovering its logs.
	heardAt time.Time
	// finished says that it has been unfenced since then.
	finished bool
}

// observe takes the state of a broker into account. Each round calls it.
//
// A start outlasts a silence of up to a session, since a busy disk can delay heartbeats. Once the broker is unfenced, it has
// yet to open its listeners, so it keeps its standing for one more timeout. The wait for it would otherwise be in vain.
func (all startups) observe(b *image.Broker, condition query.Condition, limits Limits, now time.Time) {
	if query.IsRecoveringLogs(b, condition) {
		all[b.ID] = startup{epoch: b.Epoch, heardAt: now}
		return
	}

	s, found := all[b.ID]
	if !found {
		return
	}
	age := now.Sub(s.heardAt).Abs()
	isPausing := b.Fenced && !s.finished && age < limits.Session
	isOpening := !b.Fenced && age < limits.Timeout
	if s.epoch == b.Epoch && (isPausing || isOpening) {
		s.finished = isOpening
		all[b.ID] = s
	} else {
		delete(all, b.ID)
	}
}

// has reports whether a process of a broker is among the startups.
func (all startups) has(b *image.Broker) bool {
	s, found := all[b.ID]
	return found && s.epoch == b.Epoch
}

// record returns the record that brings the stored list up to date, or nil. The list is only kept while it is needed.
func (all startups) record(img *image.Image, needed bool) *records.Config {
	var entries []string
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if !needed || len(entries) == maxStoredStartups {
			break
		}
		s := all[id]
		var finishedAt int64
		if s.finished {
			finishedAt = s.heardAt.UnixMilli()
		}
		entries = append(entries, fmt.Sprintf("%d/%d/%d", id, s.epoch, finishedAt))
	}

	value := strings.Join(entries, " ")
	if stored, _ := img.Config(image.ConfigBroker, goals.Resource, startingKey); stored == value {
		return nil
	}
	r := &records.Config{ResourceType: image.ConfigBroker, ResourceName: goals.Resource, Name: startingKey}
	if value != "" {
		r.Value = &value
	}
	return r
}

// readStartups returns the startups that an image has, as if each broker that has not finished had been heard now.
func readStartups(img *image.Image, now time.Time) startups {
	all := startups{}
	value, _ := img.Config(image.ConfigBroker, goals.Resource, startingKey)
	for entry := range strings.FieldsSeq(value) {
		var id int32
		var epoch, finishedAt int64
		if _, err := fmt.Sscanf(entry, "%d/%d/%d", &id, &epoch, &finishedAt); err != nil {
			continue
		}
		all[id] = startup{epoch: epoch, heardAt: now}
		if finishedAt > 0 {
			all[id] = startup{epoch: epoch, heardAt: time.UnixMilli(finishedAt), finished: true}
		}
	}
	return all
}
