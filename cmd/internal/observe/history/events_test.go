package history_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/observe/history"
	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/plan"
	"yakt/integration/harness/tier"
)

func TestLifeOfATopic(t *testing.T) {
	t.Parallel()
	n := single(t, "", 3)
	req := creation(-1, -1, "orders")
	req.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{101, 102}}}
	req.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("1000")}}
	n.do(admin, req)
	n.configure(kmsg.ConfigResourceTypeTopic, "orders", "retention.ms", "2000")
	for _, replicas := range [][]int32{{101, 103}, nil} {
		n.do(admin, &kmsg.AlterPartitionAssignmentsRequest{
			AllowReplicationFactorChange: true,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
			}},
		})
	}
	n.fence(101, true)
	n.manual(n.Controller().Run(t.Context(), admin, plan.NewPartition{TopicName: "orders"}))
	n.delete(alice, "orders")

	all := n.all(events.Query{Topic: "orders"})
	wantTexts(t, all,
		"Topic orders was created with 1 partition and replication factor 2: retention.ms = 1000.",
		"The configs of topic orders changed: retention.ms 1000 → 2000.",
		"A reassignment of partition orders-0 started: replicas 101,102 → 101,103,102, removing 102.",
		"The reassignment of partition orders-0 was cancelled: replicas 101,103,102 → 101,102.",
		"Partition orders-0 changed because broker 101 was fenced: leader 101 → 102, ISR 101,102 → 102, ELR none → 101.",
		"Topic orders grew from 1 to 2 partitions.",
		"Topic orders was deleted with its 2 partitions.")
	last := all[len(all)-1]
	if last.Principal != alice.Principal || last.ClientID != alice.ClientID || last.Address != alice.Host {
		t.Errorf("the deletion is %+v", last)
	}
	wantTexts(t, n.all(events.Query{Principal: alice.Principal}), last.Text)
	wantTexts(t, n.all(events.Query{Broker: new(int32(101))}),
		"Broker 101 registered: listeners = PLAINTEXT://h:1.",
		"Broker 101 was fenced; 1 partition changed, 1 got a new leader.")

	found, err := events.LastChanges(t.Context(), n.History(), "orders", []int32{0, 1, 2}, nil)
	if err != nil || !found.Whole || len(found.Events) != 2 || found.Events[0].ID != all[4].ID ||
		found.Events[1].ID != all[5].ID {
		t.Errorf("the last changes are %+v, %v", found, err)
	}
	id := events.PartitionID{Topic: "orders"}
	starts, err := events.ReassignmentStarts(t.Context(), n.History(), []events.PartitionID{id})
	if err != nil || starts.Events[id].ID != all[2].ID {
		t.Errorf("the reassignment began with %+v, %v", starts, err)
	}
}

func TestEachChangeOfASharedBatchHasItsOwnAuthor(t *testing.T) {
	t.Parallel()
	n := single(t, "", 1)
	var all sync.WaitGroup
	for _, name := range numbered("u", 0, 200) {
		all.Go(func() { n.do(access.Caller{Principal: "User:" + name}, creation(2, 1, name)) })
	}
	all.Wait()
	created, batches := n.all(events.Query{Types: []events.Type{events.TopicCreated}}), map[int64]bool{}
	for _, e := range created {
		if batches[e.Time.UnixMilli()] = true; e.Principal != "User:"+e.Topic {
			t.Errorf("%s created %s", e.Principal, e.Topic)
		}
	}
	if len(created) != 200 || len(batches) == 200 {
		t.Errorf("%d topics in %d batches", len(created), len(batches))
	}
}

func TestFencingOfManyLeadersIsOneEvent(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	n := single(t, "", 1)
	names := numbered("t", 0, 20)
	for _, name := range names {
		n.do(admin, creation(5000, 1, name))
	}
	before := n.all(events.Query{})
	n.fence(101, true)
	wantTexts(t, n.all(events.Query{After: position(t, before[len(before)-1].ID)}),
		"Broker 101 was fenced; 100,000 partitions changed, 100,000 went offline.")
	for _, name := range []string{"t0", "t9"} { // the first step and the last one
		found, err := events.LastChanges(t.Context(), n.History(), name, []int32{0, 4999}, nil)
		for _, id := range []int32{0, 4999} {
			want := fmt.Sprintf("Partition %s-%d changed because broker 101 was fenced: leader 101 → none", name, id)
			if e := found.Events[id]; err != nil || !strings.HasPrefix(e.Text, want) {
				t.Errorf("got %+v, %v; want %s", e, err, want)
			}
		}
	}
	fencings, err := events.LastFencings(t.Context(), n.History(), []int32{101, 102})
	if err != nil || len(fencings.Events) != 1 || fencings.Events[101].Count != 100_000 {
		t.Errorf("the fencings are %+v, %v", fencings, err)
	}
}

func TestSecretsNeverEnter(t *testing.T) {
	t.Parallel()
	n := single(t, "delegation.token.secret.key=hush-key", 1)
	for _, key := range []string{"listener.name.a.ssl.key.password", "plugin.credential", "log.retention.ms"} {
		for _, value := range []string{"hush-1", "hush-2"} {
			if key == "log.retention.ms" {
				value = strings.Replace(value, "hush-", "5", 1)
			}
			n.configure(kmsg.ConfigResourceTypeBroker, "101", key, value)
		}
	}
	for range 2 { // A credential that is only repeated gets no event.
		n.do(admin, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: "bob", Mechanism: 1, Iterations: 4096, Salt: []byte("hush-salt"), SaltedPassword: []byte("hush-password"),
		}}})
	}
	token := n.do(admin, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1}).(*kmsg.CreateDelegationTokenResponse)

	all := n.all(events.Query{Principal: admin.Principal})[1:] // without the registration
	if len(all) != 8 || !strings.HasPrefix(all[7].Text, "A delegation token of User:admin changed: expiry = ") {
		t.Fatal(texts(all))
	}
	wantTexts(t, all[3:7],
		"The configs of broker 101 changed: plugin.credential set (not recorded).",
		"The configs of broker 101 changed: log.retention.ms = 51.",
		"The configs of broker 101 changed: log.retention.ms 51 → 52.",
		"The credentials of user bob changed: SCRAM-SHA-256 set (not recorded).")
	n.stop()
	stored, _ := json.Marshal(all)
	for _, file := range files(t, n) {
		data, _ := os.ReadFile(file)
		stored = append(stored, data...)
	}
	for _, secret := range [][]byte{[]byte("hush"), []byte(token.TokenID), token.HMAC} {
		if bytes.Contains(stored, secret) {
			t.Errorf("the history has %q", secret)
		}
	}
}

func TestChangesOfPermissionsAndQuotasHaveBothValues(t *testing.T) {
	t.Parallel()
	n := single(t, authorizer, 0)
	n.grant("User:b b", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "orders")
	n.revoke("User:b b", kmsg.ACLResourceTypeTopic)
	for _, value := range []float64{1e6, 2e6} {
		n.do(admin, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("bob")}, {Type: "client-id"}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: value}},
		}}})
	}
	wantTexts(t, n.all(events.Query{Principal: admin.Principal}),
		`An ACL was created: ALLOW "User:b b" from * to READ on TOPIC orders (LITERAL).`,
		`An ACL was deleted: ALLOW "User:b b" from * to READ on TOPIC orders (LITERAL).`,
		"The quotas of client-id=<default>,user=bob changed: producer_byte_rate = 1000000.",
		"The quotas of client-id=<default>,user=bob changed: producer_byte_rate 1000000 → 2000000.")
}

func TestPagesMeetInBothDirections(t *testing.T) {
	t.Parallel()
	n := single(t, "yakt.history.retention.bytes=200000", 1)
	for i := range 10 {
		n.create(numbered("topic-", 200*i, 200*i+200)...)
		n.all(events.Query{}) // A file ends only between frames, and events that are stored together share a frame.
	}
	n.stop()
	n.start()
	want, got := n.all(events.Query{Principal: admin.Principal}), []events.Event(nil)
	for q := (events.Query{Principal: admin.Principal, Limit: 77}); ; {
		page, err := n.History().Read(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		if got = slices.Concat(page.Events, got); page.Previous == "" {
			break
		}
		q.Before = position(t, page.Previous)
	}
	if len(files(t, n)) < 2 || len(want) != 2001 || !reflect.DeepEqual(got, want) {
		t.Errorf("%d events backwards and %d forwards, in %d files", len(got), len(want), len(files(t, n)))
	}
}

func files(t testing.TB, n *running) []string {
	all, err := filepath.Glob(filepath.Join(n.settings.DataDir, history.Folder, "*"))
	if err != nil || len(all) == 0 {
		t.Fatal("the history has no files", err)
	}
	return all
}

// TestDeletionOfACredentialIsOneEventOfItsAuthor covers the transaction that such a deletion is.
func TestDeletionOfACredentialIsOneEventOfItsAuthor(t *testing.T) {
	n := start(t, settingsWith(t, "", "--add-scram", "SCRAM-SHA-256=[name=bob,password=secret]"))
	n.do(admin, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "bob", Mechanism: 1}},
	})
	wantTexts(t, n.all(events.Query{Principal: admin.Principal}), "The credentials of user bob changed: SCRAM-SHA-256 removed.")
}
