package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
)

func TestWriterKeepsTheQuotaOfAClient(t *testing.T) {
	c, _ := startWith(t, func(cfg *Config) { cfg.Settings.MutationWindow = time.Second })
	made(t, change{kind: "register", broker: 11, port: 9092}, c)
	name := "alice"
	quota := kmsg.NewPtrAlterClientQuotasRequest()
	quota.Entries = []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: plan.MutationRate, Value: 0.001}},
	}}
	if _, err := c.Handle(t.Context(), alice, quota); err != nil {
		t.Fatal(err)
	}
	for topic, want := range []*kerr.Error{nil, kerr.ThrottlingQuotaExceeded} {
		resp, err := c.Handle(t.Context(), alice, createTopics(fmt.Sprint(topic)))
		if err != nil {
			t.Fatal(err)
		}
		created := resp.(*kmsg.CreateTopicsResponse)
		got, throttled := kerr.TypedErrorForCode(created.Topics[0].ErrorCode), created.ThrottleMillis > 0
		if got != want || throttled != (want != nil) {
			t.Errorf("topic %d: %v, throttled: %t", topic, got, throttled)
		}
	}
}
