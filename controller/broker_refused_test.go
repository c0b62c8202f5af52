package controller

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/brokers/liveness"
)

func TestRefusedBrokersAreListedUntilTheyRegisterOrStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t)
		send := func(clientID string, req kmsg.Request) {
			if _, err := c.Handle(t.Context(), access.Caller{Host: "192.0.2.7", ClientID: clientID}, req); err != nil {
				t.Fatal(err)
			}
		}
		registers := func(id int32) {
			req := kmsg.NewPtrBrokerRegistrationRequest()
			req.BrokerID, req.ClusterID = id, strings.Repeat("another", 1000)
			send("", req)
		}
		fetch := fetchRequest(17, 1, 0, 0)
		fetch.ClusterID = new("another")
		send("a-tool", fetch)
		if got := c.RefusedBrokers(); got != nil {
			t.Errorf("a tool counts as a broker: %v", got)
		}
		send("raft-client-101", fetch)
		registers(102)
		registers(102)
		got := c.RefusedBrokers()
		if len(got) != 2 || got[0].ID != 101 || got[1].ID != 102 || got[1].Host != "192.0.2.7" ||
			!strings.HasPrefix(got[1].Reason, "INCONSISTENT_CLUSTER_ID") || len(got[1].Reason) > 400 {
			t.Fatalf("got %+v", got)
		}
		register(t, c, 101)
		if got := c.RefusedBrokers(); len(got) != 1 || got[0].ID != 102 {
			t.Errorf("after the registration of broker 101: %+v", got)
		}
		for id := range int32(3 * liveness.MaxRefused) {
			registers(1000 + id)
		}
		if got := c.RefusedBrokers(); len(got) != liveness.MaxRefused || got[len(got)-1].ID != 999+3*liveness.MaxRefused {
			t.Errorf("a flood leaves %d", len(got))
		}
		time.Sleep(2 * liveness.RefusalShown) // virtual
		if got := c.RefusedBrokers(); got != nil {
			t.Errorf("brokers that have stopped are listed: %+v", got)
		}
	})
}
