package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestQuorumLossAfterAShortenedVoterListNamesTheSetting(t *testing.T) {
	for listed, named := range map[int]bool{0: false, 1: true, 3: false} {
		w := newWorld(true)
		w.LeaderID = -1
		w.Members[1].Node.StaticVoters = listed
		for _, i := range []int{0, 2} {
			w.Members[i].Reachable = false
			w.Members[i].Node = nil
		}

		check := w.Status(w.img).Checks[0]
		if check.Code != "NO_QUORUM" || strings.Contains(check.Remedy, "controller.quorum.voters") != named {
			t.Errorf("with %d voters in the list, got %+v", listed, check)
		}
	}
}

func TestStatusNamesASnapshotThatIsUnderWay(t *testing.T) {
	const progress = "is receiving a snapshot: 25% of 4.0 MiB"
	for code, change := range map[string]func(*world){
		"CONTROLLER_BEHIND":  func(w *world) { w.Members[2].CaughtUp = false },
		"CONTROLLER_JOINING": func(w *world) { w.Members[2].Role = "observer" },
		"NO_QUORUM":          func(w *world) { w.down(2); w.LeaderID = -1 },
	} {
		w := newWorld(true)
		w.Members[0].Node.Snapshots = map[int32]string{3: progress}
		change(w)

		check := w.Status(w.img).Checks[0]
		if check.Code != code || !strings.Contains(fmt.Sprint(check), progress) {
			t.Errorf("got %+v, expected %s with the progress", check, code)
		}
	}
}

func TestLeaderThatNeedsTheReceiverOfASnapshotIsNotBlamed(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.Snapshots = map[int32]string{3: "is receiving a snapshot: 25% of 4.0 MiB"}
	w.Members[0].Node.Stuck = "its metadata writes have not been committed for several seconds"
	found := func() (all []string) {
		for _, check := range w.Status(w.img).Checks {
			all = append(all, check.Code)
		}
		return all
	}

	if got := found(); !slices.Contains(got, "CONTROLLER_STUCK") || slices.Contains(got, "NO_QUORUM") {
		t.Errorf("with a working follower, the checks are %v", got)
	}
	w.down(2)
	if got := found(); slices.Contains(got, "NO_QUORUM") {
		t.Errorf("with a follower that only the leader reaches, the checks are %v", got)
	}
	w.Members[1].CaughtUp = false
	if got := found(); got[0] != "NO_QUORUM" || slices.Contains(got, "CONTROLLER_STUCK") {
		t.Errorf("without one, the checks are %v", got)
	}
}

func TestVoterThatDoesNotCountItselfIsNoneForAStop(t *testing.T) {
	w := newWorld(true)
	if stop := w.CanStop(w.img, 1); stop.Answer != Yes {
		t.Fatalf("without the fact, as from an older release, got %+v", stop)
	}

	w.Members[2].Node.NotVoter = true
	for id, want := range map[int32]Answer{1: No, 2: No, 3: Yes} {
		if stop := w.CanStop(w.img, id); stop.Answer != want {
			t.Errorf("for controller %d, got %+v, expected %s", id, stop, want)
		}
	}
	if check := w.Status(w.img).Checks[0]; check.Code != "CONTROLLER_BEHIND" {
		t.Errorf("got %+v, expected CONTROLLER_BEHIND", check)
	}
}
