package oracle

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// absent describes something that a state does not have.
const absent = "nothing"

// item is a part of the metadata that a record changes.
type item struct {
	subject string
	// key tells apart the items of one subject, such as the configs of a topic.
	key string
	// describe returns the item's state in an image, without random ids. Equal states have equal texts.
	describe func(*image.Image) string
	// secret says that a difference must not show those texts.
	secret bool
}

// compareStates compares all that the records change, except partitions.
func (c *comparison) compareStates() []Difference {
	var differences []Difference
	seen := map[string]bool{}
	for _, r := range c.written {
		it := c.itemOf(r)
		name := it.subject
		if it.key != "" {
			name = fmt.Sprintf("%q in %s", it.key, it.subject)
		}
		if it.describe == nil || seen[name] {
			continue
		}
		seen[name] = true

		d := Difference{Subject: name, Apache: it.describe(c.apache), YAKt: it.describe(c.yakt)}
		if d.Apache == d.YAKt {
			continue
		}
		before := it.describe(c.Before)
		d.Rules = c.explainByRefusal(d.Apache == before, d.YAKt == before, it.subject)
		config, isConfig := r.(*records.Config)
		switch {
		case isConfig && isOwnState(c.Before, config):
			d.Subject = "YAKt's own bookkeeping" // Its keys mean nothing to a reader.
			d.Rules = c.explainConfig(config)
		case isConfig && d.Rules == nil:
			d.Rules = c.explainConfig(config)
		}
		if it.secret {
			d.Apache = conceal(d.Apache, before)
			d.YAKt = conceal(d.YAKt, before)
		}
		differences = append(differences, d)
	}
	return differences
}

func conceal(value, before string) string {
	switch value {
	case absent:
		return absent
	case before:
		return "the old value"
	}
	return "a new value of its own"
}

// itemOf returns what a record changes. It returns the zero item for partitions, for records without a state, and for
// those of delegation tokens, which are not compared.
func (c *comparison) itemOf(record records.Record) item {
	switch r := record.(type) {
	case *records.RegisterBroker:
		return brokerItem(r.BrokerID)
	case *records.BrokerRegistrationChange:
		return brokerItem(r.BrokerID)
	case *records.UnregisterBroker:
		return brokerItem(r.BrokerID)
	case *records.FenceBroker:
		return brokerItem(r.ID)
	case *records.UnfenceBroker:
		return brokerItem(r.ID)
	case *records.RegisterController:
		return controllerItem(r.ControllerID)
	case *records.UnregisterController:
		return controllerItem(r.ControllerID)
	case *records.Topic:
		return topicItem(r.Name)
	case *records.RemoveTopic:
		return topicItem(c.topicName(r.TopicID))
	case *records.Partition:
		return topicItem(c.topicName(r.TopicID))
	case *records.Config:
		return configItem(r)
	case *records.ClientQuota:
		return quotaItem(r)
	case *records.UserScramCredential:
		return credentialItem(r.Name, r.Mechanism)
	case *records.RemoveUserScramCredential:
		return credentialItem(r.Name, r.Mechanism)
	case *records.AccessControlEntry:
		return aclItem(r)
	case *records.RemoveAccessControlEntry:
		for acl := range c.Before.ACLs() {
			if acl.ID == r.ID {
				return aclItem(acl)
			}
		}
	case *records.FeatureLevel:
		level := func(img *image.Image) string { return fmt.Sprint("level ", img.FeatureLevel(r.Name)) }
		return item{subject: featureSubject(r.Name), describe: level}
	case *records.ProducerIDs:
		next := func(img *image.Image) string { return fmt.Sprint(img.NextProducerID()) }
		return item{subject: "the next producer id", describe: next}
	}
	return item{}
}

func brokerItem(id int32) item {
	describe := func(img *image.Image) string {
		b, ok := img.Broker(id)
		if !ok {
			return absent
		}
		rack := "no rack"
		if b.Rack != nil {
			rack = fmt.Sprintf("rack %q", *b.Rack)
		}
		return fmt.Sprintf("epoch %d, incarnation %v, fenced %t, stopping %t, %s, directories %v, cordoned %v, listeners %v, features %v",
			b.Epoch, b.IncarnationID, b.Fenced, b.InControlledShutdown, rack,
			directorySet(b.LogDirs), directorySet(b.CordonedLogDirs), b.EndPoints, b.Features)
	}
	return item{subject: fmt.Sprint("broker ", id), describe: describe}
}

func controllerItem(id int32) item {
	describe := func(img *image.Image) string {
		c, ok := img.Controller(id)
		if !ok {
			return absent
		}
		return fmt.Sprintf("incarnation %v, listeners %v, features %v", c.IncarnationID, c.EndPoints, c.Features)
	}
	return item{subject: fmt.Sprint("controller ", id), describe: describe}
}

func directorySet(dirs []records.UUID) []records.UUID {
	byText := func(a, b records.UUID) int { return strings.Compare(a.String(), b.String()) }
	return slices.Compact(slices.SortedFunc(slices.Values(dirs), byText))
}

func topicItem(name string) item {
	describe := func(img *image.Image) string {
		t, ok := img.TopicByName(name)
		if !ok {
			return absent
		}
		return fmt.Sprint(t.NumPartitions(), " partitions")
	}
	return item{subject: topicSubject(name), describe: describe}
}

func configItem(r *records.Config) item {
	describe := func(img *image.Image) string {
		value, ok := img.Config(r.ResourceType, r.ResourceName, r.Name)
		if !ok {
			return absent
		}
		return fmt.Sprintf("%q", value)
	}
	return item{subject: configsSubject(r.ResourceType, r.ResourceName), key: r.Name, describe: describe, secret: true}
}

func quotaItem(r *records.ClientQuota) item {
	describe := func(img *image.Image) string {
		quota, _ := img.Quota(sortedEntity(r.Entity)...)
		value, ok := quota.Value(r.Key)
		if !ok {
			return absent
		}
		return fmt.Sprint(value)
	}
	return item{subject: quotasSubject(r.Entity), key: r.Key, describe: describe}
}

func credentialItem(user string, mechanism int8) item {
	describe := func(img *image.Image) string {
		c, ok := img.ScramCredential(user, mechanism)
		if !ok {
			return absent
		}
		return fmt.Sprint([]byte(c.Salt), []byte(c.StoredKey), []byte(c.ServerKey), c.Iterations)
	}
	return item{subject: userSubject(user), key: fmt.Sprint("mechanism ", mechanism), describe: describe, secret: true}
}

func aclItem(acl *records.AccessControlEntry) item {
	subject := aclSubject(acl)
	describe := func(img *image.Image) string {
		for other := range img.ACLsOf(acl.ResourceType, acl.PatternType, acl.ResourceName) {
			if aclSubject(other) == subject {
				return "this ACL"
			}
		}
		return absent
	}
	return item{subject: subject, describe: describe}
}
