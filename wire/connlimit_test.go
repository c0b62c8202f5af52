package wire

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

func TestIdleConnectionsLeaveRoomForOthers(t *testing.T) {
	var log logBuffer
	s, addr := start(t, Config{Handler: emptyResponses(), MaxConnections: 2, Logger: log.logger()})
	silent, talker := dial(t, addr), dial(t, addr)
	ask := func(nc net.Conn) {
		t.Helper()
		send(t, nc, request(kmsg.NewPtrApiVersionsRequest(), 0, 1))
		receive(t, nc)
	}
	ask(talker)
	send(t, silent, []byte{0, 0}) // a part of a request is no use
	ask(dial(t, addr))
	expectClosed(t, silent)
	ask(talker)
	if m := s.Metrics(); m.Refused != 1 || !strings.Contains(log.String(), "too many") {
		t.Errorf("%+v, logged %q", m, log.String())
	}
}

// A connection is in use from the arrival of a request on, not only from the response on.
func TestRequestInProgressKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proceed := make(chan struct{})
		s := NewServer(Config{MaxConnections: 2, Handler: handles(func(context.Context, string) error {
			<-proceed
			return nil
		})})
		busy := connect(t, s)
		time.Sleep(time.Second)
		idle := connect(t, s)
		time.Sleep(time.Second)
		send(t, busy, request(metadata("slow"), 9, 1))
		synctest.Wait()
		connect(t, s)
		expectClosed(t, idle)
		close(proceed)
		receive(t, busy)
		shutdown(t, s)
	})
}

func TestLimitedListenerClosesTheLongestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := harness.NewPipeListener()
		l := LimitConnections(pipes, "test", 2, slog.New(slog.DiscardHandler))
		accept := func() (client, server net.Conn) {
			time.Sleep(time.Second)
			go func() { client = pipes.Dial() }()
			server, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			return client, server
		}
		first, firstServer := accept()
		second, _ := accept()
		time.Sleep(time.Second)
		go first.Write([]byte("x"))
		firstServer.Read(make([]byte, 1))
		third, thirdServer := accept()
		expectClosed(t, second)
		thirdServer.Close() // makes room
		expectClosed(t, third)
		_, fourthServer := accept()
		go firstServer.Write([]byte("y"))
		if _, err := io.ReadFull(first, make([]byte, 1)); err != nil {
			t.Error(err)
		}
		firstServer.Close()
		fourthServer.Close()
	})
}
