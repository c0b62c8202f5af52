package shadow

import (
	"net/http"
	"testing"

	"yakt/cmd/internal/peers"
	"yakt/integration/harness"
)

func TestLeaderThatIsNoVoterVouchesForNobody(t *testing.T) {
	harness.Slow(t)
	q := startFakeQuorum(t, 101, 1, 2, 3, 4)
	q.locked(func() { q.commit(bootstrap) })
	url, _ := runShadow(t, peers.Addr(loopback, q.ports[1]))
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2", `"yes"`)

	q.locked(func() { q.voters = q.voters[1:] })
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url+"/v1/can-stop?ids=2", `"unknown"`)
}
