package controller

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// registrationOf returns the registration of a controller with two listeners.
func registrationOf(id int32) *kmsg.ControllerRegistrationRequest {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID, req.IncarnationID = id, [16]byte{15: byte(id)}
	req.Listeners = []kmsg.ControllerRegistrationRequestListener{
		{Name: "CONTROLLER", Host: fmt.Sprint("inside-", id), Port: 5010},
		{Name: "ADMIN", Host: fmt.Sprint("admin-", id), Port: 5011, SecurityProtocol: 3},
	}
	return req
}

// TestClientsGetTheEndpointsOfTheirListener asks on two listeners, of the leader and of a standby.
// Controller 3 has not registered, so it has no known endpoint for ADMIN.
func TestClientsGetTheEndpointsOfTheirListener(t *testing.T) {
	c, l := startWith(t, func(cfg *Config) { cfg.Settings.Self = registrationOf(1) })
	l.setOthers(fakeMember{voter: fakeVoter(2, "inside-2"), votes: true},
		fakeMember{voter: fakeVoter(3, "inside-3"), votes: true})
	awaitVoters(t, c, l, "1: CONTROLLER ADMIN, 2: CONTROLLER, 3: CONTROLLER")
	if resp := handle[*kmsg.ControllerRegistrationResponse](t, c, registrationOf(2)); resp.ErrorCode != 0 {
		t.Fatal(kerr.ErrorForCode(resp.ErrorCode), *resp.ErrorMessage)
	}
	awaitVoters(t, c, l, "1: CONTROLLER ADMIN, 2: CONTROLLER ADMIN, 3: CONTROLLER")

	ask := func(listener string, req kmsg.Request) kmsg.Response {
		t.Helper()
		resp, err := c.Handle(t.Context(), access.Caller{Listener: listener, Internal: true}, req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	for _, test := range []struct {
		leader                       int32
		listener, fetch, controllers string
	}{
		{1, "CONTROLLER", "1=controller.example:5010", "1=inside-1 2=inside-2"},
		{1, "ADMIN", "1=admin-1:5011", "1=admin-1 2=admin-2"},
		{2, "CONTROLLER", "2=inside-2:5010", "1=inside-1 2=inside-2"},
		{2, "ADMIN", "2=admin-2:5011", "1=admin-1 2=admin-2"},
		{3, "CONTROLLER", "3=inside-3:5010", "1=inside-1 2=inside-2"},
		{3, "ADMIN", "-1", "1=admin-1 2=admin-2"},
	} {
		if test.leader != 1 {
			l.elect(test.leader)
		}
		fetched := ask(test.listener, fetchRequest(17, 1, 0, 0)).(*kmsg.FetchResponse)
		got := fmt.Sprint(fetched.Topics[0].Partitions[0].CurrentLeader.LeaderID)
		for _, b := range fetched.Brokers {
			got += fmt.Sprintf("=%s:%d", b.Host, b.Port)
		}
		if got != test.fetch {
			t.Errorf("Fetch on %s with leader %d: %s, want %s", test.listener, test.leader, got, test.fetch)
		}
		var nodes []string
		for _, b := range ask(test.listener, controllersRequest()).(*kmsg.DescribeClusterResponse).Brokers {
			nodes = append(nodes, fmt.Sprintf("%d=%s", b.NodeID, b.Host))
		}
		if got := strings.Join(nodes, " "); got != test.controllers {
			t.Errorf("controllers on %s: %s, want %s", test.listener, got, test.controllers)
		}
	}
}

// TestUnknownClientListenerIsReportedOnce has a broker whose only listener is PLAINTEXT.
func TestUnknownClientListenerIsReportedOnce(t *testing.T) {
	for names, want := range map[string]int{"PLAINTXT": 1, "plaintext": 0, "EXTERNAL PLAINTEXT": 0, "": 0} {
		var log errorLog
		c, _ := startWith(t, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			cfg.ClientListeners = strings.Fields(names)
		})
		warningsAfterRequest := func() int {
			handle[*kmsg.DescribeClusterResponse](t, c, controllersRequest())
			return strings.Count(log.String(), "yakt.client.listener.names")
		}

		if warningsAfterRequest() != 0 {
			t.Errorf("%q: a warning comes before any broker:\n%s", names, &log)
		}
		register(t, c, 101)
		for range 2 {
			if got := warningsAfterRequest(); got != want {
				t.Errorf("%q: got %d warnings, want %d:\n%s", names, got, want, &log)
			}
		}
	}
}

// awaitVoters waits until the log has these voters and endpoints.
func awaitVoters(t *testing.T, c *Controller, l *fakeLog, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		leader, epoch := l.Leader()
		end := l.EndOffset()
		var got []string
		byID := func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) }
		for _, v := range slices.SortedFunc(slices.Values(c.Image().Voters().Voters), byID) {
			got = append(got, fmt.Sprintf("%d: %s", v.ID, strings.Join(names(v), " ")))
		}
		if strings.Join(got, ", ") == want {
			return
		}
		if l.Wait(ctx, end, leader, epoch) != nil {
			t.Fatalf("voters %v, want %s", got, want)
		}
	}
}

func names(v records.Voter) (names []string) {
	for _, e := range v.Endpoints {
		names = append(names, e.Name)
	}
	return names
}
