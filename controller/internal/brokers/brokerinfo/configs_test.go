package brokerinfo

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestStaticAndAppliedValuesAreKeptApart(t *testing.T) {
	type synonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
	dynamic := synonym{Name: configs.MinISR, Value: new("3"), Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}
	file := synonym{Name: configs.MinISR, Value: new("2"), Source: kmsg.ConfigSourceStaticBrokerConfig}
	byDefault := synonym{Name: configs.MinISR, Value: new("1"), Source: kmsg.ConfigSourceDefaultConfig}

	for want, synonyms := range map[int][]synonym{2: {dynamic, file, byDefault}, 1: {dynamic, byDefault}, 0: {dynamic}} {
		entries := []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: configs.MinISR, Value: dynamic.Value, Source: dynamic.Source, ConfigSynonyms: synonyms},
		}
		got := ReadConfigs(entries, ConfigNames())
		_, isInFile := got.Static[configs.MinISR]
		if got.StaticMinISR != want || got.AppliedMinISR != 3 || isInFile != (want == 2) {
			t.Errorf("want the static value %d and the applied value 3, got %+v", want, got)
		}
	}
}

// watchedBroker is broker 101 with a cache that is refreshed each second, in virtual time.
type watchedBroker struct {
	t     *testing.T
	img   *image.Image
	cache *ConfigCache

	mu       sync.Mutex
	applied  int
	err      error
	hangs    bool
	requests int
}

// watchBroker runs a test with a broker that applies the stored value 2.
func watchBroker(t *testing.T, test func(*watchedBroker)) {
	synctest.Test(t, func(t *testing.T) {
		w := &watchedBroker{t: t, img: new(image.Image), applied: 2}
		w.cache = NewConfigCache(w.answer, slog.New(slog.DiscardHandler))
		defer w.cache.Close()
		w.store(2)
		w.start()
		test(w)
	})
}

func (w *watchedBroker) answer(ctx context.Context, _ *image.Broker) (Configs, error) {
	w.mu.Lock()
	w.requests++
	answer, err, hangs := Configs{StaticMinISR: 1, AppliedMinISR: w.applied}, w.err, w.hangs
	w.mu.Unlock()

	if hangs {
		<-ctx.Done()
		return Configs{}, ctx.Err()
	}
	return answer, err
}

func (w *watchedBroker) replay(r records.Record) {
	edit := w.img.Edit()
	edit.Replay(r, w.img.EndOffset())
	w.img = edit.Image()
}

func (w *watchedBroker) store(minISR int) {
	w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: configs.MinISR, Value: new(strconv.Itoa(minISR))})
}

// start registers a new process.
func (w *watchedBroker) start() {
	w.replay(&records.RegisterBroker{BrokerID: 101, BrokerEpoch: w.img.EndOffset(), IncarnationID: records.UUID{1}})
}

// expect lets some time pass. At its end, or throughout if always is set, the report must meet a condition.
func (w *watchedBroker) expect(when string, d time.Duration, always bool, condition func(report.BrokerMinISR) bool) {
	w.t.Helper()
	for left := d; left > 0; left -= time.Second {
		time.Sleep(time.Second)
		w.cache.Observe(w.img, time.Now())
		w.cache.Refresh(w.img, time.Now())
		synctest.Wait()
		if got := w.cache.MinISRs(w.img)[101]; (always || left == time.Second) && !condition(got) {
			w.t.Fatalf("%s: got %+v", when, got)
		}
	}
}

const throughout, atTheEnd = true, false

func isFine(m report.BrokerMinISR) bool       { return !m.TooLow && m.Unreadable == "" }
func isTooLow(m report.BrokerMinISR) bool     { return m.TooLow && m.Unreadable == "" }
func isUnreadable(m report.BrokerMinISR) bool { return !m.TooLow && m.Unreadable != "" }

func TestUnreadableFileSetsNoMinISROnceWaitingDoesNotHelp(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		isKnown := func(report.BrokerMinISR) bool {
			b, _ := w.img.Broker(101)
			value, known := w.cache.MinISRInFile(b)
			return known && value == 0
		}
		isUnknown := func(m report.BrokerMinISR) bool { return !isKnown(m) }
		w.expect("if the broker only has its default", time.Second, atTheEnd, isKnown)

		w.err = context.DeadlineExceeded
		w.start()
		w.expect("while a new process may be opening its port", 9*time.Second, throughout, isUnknown)
		w.expect("if it keeps failing", time.Minute, atTheEnd, isKnown)

		b, _ := w.img.Broker(101)
		w.replay(&records.BrokerRegistrationChange{BrokerID: 101, BrokerEpoch: b.Epoch, Fenced: 1})
		w.expect("once it cannot lead", time.Minute, throughout, isUnknown)
	})
}

func TestLowerMinISRIsReportedOnlyAfterTheBrokerHadTime(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		w.expect("a healthy broker", 10*time.Minute, throughout, isFine)
		if w.requests > 11 {
			w.t.Errorf("a healthy broker got %d requests in ten minutes", w.requests)
		}

		w.store(3)
		w.expect("just after a change", 9*time.Second, throughout, isFine)
		w.applied = 3
		w.expect("after it has applied the change", 2*time.Minute, throughout, isFine)

		w.store(4)
		w.expect("if it does not apply a change", 20*time.Second, atTheEnd, isTooLow)
		w.applied = 4
		w.expect("once it does", 6*time.Second, atTheEnd, isFine)

		w.applied = 1
		w.start()
		w.expect("after a restart with a lower value", time.Second, atTheEnd, isTooLow)
		w.store(1)
		w.expect("once the stored value is as low", time.Minute, throughout, isFine)
	})
}

func TestAnswerOfAnEndedProcessDoesNotCount(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		w.applied = 1
		w.expect("with a lower value", 20*time.Second, atTheEnd, isTooLow)
		w.start()
		if got := w.cache.MinISRs(w.img); len(got) > 0 {
			w.t.Errorf("the new process has the report %+v", got)
		}
	})
}

func TestOnlyLastingFailuresMakeConfigsUnreadable(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		w.err = errors.New("connection refused")
		w.expect("while the port opens", 5*time.Second, throughout, isFine)
		w.applied, w.err = 1, nil
		w.expect("once it answers", 20*time.Second, atTheEnd, isTooLow)

		w.requests, w.err = 0, errors.New("denied")
		w.expect("after a short failure", 5*time.Second, throughout, isTooLow)
		w.expect("after a lasting failure", time.Hour, atTheEnd, isUnreadable)
		if w.requests > 25 {
			w.t.Errorf("a broker that refuses got %d requests in an hour", w.requests)
		}

		w.applied, w.err = 2, nil
		w.expect("with the permission", maxConfigsBackoff, atTheEnd, isFine)
		w.store(1)
		w.err = errors.New("denied")
		w.expect("with nothing to check", 5*time.Minute, throughout, isFine)
	})
}

func TestClientsWaitOnlyOnceForABrokerThatHangs(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		w.hangs = true
		var waited time.Duration // in virtual time
		for range 100 {
			began := time.Now()
			if _, _, ok := w.cache.Defaults(w.t.Context(), w.img, began); ok {
				w.t.Fatal("got defaults from a broker that has not answered")
			}
			waited += time.Since(began)
			time.Sleep(time.Second)
		}
		if waited != clientWait {
			w.t.Errorf("clients waited for %v, want %v", waited, clientWait)
		}
	})
}

func TestAllUsersOfTheCacheShareOneRequest(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		b, _ := w.img.Broker(101)
		_, _, hasDefaults := w.cache.Defaults(w.t.Context(), w.img, time.Now())
		static, _ := w.cache.fetch(w.t.Context(), b, time.Now())
		w.expect("the health checks", time.Second, atTheEnd, func(m report.BrokerMinISR) bool { return m.Applied == 2 })
		if !hasDefaults || static.StaticMinISR != 1 || w.requests != 1 {
			w.t.Errorf("defaults: %t, static value: %+v, requests: %d", hasDefaults, static, w.requests)
		}
	})
}

func TestCallerThatGivesUpWaitsForNoDefaults(t *testing.T) {
	watchBroker(t, func(w *watchedBroker) {
		w.hangs = true
		ctx, cancel := context.WithTimeout(w.t.Context(), clientWait/2)
		defer cancel()
		start := time.Now() // virtual
		if _, _, known := w.cache.Defaults(ctx, w.img, start); known || time.Since(start) >= clientWait {
			w.t.Errorf("after %v, the defaults are known: %t", time.Since(start), known)
		}
	})
}
