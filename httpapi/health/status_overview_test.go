package health

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// newRacks returns a world with the brokers 101 to 104 in rack a, 105 to 108 in rack b and 109 to 112 in rack c.
func newRacks(elr bool) *world {
	w := newWorld(elr)
	for id := int32(101); id <= 112; id++ {
		w.replay(&records.RegisterBroker{
			BrokerID: id, IncarnationID: records.UUID{1, byte(id)}, LogDirs: dirsOf(id), Rack: new(string('a' + (id-101)/4)),
		})
		w.seen(report.Serving, id)
	}
	return w
}

func TestHeadlineBeginsWithTheCause(t *testing.T) {
	const rackAndOne = "Rack b (4 brokers) and broker 102 (rack a) are down.\nBring back broker 102 (rack a) to "
	for want, breakIt := range map[string]func(*world){
		"The cluster is healthy":                      func(*world) {},
		"Rack b (4 brokers) is down.":                 func(w *world) { w.fence(true, 105, 106, 107, 108) },
		"Rack c (4 brokers) is down.":                 func(w *world) { w.seen(report.Silent, 109, 110, 111, 112) },
		"Brokers 105, 106 and 107 (rack b) are down.": func(w *world) { w.fence(true, 105, 106, 107) },
		rackAndOne + "restore writes.\n1 partition":   func(w *world) { w.fence(true, 102, 105, 106, 107, 108) },
		rackAndOne + "restore writes to 1 partition. Other failures": func(w *world) {
			w.fence(true, 102, 105, 106, 107, 108)
			w.Members[2].Node.DiskFull = true
		},
		"Broker 105 (rack b) is down. Controller 3 does not answer.": func(w *world) {
			w.fence(true, 105)
			w.down(3)
		},
		"Controllers 1 and 3 do not answer.\nBring back controller 1 or 3 to restore": func(w *world) {
			w.fence(true, 102, 106)
			w.down(1, 3)
		},
		"Broker 101 has a metadata log that is ahead of the quorum's: the controllers have lost metadata.\nBroker 105 (rack b) is down.": func(w *world) {
			w.fence(true, 105)
			w.Members[0].Node.WaitingBrokers = []int32{101}
		},
	} {
		w := newRacks(true)
		for i := range int32(4) {
			replicas := []int32{101 + i, 105 + i, 109 + i}
			w.add(replicas, replicas)
		}
		breakIt(w)
		if got := strings.Join(w.Status(w.img).Overview.Headline, "\n"); !strings.HasPrefix(got, want) {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// afterReturnOf returns the verdict once some brokers are back, and have caught up with the leaders that there are.
func (w world) afterReturnOf(brokers []int32) Severity {
	w.fence(false, brokers...)
	for id, p := range w.topic().Partitions() {
		if p.HasLeader() {
			change := records.NewPartitionChange(topicID, id)
			change.ISR = filter(p.Replicas, func(id int32) bool {
				b, _ := w.img.Broker(id)
				return !b.Fenced
			})
			w.replay(change)
		}
	}
	return w.Status(w.img).Verdict
}

func TestReturnOfTheNeededBrokersEndsTheFailure(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		brokers := func(n int) (ids []int32) {
			for _, i := range random.Perm(12)[:n] {
				ids = append(ids, int32(101+i))
			}
			return ids
		}
		w := newRacks(seed%2 == 0)
		w.setMinISR(image.ConfigTopic, "t", 1+random.IntN(3))
		for range 12 {
			replicas := brokers(2 + random.IntN(3))
			w.add(replicas, replicas)
		}
		w.fence(true, brokers(1+random.IntN(12))...)

		report := w.Status(w.img)
		needed := report.Overview.NeededBrokers
		promised := strings.Contains(strings.Join(report.Overview.Headline, " "), "to restore writes.")
		if promised != (report.Verdict == Failure) || w.afterReturnOf(needed) == Failure {
			t.Fatalf("seed %d: the brokers %v do not end the %s: %q", seed, needed, report.Verdict, report.Overview.Headline)
		}

		// An offline partition asks for each candidate, since any of them may have crashed.
		if !strings.Contains(codes(report.Checks), "PARTITIONS_OFFLINE") {
			for _, broker := range needed {
				if w.afterReturnOf(without(needed, broker)) != Failure {
					t.Fatalf("seed %d: of the brokers %v, %d is not needed", seed, needed, broker)
				}
			}
		}
	}
}

func TestSectionsPutCausesFirstAndGiveEachStepOnce(t *testing.T) {
	startAndElect := newRemedy(Start, kindBroker, 1)
	startAndElect.add(ElectUnclean, noNode)
	var checks checkList
	checks.addAlways(diskFullCheck, finding{}, "", newRemedy(FreeDisk, kindController, 1))
	checks.addAlways(partitionsOfflineCheck, finding{}, "", startAndElect)
	checks.addAlways(brokerFencedCheck, finding{}, "", newRemedy(Start, kindBroker, 1, 2).withHint("Or drain."))
	checks.addAlways(controllerDownCheck, finding{}, "", newRemedy(Start, kindController, 1))
	checks.addAlways(nextBrokerFailureCheck, finding{}, "", newRemedy(Start, kindBroker, 2).withHint("Or drain."))

	whole, _ := checks.render()
	_, elect := newRemedy(ElectUnclean, noNode).stepsAndText()
	want := []Section{
		{0, whole[0].Remedy}, {2, whole[2].Remedy}, {1, "Follow the remedy of BROKER_FENCED. " + elect},
		{3, whole[3].Remedy}, {4, ""},
	}
	if got := sectionsOf(checks); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEmptyDirectoryIsOnlyAdvisedWhileThereIsALeader(t *testing.T) {
	w := newWorld(true)
	for _, id := range []int32{3, 2} {
		w.down(id)
		report := w.Status(w.img)
		if advice := fmt.Sprint(report.Checks); strings.Contains(advice, "on an empty directory") != (id == 3) {
			t.Errorf("once controller %d is down too: %s", id, advice)
		}
	}
}
