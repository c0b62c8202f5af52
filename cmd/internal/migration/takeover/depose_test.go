package takeover

import (
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
)

func TestWinnerDeposesApachesControllersEvenIfTheyHaveNotAnsweredYet(t *testing.T) {
	for name, test := range map[string]struct {
		known   peer
		offered kmsg.Key
		deposed bool
	}{
		"known as Apache's":             {peer{status: Status{Role: Apache}}, kmsg.Vote, true},
		"no answer yet":                 {peer{}, kmsg.Vote, true},
		"the last question has failed":  {peer{failure: "i/o timeout"}, kmsg.Vote, true},
		"a node that waits":             {peer{status: Status{Role: Waiting}}, kmsg.Vote, false},
		"no answer yet, and is another": {peer{}, kmsg.Metadata, false},
	} {
		secure, err := security.Load(config.Default())
		if err != nil {
			t.Fatal(err)
		}
		winner := New(config.Default(), secure, slog.New(slog.DiscardHandler))
		addr, votes := countVotes(t, test.offered)
		winner.facts.peers[addr] = test.known

		winner.depose(t.Context())
		winner.Wait()
		if deposed := votes.Load() > 0; deposed != test.deposed {
			t.Errorf("%s: %d Vote requests have arrived", name, votes.Load())
		}
	}
}

// countVotes starts a server that offers one API. It answers only ApiVersions, and closes the connection after any other request.
func countVotes(t *testing.T, offered kmsg.Key) (addr string, votes *atomic.Int32) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	votes = new(atomic.Int32)
	serve := func(conn net.Conn) {
		defer conn.Close()
		for {
			var header struct {
				Size          int32
				Key           kmsg.Key
				Version       int16
				CorrelationID uint32
			}
			if binary.Read(conn, binary.BigEndian, &header) != nil {
				return
			}
			if header.Key == kmsg.Vote {
				votes.Add(1)
			}
			if header.Key != kmsg.ApiVersions {
				return
			}

			const countedInSize = 8 // of the header
			io.CopyN(io.Discard, conn, int64(header.Size-countedInSize))
			resp := kmsg.ApiVersionsResponse{Version: header.Version, ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: offered.Int16()}}}
			body := resp.AppendTo(binary.BigEndian.AppendUint32(nil, header.CorrelationID))
			conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
		}
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(conn)
		}
	}()
	return listener.Addr().String(), votes
}
