package oddrequests

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/replay"
)

const (
	// casesPerRound is small enough that a round takes seconds, and its cluster stays plausible.
	casesPerRound = 2000
	// casesPerRepair is the number of cases between two repairs of the cluster.
	casesPerRepair = 25
)

// round is a series of odd requests to a new controller. A seed puts all cases into an order, and its
// rounds take them one after another. The same seed and number give the same round.
type round struct {
	program      string
	seed, number uint64
	// size is the number of cases to send. A smaller one gives the beginning of the same round.
	size int
	// kafka replays the log of the round. With nil, nothing does.
	kafka *replay.JVM

	cluster *cluster
	random  *rand.Rand
	// logRead is the length of the controller's output that has been checked.
	logRead int
	// latest describes the latest odd request.
	latest string

	// sent counts the odd requests.
	sent int
	// ofAll is the number of all cases.
	ofAll    int
	findings []finding
}

// run sends the requests of the round. Each second round has an authorizer: the requests come from a
// super user first, and after a restart some come again from a user without any ACL.
func (r *round) run(t *testing.T) {
	first := withoutAuthorizer
	second := withoutAuthorizer
	if r.number%2 == 1 {
		first = asSuperUser
		second = withoutAnyACL
	}
	r.random = rand.New(rand.NewPCG(r.seed, r.number))
	r.cluster = startCluster(t, r.program, first)
	cases := r.chooseCases(t)

	for some := range slices.Chunk(cases, casesPerRepair) {
		if !r.sendAll(some) {
			return
		}
		if err := r.cluster.repair(); err != nil {
			r.note(r.cluster.whyNotServing(err))
			return
		}
	}
	if !r.note(r.cluster.checkServing()) {
		return
	}

	r.replayLog(t)

	// The restart also shows that the controller can read what the requests have made it write.
	r.stop(t)
	r.cluster.start(second)
	if r.sendAll(cases[:len(cases)/4]) {
		r.stop(t)
	}
}

// replayLog passes all that the requests have written to Kafka's own code.
func (r *round) replayLog(t *testing.T) {
	if r.kafka == nil {
		return
	}

	// The controller relies on a forwarding broker to check the configs of brokers, and here none has.
	broker := replay.Broker{ID: 2, SkipBrokerConfigs: true}
	for _, detail := range r.kafka.Replay(t, replay.Fetch(t, r.cluster.yakt), broker) {
		r.findings = append(r.findings, finding{kind: notReplayed, detail: detail, request: "the requests of the round"})
	}
}

// stop ends the controller, and checks the rest of its log.
func (r *round) stop(t *testing.T) {
	r.cluster.disconnect()
	r.cluster.yakt.Stop(t)
	r.readLog()
	r.logRead = 0
}

// chooseCases returns this round's part of all cases of the APIs that the controller serves.
func (r *round) chooseCases(t *testing.T) []oddCase {
	all := allCases(r.cluster.servedAPIs(t))
	r.ofAll = len(all)
	roundsPerPass := uint64(len(all)+casesPerRound-1) / casesPerRound
	pass := r.number / roundsPerPass
	order := rand.New(rand.NewPCG(pass, r.seed))
	order.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })

	rest := all[r.number%roundsPerPass*casesPerRound:]
	return rest[:min(r.size, len(rest))]
}

// sendAll sends cases. It returns false if the round cannot go on.
func (r *round) sendAll(cases []oddCase) bool {
	for _, c := range cases {
		m, description, ok := r.build(c)
		if !ok {
			continue
		}
		r.sent++
		r.latest = description

		harm := r.cluster.checkExchange(m)
		r.readLog()
		if !r.note(harm) {
			return false
		}
	}
	return true
}

// readLog records the findings in the complete lines that the controller has logged since the last call.
func (r *round) readLog() {
	text := r.cluster.yakt.Process().Output().Since(r.logRead)
	lines := text[:strings.LastIndexByte(text, '\n')+1]
	r.logRead += len(lines)

	for _, f := range checkLog(lines) {
		r.note(&f)
	}
}

// note keeps a finding, which may be nil. It returns false if the round cannot go on.
func (r *round) note(f *finding) bool {
	if f == nil {
		return true
	}
	f.request = r.latest
	r.findings = append(r.findings, *f)
	return !f.endsRound()
}

// sometimes is true for one in n calls.
func (r *round) sometimes(n int) bool { return r.random.IntN(n) == 0 }

// build encodes a case. Some requests also get further odd values, damaged bytes, or an odd sender.
// ok is false if there is nothing odd to send, because the version lacks the field.
func (r *round) build(c oddCase) (m message, description string, ok bool) {
	req := &request{Request: r.cluster.plausible(r.random, c.key, c.version)}
	plain := req.encode()

	// Two odd values could make a Fetch that of a broker with lost records, see fillQuorumRequest.
	isFetch := c.key == kmsg.Fetch.Int16()

	changes := []change{c.change}
	for !isFetch && len(changes) < 3 && r.sometimes(4) {
		changes = append(changes, pick(r.random, changesOf(c.key)))
	}
	notes := []string{fmt.Sprintf("%s v%d", kmsg.NameForKey(c.key), c.version)}
	for _, change := range changes {
		change.value.set(req, change.field.in(req.Request))
		notes = append(notes, change.String())
	}

	body := req.encode()
	if body == nil || bytes.Equal(body, plain) {
		return message{}, "", false
	}
	if !isFetch && len(body) > 0 && r.sometimes(20) {
		var how string
		body, how = damage(r.random, req.Request, body)
		notes = append(notes, how)
	}

	clientID := pick(r.random, []string{"test", "1"})
	if r.sometimes(10) {
		odd := pick(r.random, oddTexts)
		clientID = odd.text[:min(len(odd.text), math.MaxInt16)]
		notes = append(notes, "with a client id "+odd.name)
	}
	m = message{outer: req.Request, data: withHeader(req, &clientID, body), valid: isValid(req, body)}

	if c.forwarded {
		user := r.chooseUser()
		outer := envelope(user.text, m.data)
		m = message{outer: outer, inner: req.Request, data: withHeader(outer, new("1"), outer.AppendTo(nil)), valid: true}
		notes = append(notes, "in an Envelope for a user "+user.name)
	}
	return m, strings.Join(notes, ", "), true
}

// chooseUser returns the principal of a forwarded request.
func (r *round) chooseUser() oddText {
	switch r.random.IntN(8) {
	case 0:
		return pick(r.random, oddTexts)
	case 1:
		return oddText{"with few rights", someUser}
	}
	return oddText{"with all rights", superUser}
}
