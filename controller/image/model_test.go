package image_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// model is a simple implementation of the image: a map without sharing. After the same records it
// must have the same content as the image.
type model struct {
	held  map[string]records.Record // by subject, such as "broker/1"
	saved map[string]records.Record // the state before the open transaction
}

func newModel() *model { return &model{held: map[string]records.Record{}} }

func partitionKey(topic records.UUID, partition int32) string {
	return fmt.Sprintf("partition/%x/%d", topic, partition)
}

func quotaName(r *records.ClientQuota) string {
	var parts []string
	for _, p := range r.Entity {
		if p.Name == nil {
			parts = append(parts, p.Type)
		} else {
			parts = append(parts, p.Type+"="+*p.Name)
		}
	}
	slices.Sort(parts)
	return fmt.Sprintf("quota/%q/%s", parts, r.Key)
}

func (m *model) apply(r records.Record) {
	switch r := r.(type) {
	case *records.RegisterBroker:
		m.held[fmt.Sprint("broker/", r.BrokerID)] = r
	case *records.UnregisterBroker:
		delete(m.held, fmt.Sprint("broker/", r.BrokerID))
	case *records.FenceBroker:
		m.broker(r.ID, func(b *records.RegisterBroker) { b.Fenced = true })
	case *records.UnfenceBroker:
		m.broker(r.ID, func(b *records.RegisterBroker) { b.Fenced = false })
	case *records.BrokerRegistrationChange:
		m.broker(r.BrokerID, func(b *records.RegisterBroker) {
			if r.Fenced != 0 {
				b.Fenced = r.Fenced == 1
			}
			b.InControlledShutdown = b.InControlledShutdown || r.InControlledShutdown == 1
			if len(r.LogDirs) > 0 {
				b.LogDirs = r.LogDirs
			}
			if r.CordonedLogDirs != nil {
				b.CordonedLogDirs = r.CordonedLogDirs
			}
		})
	case *records.RegisterController:
		m.held[fmt.Sprint("controller/", r.ControllerID)] = r
	case *records.UnregisterController:
		delete(m.held, fmt.Sprint("controller/", r.ControllerID))
	case *records.Topic:
		m.held[fmt.Sprintf("topic/%x", r.TopicID)] = r
	case *records.RemoveTopic:
		name := m.held[fmt.Sprintf("topic/%x", r.TopicID)].(*records.Topic).Name
		maps.DeleteFunc(m.held, func(key string, _ records.Record) bool {
			return key == fmt.Sprintf("topic/%x", r.TopicID) ||
				strings.HasPrefix(key, fmt.Sprintf("partition/%x/", r.TopicID)) ||
				strings.HasPrefix(key, fmt.Sprintf("config/2/%q/", name))
		})
	case *records.Partition:
		c := *r
		if len(c.Directories) == 0 {
			c.Directories = make([]records.UUID, len(c.Replicas))
		}
		m.held[partitionKey(r.TopicID, r.PartitionID)] = &c
	case *records.PartitionChange:
		m.change(r)
	case *records.ClearELR:
		m.clearELR(r.TopicName)
	case *records.Config:
		m.put(fmt.Sprintf("config/%d/%q/%s", r.ResourceType, r.ResourceName, r.Name), r, r.Value == nil)
	case *records.ClientQuota:
		c := *r
		c.Entity = slices.SortedFunc(slices.Values(c.Entity), func(a, b records.QuotaEntity) int {
			return strings.Compare(a.Type, b.Type)
		})
		m.put(quotaName(r), &c, r.Remove)
	case *records.ProducerIDs:
		m.held["producer ids"] = &records.ProducerIDs{BrokerID: -1, BrokerEpoch: -1, NextProducerID: r.NextProducerID}
	case *records.AccessControlEntry:
		m.held[fmt.Sprintf("acl/%x", r.ID)] = r
	case *records.RemoveAccessControlEntry:
		delete(m.held, fmt.Sprintf("acl/%x", r.ID))
	case *records.UserScramCredential:
		m.held[fmt.Sprintf("scram/%q/%d", r.Name, r.Mechanism)] = r
	case *records.RemoveUserScramCredential:
		delete(m.held, fmt.Sprintf("scram/%q/%d", r.Name, r.Mechanism))
	case *records.DelegationToken:
		m.held["token/"+r.TokenID] = r
	case *records.RemoveDelegationToken:
		delete(m.held, "token/"+r.TokenID)
	case *records.FeatureLevel:
		m.put("feature/"+r.Name, r, r.Level == 0)
	case *records.BeginTransaction:
		m.saved = maps.Clone(m.held)
	case *records.EndTransaction:
		m.saved = nil
	case *records.AbortTransaction:
		m.held = m.saved
		m.saved = nil
	}
}

func (m *model) clearELR(topic string) {
	for key, held := range m.held {
		p, ok := held.(*records.Partition)
		if !ok || topic != "" && m.held[fmt.Sprintf("topic/%x", p.TopicID)].(*records.Topic).Name != topic {
			continue
		}
		c := *p
		if len(c.EligibleLeaderReplicas)+len(c.LastKnownELR) > 0 {
			c.PartitionEpoch++
		}
		c.EligibleLeaderReplicas = nil
		c.LastKnownELR = nil
		m.held[key] = &c
	}
}

func (m *model) put(key string, r records.Record, remove bool) {
	if remove {
		delete(m.held, key)
	} else {
		m.held[key] = r
	}
}

func (m *model) broker(id int32, change func(*records.RegisterBroker)) {
	key := fmt.Sprint("broker/", id)
	b := *m.held[key].(*records.RegisterBroker)
	change(&b)
	m.held[key] = &b
}

func (m *model) change(r *records.PartitionChange) {
	key := partitionKey(r.TopicID, r.PartitionID)
	p := *m.held[key].(*records.Partition)
	p.PartitionEpoch++
	if r.Leader != records.LeaderUnchanged {
		p.Leader = r.Leader
		p.LeaderEpoch++
	}
	if r.LeaderRecoveryState != records.RecoveryStateUnchanged {
		p.LeaderRecoveryState = r.LeaderRecoveryState
	}
	set := func(to *[]int32, from []int32) {
		if from != nil {
			*to = from
		}
	}
	if len(r.Directories) > 0 {
		p.Directories = r.Directories
	} else if r.Replicas != nil {
		before := map[int32]records.UUID{}
		for i, replica := range p.Replicas {
			before[replica] = p.Directories[i]
		}
		p.Directories = nil
		for _, replica := range r.Replicas {
			if dir, ok := before[replica]; ok {
				p.Directories = append(p.Directories, dir)
			} else {
				p.Directories = append(p.Directories, records.DirectoryUnassigned)
			}
		}
	}
	set(&p.Replicas, r.Replicas)
	set(&p.ISR, r.ISR)
	set(&p.RemovingReplicas, r.RemovingReplicas)
	set(&p.AddingReplicas, r.AddingReplicas)
	set(&p.EligibleLeaderReplicas, r.EligibleLeaderReplicas)
	set(&p.LastKnownELR, r.LastKnownELR)
	m.held[key] = &p
}

// lines returns the content of the model as sorted lines.
func (m *model) lines() []string {
	var all []string
	for r := range maps.Values(m.held) {
		all = append(all, line(r))
	}
	slices.Sort(all)
	return all
}

// lines returns the content of the image in the same form.
func lines(i *image.Image) []string {
	var all []string
	for r := range i.Records() {
		all = append(all, line(r))
	}
	slices.Sort(all)
	return all
}

// line returns a record as text. Null and empty lists look the same, except in CordonedLogDirs.
func line(r records.Record) string {
	b, err := json.Marshal(r)
	if err != nil {
		panic(err)
	}
	var fields map[string]any
	if err := json.Unmarshal(b, &fields); err != nil {
		panic(err)
	}
	for name, value := range fields {
		list, isList := value.([]any)
		if (value == nil || value == "" || isList && len(list) == 0) && name != "CordonedLogDirs" {
			delete(fields, name)
		}
	}
	b, _ = json.Marshal(fields)
	return fmt.Sprintf("%T %s", r, b)
}

// TestImageEqualsItsModel replays random valid records on an image and on the model. It also keeps
// some images on the way. At the end they must still have their old content.
func TestImageEqualsItsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type kept struct {
			image   *image.Image
			content []string
		}
		var all []kept
		m := newModel()
		g := &generator{T: t, image: new(image.Image)}
		// The generator needs an image after each record. It has its own edit, because calls of
		// Image would hide errors in the edit under test.
		e, generated := g.image.Edit(), g.image.Edit()
		for range rapid.IntRange(1, 60).Draw(t, "records") {
			r := g.next()
			e.Replay(r, g.offset)
			generated.Replay(r, g.offset)
			m.apply(r)
			g.offset++
			switch rapid.IntRange(0, 9).Draw(t, "then") {
			case 0: // continue with another edit
				e = e.Image().Edit()
			case 1:
				all = append(all, kept{e.Image(), lines(e.Image())})
			}
			g.image = generated.Image()
			if g.image.EndOffset() != g.offset {
				t.Fatalf("end offset %d, want %d", g.image.EndOffset(), g.offset)
			}
		}
		if diff := harness.DiffImages(e.Image(), g.image); diff != "" {
			t.Fatalf("an edit with an image after each record differs:\n%s", diff)
		}
		if got, want := lines(e.Image()), m.lines(); !slices.Equal(got, want) {
			t.Fatalf("image:\n%s\nmodel:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		for _, k := range all {
			if now := lines(k.image); !slices.Equal(now, k.content) {
				t.Fatalf("an image changed to:\n%s\nfrom:\n%s", strings.Join(now, "\n"), strings.Join(k.content, "\n"))
			}
		}
		checkTopics(t, e.Image())
		checkReassigning(t, e.Image())
		for broker := int32(-1); broker < 6; broker++ {
			checkPartitionsOfBroker(t, e.Image(), broker)
			checkScanFromAnyPlace(t, e.Image(), broker)
		}
		checkMatchingACLs(t, e.Image())
		checkRoundTrip(t, e.Image())
	})
}

// checkTopics compares counters and indexes with the topics and partitions.
func checkTopics(t *rapid.T, i *image.Image) {
	partitions, topics, leaderless, unpreferred, shortISRs := 0, 0, 0, 0, 0
	for topic := range i.Topics() {
		topics++
		n := 0
		last := int32(-1)
		for id, p := range topic.Partitions() {
			if got, ok := topic.Partition(id); !ok || got.PartitionEpoch != p.PartitionEpoch || id <= last {
				t.Fatalf("partition %d of %q", id, topic.Name)
			}
			if !p.HasLeader() {
				leaderless++
			}
			if p.Leader != p.Preferred() || !p.HasLeader() {
				unpreferred++
			}
			if len(p.ISR) < len(p.Replicas) {
				shortISRs++
			}
			last = id
			n++
		}
		if n != topic.NumPartitions() {
			t.Fatalf("%q has %d partitions, NumPartitions is %d", topic.Name, n, topic.NumPartitions())
		}
		partitions += n
		if same, ok := i.Topic(topic.ID); !ok || same != topic {
			t.Fatalf("the id of topic %q finds another topic", topic.Name)
		}
		plain := strings.ReplaceAll(topic.Name, ".", "_")
		var want []string
		for other := range i.Topics() {
			if other.Name != topic.Name && strings.ReplaceAll(other.Name, ".", "_") == plain {
				want = append(want, other.Name)
			}
		}
		if got := slices.Collect(i.CollidingTopics(topic.Name)); !slices.Equal(got, want) {
			t.Fatalf("%q collides with %q, want %q", topic.Name, got, want)
		}
	}
	if i.NumPartitions() != partitions || i.NumTopics() != topics {
		t.Fatalf("%d partitions of %d topics, want %d of %d", i.NumPartitions(), i.NumTopics(), partitions, topics)
	}
	if i.NumShortISRs() != shortISRs {
		t.Fatalf("%d partitions with a short ISR, want %d", i.NumShortISRs(), shortISRs)
	}
	if i.NumLeaderless() != leaderless || i.NumUnpreferred() != unpreferred {
		t.Fatalf("%d partitions without a leader and %d without the preferred one, want %d and %d",
			i.NumLeaderless(), i.NumUnpreferred(), leaderless, unpreferred)
	}
}

// checkReassigning compares the index of reassignments with a scan, from the beginning and from each reassignment.
func checkReassigning(t *rapid.T, i *image.Image) {
	placesOf := func(scan func(image.Place, func(*image.Topic, int32, *image.Partition) bool), from image.Place) (places []image.Place) {
		scan(from, func(topic *image.Topic, id int32, p *image.Partition) bool {
			if p.Reassigning() {
				places = append(places, image.Place{Topic: topic.Name, Partition: id})
			}
			return true
		})
		return places
	}
	for _, from := range append(placesOf(i.EachPartitionFrom, image.Place{}), image.Place{}) {
		if got, want := placesOf(i.EachReassigning, from), placesOf(i.EachPartitionFrom, from); !slices.Equal(got, want) {
			t.Fatalf("the reassignments from %v are %v, want %v", from, got, want)
		}
	}
}

func checkPartitionsOfBroker(t *rapid.T, i *image.Image, broker int32) {
	var got, want, leaderless, wantLeaderless []string
	led, held, first := 0, 0, 0
	i.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !p.HasLeader() && p.HasReplica(broker) {
			wantLeaderless = append(wantLeaderless, fmt.Sprint(t.Name, id))
		}
		if p.Leader == broker {
			led++
		}
		for n, id := range p.Replicas {
			if id == broker {
				held++
				first += 1 - min(n, 1)
			}
		}
		members := slices.Concat([]int32{p.Leader}, p.ISR, p.ELR, p.LastKnownELR)
		if slices.Contains(members, broker) {
			want = append(want, fmt.Sprint(t.Name, id))
		}
		return true
	})
	i.EachPartitionOfBroker(broker, func(t *image.Topic, id int32, _ *image.Partition) bool {
		got = append(got, fmt.Sprint(t.Name, id))
		return true
	})
	if !slices.Equal(got, want) {
		t.Fatalf("partitions of broker %d: %v, want %v", broker, got, want)
	}
	i.EachLeaderlessOfBroker(broker, func(t *image.Topic, id int32, _ *image.Partition) bool {
		leaderless = append(leaderless, fmt.Sprint(t.Name, id))
		return true
	})
	if !slices.Equal(leaderless, wantLeaderless) {
		t.Fatalf("leaderless partitions of broker %d: %v, want %v", broker, leaderless, wantLeaderless)
	}
	if broker != records.NoLeader && i.NumLed(broker) != led {
		t.Fatalf("broker %d leads %d partitions, want %d", broker, i.NumLed(broker), led)
	}
	if replicas, preferred := i.NumReplicas(broker); replicas != held || preferred != first {
		t.Fatalf("broker %d has %d replicas and is the first of %d, want %d and %d", broker, replicas, preferred, held, first)
	}
}

func checkMatchingACLs(t *rapid.T, i *image.Image) {
	const literal, prefixed = 3, 4
	for _, name := range []string{"", "*", "a", "ab", "a.b", "a.bc", "a\x00", "zz"} {
		for _, resource := range []int8{2, 3, 4} {
			want := map[*records.AccessControlEntry]bool{}
			for a := range i.ACLs() {
				matches := a.PatternType == literal && (a.ResourceName == name || a.ResourceName == "*") ||
					a.PatternType == prefixed && strings.HasPrefix(name, a.ResourceName)
				if a.ResourceType == resource && matches {
					want[a] = true
				}
			}
			for a := range i.MatchingACLs(resource, name) {
				if !want[a] {
					t.Fatalf("ACL %+v does not match %q, or occurs twice", a, name)
				}
				delete(want, a)
			}
			if len(want) != 0 {
				t.Fatalf("%d ACLs that match %q are missing", len(want), name)
			}
		}
	}
}

// checkScanFromAnyPlace starts at each partition, between topics and after their last partitions.
func checkScanFromAnyPlace(t *rapid.T, i *image.Image, broker int32) {
	var all []image.Place
	i.EachPartitionOfBroker(broker, func(t *image.Topic, id int32, _ *image.Partition) bool {
		all = append(all, image.Place{Topic: t.Name, Partition: id})
		return true
	})
	places := []image.Place{{}, {Topic: "\xff"}}
	for topic := range i.Topics() {
		for id := range int32(topic.NumPartitions()) + 2 {
			places = append(places,
				image.Place{Topic: topic.Name, Partition: id},
				image.Place{Topic: topic.Name + "\x00", Partition: id},
			)
		}
	}
	for _, from := range places {
		n := slices.IndexFunc(all, func(at image.Place) bool {
			return at.Topic > from.Topic || at.Topic == from.Topic && at.Partition >= from.Partition
		})
		if n < 0 {
			n = 0
		}
		want := slices.Concat(all[n:], all[:n])
		var got []image.Place
		i.EachPartitionOfBrokerFrom(from, broker, func(t *image.Topic, id int32, _ *image.Partition) bool {
			got = append(got, image.Place{Topic: t.Name, Partition: id})
			return true
		})
		if !slices.Equal(got, want) {
			t.Fatalf("partitions of broker %d from %+v: %v, want %v", broker, from, got, want)
		}
	}
}

// checkRoundTrip replays the records of the image on an empty one.
func checkRoundTrip(t *rapid.T, i *image.Image) {
	e := new(image.Image).Edit()
	for r := range i.Records() {
		e.Replay(r, i.EndOffset()-1)
	}
	back := e.Image()
	if d := harness.DiffImages(i, back); d != "" && !i.InTransaction() {
		t.Fatalf("the image differs from its records:\n%s", d)
	}
	first, second := slices.Collect(i.Records()), slices.Collect(back.Records())
	for n := range first {
		if line(first[n]) != line(second[n]) {
			t.Fatalf("the order of records is not fixed: %T, %T at %d", first[n], second[n], n)
		}
	}
}
