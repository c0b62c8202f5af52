package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/wire/internal/frame"
)

// FuzzRequest decodes arbitrary frames. If a frame contains a request, then encoding, decoding and
// encoding it again must lead to the same bytes.
func FuzzRequest(f *testing.F) {
	for _, e := range exchanges(f) {
		f.Add(unhex(f, e.Request)[4:])
	}
	for key := range int16(kmsg.MaxKey + 1) {
		if req := kmsg.RequestForKey(key); req != nil {
			for version := range req.MaxVersion() + 1 {
				f.Add(request(req, version, 1)[4:])
			}
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) < frame.MinRequestSize {
			return
		}
		h, rest := frame.ParseHeader(b)
		if known := kmsg.RequestForKey(h.Key); known == nil || h.Version < 0 || h.Version > known.MaxVersion() {
			return
		}
		decoded, body, err := h.NewRequest(rest)
		if err != nil || frame.DecodeRequest(decoded, body) != nil {
			return
		}
		encoded := decoded.AppendTo([]byte{})
		if encoded == nil { // a string has more than 32,767 bytes
			return
		}
		again := kmsg.RequestForKey(h.Key)
		again.SetVersion(h.Version)
		if err := frame.DecodeRequest(again, encoded); err != nil {
			t.Fatal(err)
		}
		if third := again.AppendTo([]byte{}); !bytes.Equal(encoded, third) {
			t.Fatalf("%x became %x", encoded, third)
		}
	})
}

// FuzzMux sends arbitrary first bytes in two pieces. The listener must return all of them.
func FuzzMux(f *testing.F) {
	for _, s := range []string{"\x00\x00\x00\x10", "YAKtraft", "YAKtrafo", "GET / HTTP/1.1", "\x16\x03\x01", "", "Y"} {
		for cut := range len(s) + 1 {
			f.Add([]byte(s), cut)
		}
	}
	f.Fuzz(func(t *testing.T, first []byte, cut int) {
		cut = min(max(cut, 0), len(first))
		l := harness.NewPipeListener()
		m := NewMux(l, MuxConfig{Deadline: time.Minute})
		type accepted struct {
			from string
			nc   net.Conn
		}
		got := make(chan accepted, 1)
		for name, sub := range map[string]net.Listener{"kafka": m.Kafka(), "raft": m.Raft(), "http": m.HTTP()} {
			go func() {
				if nc, err := sub.Accept(); err == nil {
					got <- accepted{name, nc}
				}
			}()
		}
		nc := l.Dial()
		written := make(chan error, 1)
		go func() {
			_, err := nc.Write(first[:cut])
			if err == nil {
				_, err = nc.Write(first[cut:])
			}
			nc.Close()
			written <- err
		}()
		want := ""
		switch {
		case bytes.HasPrefix(first, []byte{0}):
			want = "kafka"
		case bytes.HasPrefix(first, []byte(raftMagic)):
			want = "raft"
		case len(first) > 0 && first[0] != 'Y' && first[0] >= 'A' && first[0] <= 'Z':
			want = "http"
		}
		if want != "" {
			a := <-got
			b, err := io.ReadAll(a.nc)
			a.nc.Close()
			if a.from != want || !bytes.Equal(b, first) || err != nil {
				t.Errorf("%q went to %s as %q, %v", first, a.from, b, err)
			}
			if err := <-written; err != nil {
				t.Error(err)
			}
		} else if err := <-written; err != nil && !errors.Is(err, io.ErrClosedPipe) {
			t.Error(err)
		}
		m.Close()
		select {
		case a := <-got:
			t.Errorf("%q went to %s", first, a.from)
		default:
		}
	})
}

// FuzzConnection sends arbitrary bytes to a Server. It must answer or close the connection, and
// then serve the next one.
func FuzzConnection(f *testing.F) {
	for _, e := range exchanges(f) {
		f.Add(unhex(f, e.Request))
	}
	f.Add(binary.BigEndian.AppendUint32(nil, math.MaxUint32))
	s := NewServer(Config{Handler: emptyResponses(), FrameTimeout: time.Minute})
	f.Fuzz(func(t *testing.T, sent []byte) {
		nc, server := net.Pipe()
		s.start(server)
		go func() {
			nc.Write(sent)
			nc.Write(make([]byte, 4)) // an invalid length, or the next part of a frame
			nc.Close()
		}()
		if _, err := io.Copy(io.Discard, nc); err != nil && !errors.Is(err, io.ErrClosedPipe) {
			t.Error(err)
		}
	})
}
