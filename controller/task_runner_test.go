package controller

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// changeTask changes a task whenever the runner creates it, and begins a term with that.
func (s *site) changeTask(name string, change func(*periodicTask)) {
	onLoop(s.c, func() {
		s.c.tasks.newTasks = func(now time.Time) []*periodicTask {
			tasks := s.c.periodicTasks(now)
			for _, task := range tasks {
				if task.name == name {
					task.needed = nil
					change(task)
				}
			}
			return tasks
		}
	})
	s.failOver()
}

func TestTaskThatPanicsIsReportedAndStartsAgainWithFreshState(t *testing.T) {
	for place, plant := range map[string]func(task *periodicTask, bug func()){
		"ready": func(task *periodicTask, bug func()) { task.ready = func(time.Time) bool { bug(); return true } },
		"round": func(task *periodicTask, bug func()) { task.round = func() planFunc { bug(); return nil } },
		"plan": func(task *periodicTask, bug func()) {
			task.round = func() planFunc { return func(*plan.View) plan.Result { bug(); return plan.Result{} } }
		},
	} {
		t.Run(place, func(t *testing.T) {
			var panics caughtPanics
			var isFailing atomic.Bool
			configure := func(cfg *Config) {
				panics.attach(cfg)
				cfg.OnTask = func(task string, err error) {
					if task == "complete Balancer" {
						isFailing.Store(err != nil)
					}
				}
			}
			inSite(t, configure, func(s *site) {
				var isBroken atomic.Bool
				var runs atomic.Int64
				s.changeTask("Balancer", func(task *periodicTask) {
					plant(task, func() {
						runs.Add(1)
						if isBroken.Swap(false) {
							panic("bug")
						}
					})
				})
				before := s.c.balancer.Load()

				isBroken.Store(true)
				s.pass(time.Second)
				panics.expect(s.t, "Balancer")
				if after := s.c.balancer.Load(); after == nil || after == before {
					s.t.Error("the balancer has no fresh state after its panic")
				}
				if resp := register(s.t, s.c, 101); resp.ErrorCode != 0 {
					s.t.Errorf("a registration after the panic gets the error %d", resp.ErrorCode)
				}

				runs.Store(0)
				s.pass(time.Minute)
				if runs.Load() == 0 || !isFailing.Load() {
					s.t.Errorf("%d runs have followed, and the task is reported: %v; expected both", runs.Load(), isFailing.Load())
				}
				s.pass(panicReportPeriod)
				if isFailing.Load() {
					s.t.Error("the task is still reported, although it has not panicked again")
				}
			})
		})
	}
}

func TestRoundOfAnEndedTermWritesNothingAndOverlapsNoOther(t *testing.T) {
	inSite(t, nil, func(s *site) {
		release := make(chan struct{})
		var rounds atomic.Int64
		s.changeTask("Balancer", func(task *periodicTask) {
			task.round = func() planFunc {
				if rounds.Add(1) > 1 {
					return nil
				}
				<-release
				return func(*plan.View) plan.Result {
					s.t.Error("the writer runs the plan of an earlier term")
					return plan.Result{}
				}
			}
		})
		s.pass(time.Second)
		s.failOver()
		s.pass(time.Second)
		if n := rounds.Load(); n != 1 {
			s.t.Errorf("%d rounds have begun, although the first has not ended", n)
		}

		close(release)
		s.pass(time.Second)
		if rounds.Load() == 1 {
			s.t.Error("the new term runs no round")
		}
	})
}

func TestPanicInAFencingOrInTheWriterEndsTheProcess(t *testing.T) {
	bug := func(*plan.View) plan.Result { panic("planted bug") }
	places := map[string]func(*writer.Writer){
		"fencing": func(w *writer.Writer) { w.ScheduleFencing(&writer.Operation{Name: "FenceBroker", Plan: bug}) },
		"writer": func(w *writer.Writer) {
			w.Schedule(&writer.Operation{Name: "Task", Plan: noOp, OnPanic: func(any) {}, Done: func(writer.Outcome) { bug(nil) }})
		},
	}

	// The test runs again in a child process, which gets the place as its argument.
	if plant := places[flag.Arg(0)]; plant != nil {
		inSite(t, new(caughtPanics).attach, func(s *site) {
			onLoop(s.c, func() { plant(s.c.writer) })
			s.pass(time.Second)
		})
		return
	}

	for place := range places {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", place)
		if output, err := child.CombinedOutput(); err == nil || !strings.Contains(string(output), "panic: planted bug") {
			t.Errorf("after a panic in the %s, the process ends with %v:\n%s", place, err, output)
		}
	}
}
