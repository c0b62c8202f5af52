package groups

import (
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
)

func TestListHasTheLargestLagFirst(t *testing.T) {
	f := newFixture(t)
	f.run("list", 0, "billing classic Empty 0 2 9 0 audit classic Empty 0 2 2 0")
	f.run("list --topic refunds", 0, "EXPIRED audit classic Empty 0 1 1 0")
	f.run("list --topic order", 1, "the topic does not exist")
}

func TestExpiredMessagesAreNoLag(t *testing.T) {
	f := newFixture(t)
	f.must(f.brokers.DeleteRecords("orders", 0, 6))
	f.run("describe billing", 0, "billing classic Empty 0 2 7 2", "orders 0 4 10 4 2", "orders 1 7 10 3 0")
	f.run("reset billing --to-latest --dry-run", 0, "would skip 7 offsets")
}

func TestOffsetBeyondTheEndHidesNoOtherLag(t *testing.T) {
	f := newFixture(t)
	f.commit("billing", "orders", 50)
	f.run("describe billing", 0, "billing classic Empty 0 2 3 0", "beyond the end")
}

func TestMemberThatHasCommittedNothingHasNoLagOfZero(t *testing.T) {
	f := newFixture(t)
	f.join("new", "orders")
	f.run("describe new", 0, "new classic Stable 1 2 - 0", "orders 1 - 10 - 0 worker@", "has committed no offset yet")
}

func TestPartialListIsNamedAndSavesNothing(t *testing.T) {
	for want, fail := range map[string]func(*fixture){
		"the groups of broker 1 are missing": func(f *fixture) {
			f.fail(kmsg.ListGroups, kfake.Fault{Nodes: []int32{1}, TopLevel: true})
		},
		`cannot read the group "billing"`: func(f *fixture) { f.fail(kmsg.OffsetFetch, kfake.Fault{Group: "billing"}) },
		`cannot read the group "new"`: func(f *fixture) {
			f.join("new", "refunds")
			f.fail(kmsg.DescribeGroups, kfake.Fault{Group: "new"})
		},
		"cannot find the end of orders-1: broker 1": func(f *fixture) {
			f.fail(kmsg.ListOffsets, kfake.Fault{Topic: "orders", Partitions: []int32{1}})
		},
		"the brokers [7] leave 1 partition of __consumer_offsets offline": func(f *fixture) {
			f.answerForOffsetsTopic(kmsg.MetadataResponseTopic{Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: -1, Replicas: []int32{7}}}})
		},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			fail(f)
			f.run("list", exitIncomplete, want)
			f.run("list --topic orders --save all.csv", exitIncomplete, want)
			if _, err := os.Stat("all.csv"); err == nil {
				t.Error("a partial list was saved")
			}
		})
	}
}

// answerForOffsetsTopic gives kfake the topic that real coordinators have.
func (f *fixture) answerForOffsetsTopic(topic kmsg.MetadataResponseTopic) {
	topic.Topic = new(image.OffsetsTopic)
	known, err := kmsg.NewPtrMetadataRequest().RequestWith(f.Context(), f.client())
	f.must(err)

	f.brokers.ControlKey(kmsg.Metadata.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		f.brokers.KeepControl()
		asked := req.(*kmsg.MetadataRequest).Topics
		if len(asked) != 1 || asked[0].Topic == nil || *asked[0].Topic != image.OffsetsTopic {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.Brokers, resp.Topics = known.Brokers, []kmsg.MetadataResponseTopic{topic}
		return resp, nil, true
	})
}

func TestHungBrokerHidesNoOther(t *testing.T) {
	tier.Soak(t, "tools")
	f := newFixture(t)
	group := "a"
	for f.brokers.CoordinatorFor(group) != 0 {
		group += "a"
	}
	f.commit(group, "orders", 1, 1)
	f.brokers.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		f.brokers.KeepControl()
		return nil, nil, f.brokers.CurrentNode() == 1 // It never responds.
	})
	f.run("list --timeout 9s", exitIncomplete, group+" classic Empty 0 2 >=9", "the groups of broker 1 are missing", "orders-1: broker 1", "has not responded within 3s")
}

func TestPartialLagIsNoTotal(t *testing.T) {
	f := newFixture(t)
	f.fail(kmsg.ListOffsets, kfake.Fault{Topic: "orders", Partitions: []int32{1}})
	f.run("describe billing", exitIncomplete, "billing classic Empty 0 2 >=6 0", "orders 1 7 ? ? ?")
	f.run("describe audit", 0)

	var list groupList
	f.runJSON("list", exitIncomplete, &list)
	if billing := list.Groups[0]; list.Complete || billing.Lag != nil || billing.KnownLag != 6 {
		t.Errorf("got %+v in %+v", billing, list)
	}
}

func TestCallerWhoMayNotSeeAllTopicsIsTold(t *testing.T) {
	f := newFixture(t)
	f.answerForOffsetsTopic(kmsg.MetadataResponseTopic{ErrorCode: kerr.TopicAuthorizationFailed.Code})
	f.run("list", 0, "only the groups and topics that your ACLs")
	f.run("reset billing --to-earliest --yes", 1, "name those to move with --topic")
	f.run("reset billing --to-earliest --topic orders --yes", 0)
}

func TestWatchSaysWhetherTheBacklogShrinks(t *testing.T) {
	for want, change := range map[string]func(*fixture){
		"shrinks by": func(f *fixture) { f.commit("billing", "orders", 8) },
		"grows by":   func(f *fixture) { f.commit("billing", "orders", 1) },
		"caught up":  func(f *fixture) { f.commit("billing", "orders", 10, 10) },
		"3 steady":   func(f *fixture) { f.must(f.brokers.DeleteRecords("orders", 0, 7)) },
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			samples := 0
			f.brokers.ControlKey(kmsg.ListGroups.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
				if samples++; samples == 2 {
					f.brokers.SleepControl(func() { change(f) })
				}
				return nil, nil, false
			})
			f.run("describe billing --watch --interval 1ms --count 2", 0, "Empty 0 9 0 -", want)
		})
	}
}

func TestWatchOutlastsAFailure(t *testing.T) {
	f := newFixture(t)
	f.brokers.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListGroups}, TopLevel: true})
	failure := fmt.Sprintf(`? ? ? cannot read the group "billing": broker %d`, f.brokers.CoordinatorFor("billing"))
	f.run("describe billing --watch --interval 1ms --count 2", exitIncomplete, failure, "Empty 0 9 0 -")
}
