package recovery

// This file stores when each wait began, as configs of a broker that does not exist. Otherwise each new active controller
// would begin anew, and controllers that keep failing would keep a partition offline for ever. For the same reason
// each last call lists its outage once more. Keys and values are a stored format; format.go describes them.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

const (
	// maxMembers limits a cohort. Each member takes up to 45 bytes, and the value of a config must not exceed 32,767.
	maxMembers = 700
	// storeAfter is the age at which a cohort is stored. Most waits end sooner, and so cost no record.
	storeAfter = time.Second
	// maxStoredPerRound keeps the records of one round below a megabyte.
	maxStoredPerRound = 30
)

// outage is one time for which a partition has no leader.
type outage struct {
	goals.Partition
	leaderEpoch int32
}

// lasts reports whether an image shows the outage.
func (o outage) lasts(img *image.Image) bool {
	_, p := o.Lookup(img)
	return p != nil && !p.HasLeader() && p.LeaderEpoch == o.leaderEpoch
}

// cohort has outages whose waits or last calls began at the same time.
type cohort struct {
	// key is the name of its config, which ends with MILLISECONDS.NUMBER.
	key     string
	began   time.Time
	members []outage
}

// cohorts has those that have a member left, or are still stored.
type cohorts []*cohort

// join adds an outage to a cohort that begins now.
func (all *cohorts) join(o outage, now time.Time) {
	var c *cohort
	if n := len(*all); n > 0 {
		c = (*all)[n-1]
	}
	if c == nil || !c.began.Equal(now) || len(c.members) == maxMembers {
		c = &cohort{key: fmt.Sprintf("%s%d.%d", goals.RecoveryPrefix, now.UnixMilli(), len(*all)), began: now}
		*all = append(*all, c)
	}
	c.members = append(c.members, o)
}

// anyToStore reports whether some wait lasts, and is old enough to be stored.
func (all cohorts) anyToStore(now time.Time) bool {
	return slices.ContainsFunc(all, func(c *cohort) bool { return len(c.members) > 0 && now.Sub(c.began) >= storeAfter })
}

// records returns the records that store the cohorts which an image lacks, and delete those whose outages are all over.
func (all *cohorts) records(img *image.Image, now time.Time) (recs []records.Record) {
	*all = slices.DeleteFunc(*all, func(c *cohort) bool {
		for len(c.members) > 0 && !c.members[0].lasts(img) {
			c.members = c.members[1:]
		}
		isOver := len(c.members) == 0
		_, isStored := img.Config(image.ConfigBroker, goals.Resource, c.key)

		isMissing := !isOver && !isStored && now.Sub(c.began) >= storeAfter
		isLeftOver := isOver && isStored
		if (isMissing || isLeftOver) && len(recs) < maxStoredPerRound {
			recs = append(recs, c.record())
		}
		return isOver && !isStored
	})
	return recs
}

// record returns the record that stores the cohort, or deletes it if it is empty.
func (c *cohort) record() *records.Config {
	r := &records.Config{ResourceType: image.ConfigBroker, ResourceName: goals.Resource, Name: c.key}
	if len(c.members) == 0 {
		return r
	}

	var value strings.Builder
	for i, m := range c.members {
		if i > 0 && c.members[i-1].Topic == m.Topic {
			value.WriteString(",")
		} else {
			fmt.Fprintf(&value, " %v:", m.Topic)
		}
		fmt.Fprintf(&value, "%d/%d", m.ID, m.leaderEpoch)
	}
	r.Value = new(strings.TrimSpace(value.String()))
	return r
}

// readCohorts returns the cohorts that an image has, the earliest first. It skips what it does not understand.
func readCohorts(img *image.Image) (all cohorts) {
	for key, value := range img.Configs(image.ConfigBroker, goals.Resource) {
		var millis, number int64
		if _, err := fmt.Sscanf(key, goals.RecoveryPrefix+"%d.%d", &millis, &number); err == nil {
			all = append(all, &cohort{key: key, began: time.UnixMilli(millis), members: decodeMembers(value)})
		}
	}
	slices.SortStableFunc(all, func(a, b *cohort) int { return a.began.Compare(b.began) })
	return all
}

// decodeMembers reads a value such as "TOPICID:0/4,1/7 TOPICID:3/2", in which each partition has its leader epoch.
func decodeMembers(value string) (members []outage) {
	for entry := range strings.FieldsSeq(value) {
		topicText, list, _ := strings.Cut(entry, ":")
		topic, err := records.ParseUUID(topicText)
		if err != nil {
			continue
		}
		for text := range strings.SplitSeq(list, ",") {
			m := outage{Partition: goals.Partition{Topic: topic}}
			if _, err := fmt.Sscanf(text, "%d/%d", &m.ID, &m.leaderEpoch); err == nil {
				members = append(members, m)
			}
		}
	}
	return members
}
