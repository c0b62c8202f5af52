package harness

// These tests assert only lower bounds on durations, which a stall of the machine cannot break.

import (
	"io"
	"net"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

// echo connects two sites. The far end sends back what it receives.
func echo(t *testing.T, s *Sites, from, to int) net.Conn {
	t.Helper()
	listener, err := s.Listen(to, 5010)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	near, err := s.Dial(from, s.Addr(to), startTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	far, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	go io.Copy(far, far)
	return near
}

// roundTrip returns how long some bytes take to come back from an echo.
func roundTrip(t *testing.T, conn net.Conn, size int) time.Duration {
	t.Helper()
	began := time.Now()
	conn.SetDeadline(began.Add(startTimeout))
	go conn.Write(make([]byte, size))
	if _, err := io.CopyN(io.Discard, conn, int64(size)); err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

func setLink(t *testing.T, s *Sites, a, b int, l Link) {
	t.Helper()
	if err := s.SetLink(a, b, l); err != nil {
		t.Fatal(err)
	}
}

func TestConditionsTakeEffect(t *testing.T) {
	tier.Soak(t, "quorum")
	c := Conditions{Link: Link{RoundTrip: 50 * time.Millisecond}, Fsync: 200 * time.Millisecond}
	s := c.Start(t, 3)

	t.Run("round trips", func(t *testing.T) {
		far := Link{RoundTrip: 150 * time.Millisecond}
		setLink(t, s, 0, 2, far)
		for to, link := range map[int]Link{1: c.Link, 2: far} {
			if took := roundTrip(t, echo(t, s, 0, to), 1); took < link.RoundTrip {
				t.Errorf("a round trip to site %d takes %v, want at least %v", to, took, link.RoundTrip)
			}
		}
	})

	t.Run("bandwidth", func(t *testing.T) {
		const size = 500_000
		setLink(t, s, 1, 2, Link{BitsPerSecond: 8 * size / 0.4})
		if took := roundTrip(t, echo(t, s, 1, 2), size); took < 400*time.Millisecond {
			t.Errorf("the bytes take %v, want at least 400ms", took)
		}
		if got := s.Delivered(1, 2); got < size {
			t.Errorf("the link has delivered %d bytes, want at least %d", got, size)
		}
	})

	t.Run("loss", func(t *testing.T) {
		listener, err := s.Listen(0, 5010)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		setLink(t, s, 0, 1, Link{Loss: 1})
		if conn, err := s.Dial(1, s.Addr(0), 200*time.Millisecond); err == nil {
			conn.Close()
			t.Error("a site connects although its link loses all packets")
		}
		conn, err := net.DialTimeout("tcp", s.Addr(0), startTimeout)
		if err != nil {
			t.Fatalf("the loss affects the test process: %v", err)
		}
		conn.Close()
	})

	t.Run("fsync", func(t *testing.T) {
		began := time.Now()
		if err := s.StartProcess(t, "sync", s.Command(0, "sync", t.TempDir())).Wait(startTimeout); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < c.Fsync {
			t.Errorf("a sync takes %v, want at least %v", took, c.Fsync)
		}
	})
}

func TestFullBufferLosesFrames(t *testing.T) {
	for bitsPerSecond, want := range map[int64]int{
		8e3: 66,  // those that find at most 64 KiB before them
		8e7: 501, // those that wait at most 50 ms
	} {
		line := &delayLine{inFlight: make(chan delayedFrame, maxFramesInFlight)}
		line.link.Store(&Link{BitsPerSecond: bitsPerSecond})
		now := time.Now()
		for range 1000 {
			line.send(make([]byte, 1000), now)
		}
		if got := len(line.inFlight); got != want {
			t.Errorf("at %d bit/s the line accepts %d frames of 1,000 bytes, want %d", bitsPerSecond, got, want)
		}
	}
}
