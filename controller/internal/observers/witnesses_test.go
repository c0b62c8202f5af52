package observers

import (
	"testing"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

var (
	fromBroker = access.Caller{ClientID: "raft-client-1"}
	fromTool   = access.Caller{ClientID: "tool"}
	fromBackup = access.Caller{ClientID: CommandClientID}
)

// lossWorld is a server with the registered broker 1 and the dummy 2, whose image, epoch and time a test can change.
type lossWorld struct {
	*Server
	*fixedLog
	img   *image.Image
	epoch int32
	now   time.Time
}

func newLossWorld(t *testing.T) *lossWorld {
	s, l := start(t)
	w := &lossWorld{Server: s, fixedLog: l, img: s.node.Image(), epoch: 1, now: time.Now()}
	s.node.Image = func() *image.Image { return w.img }
	s.clock = func() time.Time { return w.now }
	s.log = w
	w.write(&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}}, &records.RegisterBroker{BrokerID: 2})
	return w
}

func (w *lossWorld) Leader() (id, epoch int32) { return 1, w.epoch }

func (w *lossWorld) write(recs ...records.Record) { w.img = w.img.With(recs) }

// showAhead takes a Fetch from a position that the log lacks.
func (w *lossWorld) showAhead(broker int32, from access.Caller) {
	w.recordShown(report.ShownLog{Broker: broker, End: position{EndOffset: 500, Epoch: 1}, Ahead: true}, from, w.epoch)
}

func TestOnlyARegisteredBrokerWithLostRecordsRevealsALoss(t *testing.T) {
	for name, test := range map[string]struct {
		act     func(*lossWorld)
		reveals bool
	}{
		"a broker":             {func(w *lossWorld) { w.showAhead(1, fromBroker) }, true},
		"a tool with its id":   {func(w *lossWorld) { w.showAhead(1, fromTool) }, false},
		"the id of a dummy":    {func(w *lossWorld) { w.showAhead(2, fromBroker) }, false},
		"an unregistered one":  {func(w *lossWorld) { w.showAhead(7, fromBroker) }, false},
		"one that was served":  {func(w *lossWorld) { w.RecordServed(1); w.showAhead(1, fromBroker) }, false},
		"one that is served":   {func(w *lossWorld) { w.showAhead(1, fromBroker); w.RecordServed(1) }, false},
		"in an earlier term":   {func(w *lossWorld) { w.showAhead(1, fromBroker); w.epoch++ }, false},
		"since unregistered":   {func(w *lossWorld) { w.showAhead(1, fromBroker); w.write(&records.UnregisterBroker{BrokerID: 1}) }, false},
		"one that only waits":  {func(w *lossWorld) { w.recordShown(report.ShownLog{Broker: 1}, fromBroker, w.epoch) }, false},
		"of an earlier loss":   {func(w *lossWorld) { w.write(image.Lineage{ObservedIn: 2}.Record()); w.showAhead(1, fromBroker) }, false},
		"of a loss now stored": {func(w *lossWorld) { w.showAhead(1, fromBroker); w.write(w.img.NewLoss().Record()) }, false},
		"a second time for one loss": {func(w *lossWorld) {
			w.write(w.img.NewLoss().Record())
			w.showAhead(1, fromBroker)
			w.write(new(image.Loss).Record())
			w.showAhead(1, fromBroker)
		}, false},
	} {
		w := newLossWorld(t)
		test.act(w)
		if _, atOnce := w.RevealedLoss(w.img, w.now); atOnce {
			t.Errorf("%s: the loss begins before the real broker can contradict a clone", name)
		}
		if _, reveals := w.RevealedLoss(w.img, w.now.Add(time.Minute)); reveals != test.reveals {
			t.Errorf("%s: reveals a loss: %v, want %v", name, reveals, test.reveals)
		}
		if withoutLog := w.withholds(7, fromBroker, false); test.reveals && !withoutLog {
			t.Errorf("%s: a broker that may have discarded its log gets records meanwhile", name)
		}
	}
}

// A second loss would put all partitions in doubt again, and need another consent.
func TestWitnessOfASettledLossBeginsNoOther(t *testing.T) {
	unregister := &records.UnregisterBroker{BrokerID: 1}
	register := &records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{2}}

	for name, settle := range map[string]func(*lossWorld){
		"it is unregistered when the loss begins": func(w *lossWorld) {
			w.showAhead(1, fromBroker)
			w.write(unregister)
			w.write(w.img.NewLoss().Record())
		},
		"it is silent until the loss forgets it": func(w *lossWorld) {
			w.showAhead(1, fromBroker)
			loss := w.img.NewLoss()
			w.write(loss.Record(), unregister)
			loss.Awaited = nil
			w.write(loss.Record())
		},
		"an earlier loss lists it, and admits it while it is unregistered": func(w *lossWorld) {
			w.write(new(image.Loss).Record())
			w.showAhead(1, fromBroker)
			w.write((&image.Loss{Ahead: []int32{1}}).Record(), unregister)
			w.recordShown(report.ShownLog{Broker: 1}, fromBroker, w.epoch)
			w.write(new(image.Loss).Record())
		},
	} {
		w := newLossWorld(t)
		settle(w)
		w.write(register)
		if revealed, found := w.RevealedLoss(w.img, w.now.Add(time.Minute)); found {
			t.Errorf("%s: another loss begins: %+v", name, revealed)
		}
		if w.withholds(7, fromBroker, false) {
			t.Errorf("%s: a new broker gets no records", name)
		}
	}
}

func TestOpenLossWithholdsTheLogOnlyFromBrokers(t *testing.T) {
	for name, test := range map[string]struct {
		replica  int32
		from     access.Caller
		isBroker bool
	}{
		"a registered broker":       {1, fromBroker, true},
		"an unknown broker":         {7, fromBroker, true},
		"another client with an id": {1, fromTool, true},
		"a backup":                  {1, fromBackup, false},
		"a tool with a dummy's id":  {2, fromTool, false},
		"a tool":                    {7, fromTool, false},
	} {
		w := newLossWorld(t)
		w.write(w.img.NewLoss().Record())
		if withheld := w.withholds(test.replica, test.from, true); withheld != test.isBroker {
			t.Errorf("%s gets no records: %v, want %v", name, withheld, test.isBroker)
		}
		w.showAhead(test.replica, test.from)
		if counts := w.HasShownLog(test.replica); counts != test.isBroker {
			t.Errorf("the position of %s counts: %v, want %v", name, counts, test.isBroker)
		}
	}
}

// A broker may have followed another active controller since, or have restarted with another log.
func TestShownLogCountsOnlyWhileItIsCurrent(t *testing.T) {
	for name, outdate := range map[string]func(*lossWorld){
		"a failover":   func(w *lossWorld) { w.epoch++ },
		"a long pause": func(w *lossWorld) { w.now = w.now.Add(time.Minute) },
	} {
		w := newLossWorld(t)
		w.showAhead(1, fromBroker)
		if logs := w.ShownLogs(); len(logs) != 1 {
			t.Fatalf("at first, the logs are %+v", logs)
		}
		outdate(w)
		if logs := w.ShownLogs(); len(logs) > 0 || w.HasShownLog(1) {
			t.Errorf("after %s, the logs are %+v", name, logs)
		}
	}
}
