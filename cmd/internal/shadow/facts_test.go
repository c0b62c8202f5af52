package shadow

import (
	"testing"

	"yakt/cmd/internal/peers"
)

func TestLeaderThatIsNoVoterVouchesForNobody(t *testing.T) {
	q := startFakeQuorum(t, 101, 1, 2, 3, 4)
	q.locked(func() { q.commit(bootstrap) })
	url, _ := runShadow(t, peers.Addr(loopback, q.ports[1]))
	waitForAnswer(t, "GET", url+"/v1/can-stop?ids=2", `"yes"`)

	q.locked(func() { q.voters = q.voters[1:] })
	waitForAnswer(t, "GET", url+"/v1/can-stop?ids=2", `"unknown"`)
}
