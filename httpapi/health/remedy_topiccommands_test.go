package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

// worldOfThreeBrokers has the brokers 101 to 103, and the topic t without partitions.
func worldOfThreeBrokers() *world {
	w := newWorld(true)
	for _, id := range []int32{104, 105} {
		w.replay(&records.UnregisterBroker{BrokerID: id})
	}
	w.confirm()
	return w
}

func TestAdviceOnReplicasHasACommandOrTheReasonForNone(t *testing.T) {
	single := allThree[:1]
	stored := func(w *world, key, value string) {
		w.setConfig(image.ConfigBroker, "2147483647", "yakt.balance."+key+topicID.String(), value)
	}
	for name, test := range map[string]struct {
		prepare func(*world)
		action  Action
		says    string
	}{
		"a minimum above all brokers": {func(w *world) {
			w.add(allThree, allThree)
			w.setMinISR(image.ConfigTopic, "t", 4)
		}, LowerMinISR, "`yakt topics alter t --set min.insync.replicas=2 --yes`"},
		"a stopped broker beside a single replica": {func(w *world) {
			w.add(single, single)
			w.fence(true, 103)
		}, "", "There is no command for topic t yet: 3 replicas need as many brokers, and only 2 of 3 are healthy."},
		"too few brokers": {func(w *world) {
			w.add(single, single)
			w.replay(&records.UnregisterBroker{BrokerID: 102}, &records.UnregisterBroker{BrokerID: 103})
		}, "", "only 1 can take replicas, so add brokers first."},
		"a hold": {func(w *world) {
			w.add(single, single)
			w.setMinISR(image.ConfigTopic, "t", 1)
			stored(w, "policy.minisr.held.", "1")
		}, AwaitReplicas, "replicas are being added"},
		"a growing partition": {func(w *world) { w.add(allThree[:2], single, 102) }, AwaitReplicas, "replicas are being added"},
	} {
		w := worldOfThreeBrokers()
		test.prepare(w)
		checks := append(w.Status(w.img).Checks, w.CanStop(w.img, 101).Checks...)
		numAdvising := 0
		for _, check := range checks {
			if !strings.Contains("NEXT_BROKER_FAILURE TOPICS_OUTSIDE_GUARANTEE STOP_BELOW_MIN_ISR STOP_TAKES_OFFLINE", check.Code) {
				continue
			}
			numAdvising++
			hasOtherSteps := test.action != "" && fmt.Sprint(check.Steps) != "[{"+string(test.action)+"  []}]"
			if hasOtherSteps || !strings.Contains(check.Remedy, test.says) {
				t.Errorf("%s: %s has %v and %q, want %q", name, check.Code, check.Steps, check.Remedy, test.says)
			}
		}
		if numAdvising != 3 {
			t.Errorf("%s: the checks are %s", name, codes(checks))
		}
	}
}

func TestHoldIsNoFaultOfTheTopicsConfig(t *testing.T) {
	w := worldOfThreeBrokers()
	w.add(allThree[:2], allThree[:2])
	w.setMinISR(image.ConfigTopic, "t", 1)
	if note := guaranteeNote(w.Status(w.img)); !advises([]Check{note}, RaiseMinISR) {
		t.Errorf("with a chosen minimum, the steps are %v", note.Steps)
	}

	w.setConfig(image.ConfigBroker, "2147483647", "yakt.balance.policy.minisr.held."+topicID.String(), "1")
	note := guaranteeNote(w.Status(w.img))
	if firstSteps([]Check{note}) != "[{await-replicas  []}]" || !strings.Contains(note.Summary, "replicas are being added") {
		t.Errorf("with a hold, the note is %+v", note)
	}
}

func TestRemedyOfAFailedDiskFormatsTheNewOne(t *testing.T) {
	w := worldOfThreeBrokers()
	w.ClusterID = "-abc"
	status := w.Members[0].Node.Brokers[101]
	status.FailedDirs = 1
	w.Members[0].Node.Brokers[101] = status
	if got := w.Status(w.img).Checks[0].Remedy; !strings.Contains(got, "`kafka-storage.sh format --ignore-formatted --cluster-id=-abc ") {
		t.Errorf("got %q", got)
	}
}
