package shadow

import (
	"net/http"
	"testing"

	"yakt/cmd/internal/connect/peers"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestLeaderThatIsNoVoterVouchesForNobody(t *testing.T) {
	tier.Gate(t)
	q := startFakeQuorum(t, 101, 1, 2, 3, 4)
	q.locked(func() { q.commit(bootstrap) })
	url, _ := runShadow(t, peers.Addr(loopback, q.ports[1]))
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2", `"yes"`)

	q.locked(func() { q.voters = q.voters[1:] })
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2", `"unknown"`)
}

func TestLeaderThatIsNotListedLeavesStopsUnknown(t *testing.T) {
	tier.Gate(t)
	q := startFakeQuorum(t, 101, 1, 2, 3, 4)
	q.locked(func() { q.commit(bootstrap) })
	url, _ := runShadow(t, peers.Addr(loopback, q.ports[1]))
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2", `"yes"`)

	q.locked(func() {
		q.voters = q.voters[1:]
		q.omitsLeader = true
	})
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2", `"unknown"`)

	// One voter is no majority of three, whether it has caught up or not.
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2,3", `"no"`)
}
