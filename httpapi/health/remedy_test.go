package health

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// start registers and unfences the next process of a broker.
func (w *world) start(id int32, crashed bool) {
	old, _ := w.img.Broker(id)
	req := &kmsg.BrokerRegistrationRequest{
		Version: 3, BrokerID: id, IncarnationID: [16]byte{3, byte(w.img.EndOffset())}, PreviousBrokerEpoch: old.Epoch,
		LogDirs: [][16]byte{dirsOf(id)[0]},
	}
	for _, f := range records.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	if crashed {
		req.PreviousBrokerEpoch = -1
	}
	w.apply(func(v *plan.View) plan.Result { return plan.RegisterBroker(v, req) })
	w.fence(false, id)
}

func (w *world) why() Partition { return w.Why(w.img, w.topic(), 0).Partitions[0] }

// TestOfflinePartitionRecoversByItsRemedy stops all replicas, some by a crash, and may restart some.
func TestOfflinePartitionRecoversByItsRemedy(t *testing.T) {
	followed := 0
	for seed := range uint64(300) {
		random, w := rand.New(rand.NewPCG(seed, 0)), newWorld(seed%4 > 0)
		replicas := allThree[:2+random.IntN(2)]
		w.add(replicas, replicas)
		w.setMinISR(image.ConfigTopic, "t", 1+random.IntN(3))
		crashed := map[int32]bool{}
		for _, i := range random.Perm(len(replicas)) {
			crashed[replicas[i]] = random.IntN(2) == 0
			w.fence(true, replicas[i])
		}
		if id := replicas[random.IntN(len(replicas))]; random.IntN(2) == 0 {
			w.start(id, crashed[id])
			w.fence(random.IntN(2) == 0, id)
		}
		before := w.why()
		if before.State != Offline {
			continue
		}
		followed++
		for _, step := range before.Steps {
			if step.Action != Start {
				t.Fatalf("seed %d: %+v", seed, before)
			}
			for _, i := range random.Perm(len(step.IDs)) {
				w.start(step.IDs[i], crashed[step.IDs[i]])
			}
		}
		if after := w.why(); after.State == Offline {
			t.Fatalf("seed %d: %v have crashed, and after %q it is %+v", seed, crashed, before.Remedy, after)
		}
	}
	if followed < 150 {
		t.Errorf("only %d partitions were offline", followed)
	}
}

func TestRemedyNamesTheNodeAtFault(t *testing.T) {
	unregister := func(w *world, id int32) {
		w.apply(func(v *plan.View) plan.Result {
			return plan.UnregisterBroker(v, &kmsg.UnregisterBrokerRequest{BrokerID: id})
		})
	}
	pair := allThree[:2]
	for want, fault := range map[string]func(*world){
		"[{repair-disk broker [102]}]": func(w *world) {
			w.add(pair, pair[:1])
			w.replay(&records.BrokerRegistrationChange{BrokerID: 102, LogDirs: dirsOf(102)[1:]})
			if b := w.Status(w.img).Brokers[1]; b.Reason != failedDisk {
				t.Errorf("the broker is shown as %+v", b)
			}
		},
		"[{check-leader broker [101]} {wait broker [102 103]}]": func(w *world) { w.add(allThree, allThree[:1]) },
		"[{wait broker [103]}]":                                 func(w *world) { w.add(allThree, pair) },
		"[{reconnect broker [101]} {wait broker [102]}]": func(w *world) {
			w.add(pair, pair[:1])
			w.seen(report.Lagging, 101)
		},
		"[{wait broker [102]}]": func(w *world) {
			w.add(pair, pair)
			w.fence(true, 102)
			w.seen(report.Starting, 102)
		},
		"[{start broker [102]} {reconnect broker [105]}]": func(w *world) {
			w.add(allThree, []int32{101, 103})
			w.replay(&records.BrokerRegistrationChange{BrokerID: 102, InControlledShutdown: 1})
			w.seen(report.Lagging, 105)
		},
		"[{reassign broker [103]}]": func(w *world) {
			w.add(allThree, allThree)
			unregister(w, 103)
		},
		"[{start broker [102]} {elect-unclean  []}]": func(w *world) {
			w.add(pair, pair[:1])
			w.fence(true, 102)
			unregister(w, 101)
		},
	} {
		w := newWorld(true)
		fault(w)
		checks := w.Status(w.img).Checks
		i := slices.IndexFunc(checks, func(c Check) bool { return strings.HasPrefix(c.Code, "PARTITIONS_") })
		if why := w.why(); fmt.Sprint(why.Steps) != want || fmt.Sprint(checks[i].Steps) != want {
			t.Errorf("why says %v and status %v, want %s", why.Steps, checks[i].Steps, want)
		}
	}
}
