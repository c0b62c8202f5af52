package writer

// A response without records, such as that to a broker's heartbeat, has no batch whose commit would prove that this node still
// leads. So the writer holds it until a majority of the voters has confirmed the leadership. These tests check which
// confirmation counts.

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
)

func TestConfirmationInTheSameTermReleasesAResponse(t *testing.T) {
	if refusal := outcomeAfterConfirmation(t, 7, 7).Refusal(); refusal != nil {
		t.Errorf("got the refusal %v, want the response", refusal)
	}
}

// The node loses the leadership and wins it again before the confirmation arrives. The leader of term 8 may have changed the
// metadata on which the response rests.
func TestConfirmationInALaterTermRefusesAResponse(t *testing.T) {
	if refusal := outcomeAfterConfirmation(t, 7, 9).Refusal(); refusal != ErrNotController {
		t.Errorf("got the refusal %v, want %v", refusal, ErrNotController)
	}
}

// outcomeAfterConfirmation returns the outcome of a heartbeat that is planned in one term, if a majority confirms that this node
// leads a term that may be another.
func outcomeAfterConfirmation(t *testing.T, plannedIn, confirmedIn int32) *Outcome {
	t.Helper()
	log := &leadingLog{term: plannedIn}
	w := newWriter()
	w.log, w.term = log, plannedIn

	// The heartbeat has been planned, and waits in a flight, which is a group of operations that wait for the log together.
	var outcome *Outcome
	heartbeat := &Operation{Request: kmsg.NewPtrBrokerHeartbeatRequest(), Done: func(o Outcome) { outcome = &o }}
	waiting := &flight{operations: []*Operation{heartbeat}}
	w.flights = append(w.flights, waiting)
	confirm := w.verifyCallback(waiting)

	log.term = confirmedIn
	confirm(nil)
	w.Step() // The callback has only posted the confirmation to the writer.

	if outcome == nil {
		t.Fatal("the heartbeat still waits after the confirmation")
	}
	return outcome
}

// newWriter returns a writer without a log or a goroutine. The test calls its steps itself.
func newWriter() *Writer {
	return New(Config{Logger: slog.New(slog.DiscardHandler), Clock: time.Now, Settings: new(plan.Settings)})
}

// leadingLog is the log of a node that leads a term. A call of any other method of Log panics.
type leadingLog struct {
	Log
	term int32
}

func (l *leadingLog) Full() bool             { return false }
func (l *leadingLog) Leading() (int32, bool) { return l.term, true }
