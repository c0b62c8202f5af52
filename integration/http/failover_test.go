package http

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// blockSize is the number of producer ids in a block.
const blockSize = 1000

// script writes to one node, one request at a time, and never retries.
type script struct {
	name string
	// sent counts its requests, also the one in flight.
	sent int
	// topics and blocks have the names and the first producer ids that were acknowledged.
	topics []string
	blocks []int64
	// unknownTopics and unknownBlocks count the requests with the status 504.
	unknownTopics, unknownBlocks int
}

// kill is the progress of one round of the test.
type kill struct {
	begun, ended atomic.Bool
	// writesBefore and writesAfter count the acknowledged requests that were sent before it began, and after it ended.
	writesBefore, writesAfter atomic.Int32
}

// TestStandbyRidesOutKillsOfTheLeader has scripts that create topics and allocate producer ids at a standby. That node
// may win the election.
func TestStandbyRidesOutKillsOfTheLeader(t *testing.T) {
	tier.Gate(t)
	testKillsOfTheLeader(t, 3)
}

func TestStandbyRidesOutFiftyKillsOfTheLeader(t *testing.T) {
	tier.Soak(t, "load")
	testKillsOfTheLeader(t, 50)
}

func testKillsOfTheLeader(t *testing.T, kills int) {
	t.Parallel()
	// A stall of the machine must not cause an election of its own. After a kill, the others notice the closed port.
	q := harness.StartSteadyQuorum(t)
	registerBrokers(t, q.Nodes[0], 101)
	scripts := []*script{{name: "a"}, {name: "b"}, {name: "c"}}
	standbyWins := 0
	for round := 0; round < kills && !t.Failed(); round++ {
		// The survivor with the lower id usually wins, so the scripts use the winner and the loser in turn.
		leader := q.Leader(t)
		survivors := slices.Delete([]int{0, 1, 2}, leader, leader+1)
		standby := survivors[round%2]
		killWhileWriting(t, q.Nodes[leader], q.Nodes[standby], scripts)
		if q.Leader(t) == standby {
			standbyWins++
		}
		q.Nodes[leader].Start(t)
		q.WaitVoters(t, len(q.Nodes))
	}

	checkScripts(t, q.Nodes[q.Leader(t)], scripts)
	t.Logf("the standby has won %d of %d elections", standbyWins, kills)
}

// killWhileWriting kills the leader while the scripts write to a standby.
func killWhileWriting(t *testing.T, leader, standby *harness.Yakt, scripts []*script) {
	var k kill
	var running sync.WaitGroup
	defer running.Wait()
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	for _, s := range scripts {
		running.Go(func() {
			for writing.Err() == nil && !t.Failed() {
				s.write(t, standby.Addr, &k)
			}
		})
	}

	awaitWrites := func(count *atomic.Int32) {
		harness.Eventually(t, webTimeout, "acknowledged writes", func() error {
			if n := count.Load(); n < 10 && !t.Failed() {
				return fmt.Errorf("only %d", n)
			}
			return nil
		})
	}
	awaitWrites(&k.writesBefore)
	k.begun.Store(true)
	leader.Kill()
	k.ended.Store(true)
	awaitWrites(&k.writesAfter)
}

// write sends the next request. It may fail only if it was in flight at the kill, and only with an unknown outcome.
func (s *script) write(t *testing.T, addr string, k *kill) {
	s.sent++
	createsTopic := s.sent%2 == 0
	path, body := "/register_producer/101", ""
	if createsTopic {
		path, body = "/create_topic", fmt.Sprintf(`{"name": "%s-%d"}`, s.name, s.sent)
	}

	sentAfterKill := k.ended.Load()
	a, err := ask(t.Context(), nil, "POST", "http://"+addr+path, body)
	inFlightAtKill := !sentAfterKill && k.begun.Load()

	var result struct {
		Name            string
		ProducerIDStart int64
	}
	isUnknown := err == nil && a.Status == 504 && inFlightAtKill
	switch {
	case isUnknown && createsTopic:
		s.unknownTopics++
		return
	case isUnknown:
		s.unknownBlocks++
		return
	case err != nil || a.Status/100 != 2 || json.Unmarshal(a.Body, &result) != nil:
		t.Errorf("%s, in flight at the kill: %v: %v %v", path, inFlightAtKill, a, err)
		return
	case createsTopic:
		s.topics = append(s.topics, result.Name)
	default:
		s.blocks = append(s.blocks, result.ProducerIDStart)
	}

	if sentAfterKill {
		k.writesAfter.Add(1)
	} else if !inFlightAtKill {
		k.writesBefore.Add(1)
	}
}

// checkScripts checks that each acknowledged change exists, and that no request has taken more than one block.
func checkScripts(t *testing.T, leader *harness.Yakt, scripts []*script) {
	exists := map[string]bool{}
	for _, topic := range leader.MustMetadata(t).Topics {
		exists[topic.Name] = true
	}

	var blocks []int64
	var sent, unknownTopics, unknownBlocks int
	for _, s := range scripts {
		for _, name := range s.topics {
			if !exists[name] {
				t.Errorf("topic %s was acknowledged, and is lost", name)
			}
		}
		blocks = append(blocks, s.blocks...)
		sent += s.sent
		unknownTopics += s.unknownTopics
		unknownBlocks += s.unknownBlocks
	}

	next := must[struct{ NextProducerID int64 }](t, leader, "GET", "/get_producer_ids", "").NextProducerID
	slices.Sort(blocks)
	for i, first := range blocks {
		if first >= next || i > 0 && first == blocks[i-1] {
			t.Errorf("the block at %d is lost or was acknowledged twice; the next id is %d", first, next)
		}
	}
	unacknowledged := int(next/blockSize) - len(blocks)
	if unacknowledged > unknownBlocks {
		t.Errorf("%d blocks were taken without an acknowledgement, but only %d requests had an unknown outcome",
			unacknowledged, unknownBlocks)
	}
	t.Logf("%d requests; unknown outcome for %d topics and %d blocks, of which %d blocks were taken",
		sent, unknownTopics, unknownBlocks, unacknowledged)
}
