package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// configure sets the configs of a resource, each given as KEY=VALUE.
func (w *world) configure(kind int8, name string, configs ...string) {
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		w.replay(&records.Config{ResourceType: kind, ResourceName: name, Name: key, Value: &value})
	}
}

func TestThrottleIsNamedIfItAppliesToTheMissingFollower(t *testing.T) {
	const waits, removes = "[{wait broker [103]}]", "[{remove-throttle broker [103]}]"
	for name, test := range map[string]struct {
		side               throttleSide
		list, broker, rate string
		reassigning        bool
		want               string
	}{
		"the leader's side":         {leaderSide, "1:102, 0:101", "101", "20000", false, removes},
		"the follower's side":       {followerSide, "0:103", "103", "20000", false, removes},
		"all replicas and brokers":  {followerSide, "*", "", "20000", false, removes},
		"another partition":         {followerSide, "1:103", "103", "20000", false, waits},
		"a follower that is listed": {leaderSide, "0:103", "", "20000", false, waits},
		"another broker's rate":     {followerSide, "0:103", "101", "20000", false, waits},
		"Kafka's default rate":      {followerSide, "0:103", "103", "9223372036854775807", false, waits},
		"during a reassignment":     {leaderSide, "*", "", "20000", true, "[{raise-throttle broker [101]}]"},
	} {
		w := newWorld(true)
		w.add(allThree, []int32{101, 102})
		if test.reassigning {
			w.add([]int32{101, 102, 103, 104}, allThree, 104)
		}
		w.configure(image.ConfigTopic, "t", test.side.listKey+"="+test.list)
		w.configure(image.ConfigBroker, test.broker, test.side.rateKey+"="+test.rate)

		status := w.Status(w.img)
		why := w.Why(w.img, w.topic(), 0).Partitions[0]
		if firstSteps(status.Checks) != test.want || fmt.Sprint(why.Steps) != test.want {
			t.Errorf("%s: the steps are %s and %v, want %s", name, firstSteps(status.Checks), why.Steps, test.want)
		}
		if strings.Contains(why.Reason, test.side.rateKey) != (test.want != waits) {
			t.Errorf("%s: the reason is %q", name, why.Reason)
		}
		for _, remedy := range []string{status.Checks[0].Remedy, why.Remedy} {
			if strings.Contains(remedy, "topics alter t --delete "+test.side.listKey+"`") != (test.want == removes) {
				t.Errorf("%s: the remedy is %q", name, remedy)
			}
		}
	}
}

func TestNewReplicaIsThrottledOnPurpose(t *testing.T) {
	w := newWorld(true)
	w.add([]int32{101, 102, 103, 104}, allThree, 104)
	w.configure(image.ConfigTopic, "t", followerSide.listKey+"=0:104")
	w.configure(image.ConfigBroker, "", followerSide.rateKey+"=20000")

	if got, want := firstSteps(w.Status(w.img).Checks), "[{wait broker [104]}]"; got != want {
		t.Errorf("the steps are %s, want %s", got, want)
	}
}

func TestBalancersThrottleIsNotBlamedAfterItsReplicaHasLeftTheISR(t *testing.T) {
	for move, want := range map[report.RunningMove]string{
		{Topic: "t", Partition: 0, To: 104}: "[{wait broker [104]}]",
		{Topic: "t", Partition: 0, To: 103}: "[{remove-throttle broker [104]}]",
		{Topic: "t", Partition: 1, To: 104}: "[{remove-throttle broker [104]}]",
		{Topic: "u", Partition: 0, To: 104}: "[{remove-throttle broker [104]}]",
	} {
		w := newWorld(true)
		w.add([]int32{101, 102, 103, 104}, allThree)
		w.configure(image.ConfigTopic, "t", followerSide.listKey+"=0:104")
		w.configure(image.ConfigBroker, "", followerSide.rateKey+"=20000")
		w.balancer(report.GoalsMoving, drain103).Running = []report.RunningMove{move}

		if got := firstSteps(w.Status(w.img).Checks); got != want {
			t.Errorf("beside the move %+v, the steps are %s, want %s", move, got, want)
		}
	}
}

func TestThrottleOfAnUnlistedPartitionIsFoundButAHiddenTopicIsNotNamed(t *testing.T) {
	w := newWorld(true)
	for range 2 * MaxListed {
		w.add(allThree, []int32{101, 102})
	}
	w.configure(image.ConfigTopic, "t", fmt.Sprintf("%s=%d:103", followerSide.listKey, 2*MaxListed-1))
	w.configure(image.ConfigBroker, "", followerSide.rateKey+"=20000")

	if checks := w.Status(w.img).Checks; !advises(checks, RemoveThrottle) {
		t.Errorf("the steps are %s", firstSteps(checks))
	}
	nothing := func(string) bool { return false }
	checks := Status(w.img, w.Facts, Sight{Topic: nothing, Configs: nothing}).Checks
	if !advises(checks, RemoveThrottle) || strings.Contains(checks[0].Remedy, "topics alter") {
		t.Errorf("without permissions, the remedy is %q", checks[0].Remedy)
	}
}
