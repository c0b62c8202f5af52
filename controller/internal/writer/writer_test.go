package writer

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
)

func newWriter() *Writer {
	return New(Config{Logger: slog.New(slog.DiscardHandler), Clock: time.Now, Settings: new(plan.Settings)})
}

// termLog is a log that leads the given term.
type termLog struct {
	Log
	term int32
}

func (l *termLog) Full() bool             { return false }
func (l *termLog) Leading() (int32, bool) { return l.term, true }

// TestOnlyTheSameTermConfirmsLeadership has a response without records. Before the majority
// confirms the leadership, this node loses it and wins it again. The simulator found this case.
func TestOnlyTheSameTermConfirmsLeadership(t *testing.T) {
	for _, test := range []struct {
		term int32 // at the confirmation
		want *plan.Refusal
	}{{7, nil}, {9, ErrNotController}} {
		log := &termLog{term: 7}
		w := newWriter()
		w.log, w.term = log, 7

		var ended *Outcome
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		f := &flight{operations: []*Operation{{
			Request: req,
			Done:    func(o Outcome) { ended = &o },
		}}}
		w.flights = append(w.flights, f)
		done := w.verifyCallback(f)
		log.term = test.term
		done(nil)
		w.Step()
		if ended == nil || ended.Refusal() != test.want {
			t.Errorf("planned in term 7, confirmed in term %d: %+v, want refusal %v", test.term, ended, test.want)
		}
	}
}
