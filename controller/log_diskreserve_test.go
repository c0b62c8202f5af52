package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestReserveServesBrokersButNotUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.Settings.MaxIdleInterval = 500 * time.Millisecond
		c := New(cfg)
		l := newFakeLog(c)
		l.nearlyFull.Store(true)
		c.Start(l)
		defer func() {
			c.Close()
			l.close()
		}()
		awaitActive(t, c, l)
		unfence, _ := beat(t, c, register(t, c, 101), nil)
		if resp := unfence(); resp.ErrorCode != 0 || resp.IsFenced {
			t.Fatalf("a broker cannot start: %+v", resp)
		}
		if code := create(t, c, "a"); code != kerr.KafkaStorageError.Code || c.Image().NumTopics() != 0 {
			t.Errorf("a new topic: error %d, %d topics", code, c.Image().NumTopics())
		}
		l.nearlyFull.Store(false)
		if code := create(t, c, "a"); code != 0 {
			t.Fatal("a new topic on a disk with room:", code)
		}
		l.nearlyFull.Store(true)
		if code := create(t, c, "a"); code != kerr.TopicAlreadyExists.Code {
			t.Error("a request that writes nothing:", code)
		}

		end := c.Image().EndOffset()
		time.Sleep(cfg.Settings.SessionTimeout / 2) // virtual
		if c.Image().EndOffset() != end {
			t.Error("an idle cluster uses up the reserve")
		}
		time.Sleep(cfg.Settings.SessionTimeout)
		if b, _ := c.Image().Broker(101); !b.Fenced {
			t.Error("a dead broker is not fenced")
		}
		remove := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}
		if resp := handle[*kmsg.DeleteTopicsResponse](t, c, remove); c.Image().NumTopics() != 0 {
			t.Errorf("a topic cannot be deleted: %+v", resp)
		}
	})
}
