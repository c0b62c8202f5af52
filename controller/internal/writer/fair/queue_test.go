package fair

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const (
	shareClients Share = iota
	shareBrokers
	shareJoining
	numShares = iota
)

type job struct {
	name   string
	from   Source
	number int // on its connection
}

// lineUp adds jobs to a queue, written as "host:port name name …".
func lineUp(t *testing.T, q *Queue[job], s Share, text string) {
	t.Helper()
	from, names, _ := strings.Cut(text, " ")
	host, port, _ := strings.Cut(from, ":")
	for name := range strings.FieldsSeq(names) {
		op := &job{name: name, from: Source{Share: s, Client: Client{Host: host}}}
		fmt.Sscan(port, &op.from.Port)
		if !q.Push(op, op.from) {
			t.Fatalf("the queue refuses %s of %s", name, from)
		}
	}
}

// checkOrder empties the queue and compares the names of the jobs, in the order of their
// turns. A job takes a millisecond for each character of its name, or no time if the name
// begins with a capital letter.
func checkOrder(t *testing.T, q *Queue[job], want string) {
	t.Helper()
	var names []string
	var spent time.Duration
	for op, _ := q.Next(0); op != nil; op, _ = q.Next(spent) {
		names = append(names, op.name)
		spent = 0
		if op.name[0] >= 'a' {
			spent = time.Duration(len(op.name)) * time.Millisecond
		}
	}
	if q.length != 0 || len(q.lanes) != 0 || len(q.root.line) != 0 {
		t.Errorf("the empty queue has the length %d and %d lanes", q.length, len(q.lanes))
	}
	if got := strings.Join(names, " "); got != want {
		t.Errorf("the order is %s, want %s", got, want)
	}
}

func TestClientsAndConnectionsTakeTurns(t *testing.T) {
	for name, test := range map[string]struct {
		waiting []string
		want    string
	}{
		"a connection keeps its order": {
			[]string{"a:1 A1 A2 A3"}, "A1 A2 A3",
		},
		"the connections of a client": {
			[]string{"a:1 A1 A2 A3", "a:2 B1 B2"}, "A1 B1 A2 B2 A3",
		},
		"many connections count as one client": {
			[]string{"a:1 A1 A2", "a:2 B1 B2", "a:3 C1 C2", "b:1 X1 X2 X3"}, "A1 X1 B1 X2 C1 X3 A2 B2 C2",
		},
		"a slow client has fewer turns": {
			[]string{"a:1 aaaa aaaa aaaa", "b:1 b b b b b b b b"}, "aaaa b b b aaaa b b b aaaa b b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			q := NewQueue[job](numShares)
			for _, text := range test.waiting {
				lineUp(t, q, shareClients, text)
			}
			checkOrder(t, q, test.want)
		})
	}
}

func TestSharesTakeTurns(t *testing.T) {
	q := NewQueue[job](numShares)
	lineUp(t, q, shareClients, "a:1 aaa aaa aaa")
	lineUp(t, q, shareBrokers, "a:2 b b b b")
	lineUp(t, q, shareJoining, "c:1 C1")
	q.PushUrgent(&job{name: "Own"})
	checkOrder(t, q, "Own aaa b C1 b b aaa b aaa")
}

// TestConnectionKeepsItsOrderAcrossShares has a connection with requests of both kinds. Another
// client's turns show that each request waits in its own share.
func TestConnectionKeepsItsOrderAcrossShares(t *testing.T) {
	q := NewQueue[job](numShares)
	lineUp(t, q, shareClients, "b:1 X1 X2 X3 X4")
	lineUp(t, q, shareBrokers, "a:1 A1 A2")
	lineUp(t, q, shareClients, "a:1 A3 A4")
	lineUp(t, q, shareBrokers, "a:1 A5")
	checkOrder(t, q, "X1 A1 X2 A2 X3 A3 X4 A4 A5")
}

func TestNextStepComesFirstOnItsConnection(t *testing.T) {
	q := NewQueue[job](numShares)
	lineUp(t, q, shareClients, "a:1 A1 A2")
	lineUp(t, q, shareClients, "b:1 B1 B2")
	first, _ := q.Next(0)
	first.name = "A1-rest"
	q.PushStep(first, first.from)
	checkOrder(t, q, "B1 A1-rest B2 A2")
}

// TestConnectionEntersAnotherShareAfresh has a connection that has used much time in the share of
// brokers. Its request in another share waits no longer because of that.
func TestConnectionEntersAnotherShareAfresh(t *testing.T) {
	q := NewQueue[job](numShares)
	lineUp(t, q, shareBrokers, "a:1 aaaaaaaa")
	lineUp(t, q, shareClients, "a:1 A2")
	lineUp(t, q, shareClients, "a:2 b b b b b b")
	checkOrder(t, q, "aaaaaaaa b A2 b b b b b")
}

// TestEachClientFindsRoom fills the share of one client after another.
func TestEachClientFindsRoom(t *testing.T) {
	q := NewQueue[job](numShares)
	push := func(s Share, host string) bool { return q.Push(new(job), Source{Share: s, Client: Client{Host: host}}) }
	for i, want := range []int{Capacity / 2, Capacity / 4, Capacity / 8} {
		got := 0
		for push(shareClients, fmt.Sprint(i)) {
			got++
		}
		if got != want {
			t.Errorf("client %d has room for %d jobs, want %d", i, got, want)
		}
	}
	if !push(shareBrokers, "0") {
		t.Error("a busy client has no room for its requests as a broker")
	}
}

// TestQueueLosesNothing pushes and removes jobs at random.
func TestQueueLosesNothing(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		q := NewQueue[job](numShares)
		pushed, removed := map[Source]int{}, map[Source]int{}
		remove := func() bool {
			op, _ := q.Next(time.Duration(random.IntN(3)))
			if op == nil {
				return false
			}
			if op.number != removed[op.from.connectionKey()] {
				t.Fatalf("seed %d: job %d of %+v is next, want %d",
					seed, op.number, op.from.connectionKey(), removed[op.from.connectionKey()])
			}
			if random.IntN(4) == 0 {
				q.PushStep(op, op.from)
			} else {
				removed[op.from.connectionKey()]++
			}
			return true
		}
		for range 300 {
			if random.IntN(2) == 0 {
				remove()
				continue
			}
			op := &job{from: Source{
				Share: Share(random.IntN(numShares)), Port: uint16(random.IntN(3)),
				Client: Client{Host: fmt.Sprint(random.IntN(3))},
			}}
			op.number = pushed[op.from.connectionKey()]
			pushed[op.from.connectionKey()]++
			q.Push(op, op.from)
		}
		for remove() {
		}
		if fmt.Sprint(pushed) != fmt.Sprint(removed) || q.length != 0 || len(q.lanes) != 0 {
			t.Fatalf("seed %d: %v are pushed and %v removed; the length is %d", seed, pushed, removed, q.length)
		}
	}
}

// Each of these jobs takes ten milliseconds.
func TestLongRunOfUrgentItemsLetsOnlyClientsAndBrokersIn(t *testing.T) {
	q := NewQueue[job](numShares)
	lineUp(t, q, shareClients, "a:1 client---1 client---2")
	lineUp(t, q, shareBrokers, "b:1 broker---1")
	lineUp(t, q, shareJoining, "c:1 joining--1")
	for i := range 9 {
		q.PushUrgent(&job{name: fmt.Sprint("fencing--", i)})
	}

	checkOrder(t, q, "fencing--0 fencing--1 client---1 fencing--2 fencing--3 fencing--4 broker---1 "+
		"fencing--5 fencing--6 fencing--7 client---2 fencing--8 joining--1")
}
