package rescue

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"

	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
)

// metadataAt returns the metadata of a log with that many batches of one epoch.
func metadataAt(t *testing.T, cluster string, end int64, epoch int32) Metadata {
	edit := new(image.Image).Edit()
	for offset := range end {
		builder := records.NewBatchBuilder(offset, epoch, 1)
		if err := builder.AddControl(&records.LeaderChange{LeaderID: 1}); err != nil {
			t.Fatal(err)
		}
		edit.ReplayBatch(builder.Batch())
	}
	return Metadata{Cluster: cluster, Image: edit.Image()}
}

// responseOf returns what a node with some metadata sends to a caller that has none.
func responseOf(t *testing.T, own Metadata, from raftlog.Sender) []byte {
	caller, node := net.Pipe()
	go func() {
		defer node.Close()
		Answerer(func() (Metadata, error) { return own, nil })(t.Context(), node, from)
	}()

	writeErr := binary.Write(caller, binary.BigEndian, records.SnapshotID{})
	response, readErr := io.ReadAll(caller)
	if err := errors.Join(writeErr, readErr); err != nil {
		t.Fatal(err)
	}
	return response
}

func TestOnlyANewerWholeCopyOfTheClusterIsTaken(t *testing.T) {
	trusted := raftlog.Sender{Trusted: true}
	longer := responseOf(t, metadataAt(t, "a", 6, 2), trusted)
	for name, test := range map[string]struct {
		response []byte
		end      int64
		fails    bool
	}{
		"longer":          {longer, 6, false},
		"a later epoch":   {responseOf(t, metadataAt(t, "a", 3, 3), trusted), 3, false},
		"an older epoch":  {responseOf(t, metadataAt(t, "a", 9, 1), trusted), 5, false},
		"cut short":       {longer[:len(longer)-1], 5, true},
		"another cluster": {responseOf(t, metadataAt(t, "b", 6, 2), trusted), 5, true},
	} {
		best := metadataAt(t, "a", 5, 2)
		err := best.readIfNewer(bufio.NewReader(bytes.NewReader(test.response)))
		if best.Image.EndOffset() != test.end || (err != nil) != test.fails {
			t.Errorf("%s: the copy ends at %d, expected %d: %v", name, best.Image.EndOffset(), test.end, err)
		}
	}
}

func TestAnACLIsNotEnough(t *testing.T) {
	response := responseOf(t, metadataAt(t, "a", 5, 2), raftlog.Sender{Operator: true})
	line, rest, _ := bytes.Cut(response, []byte("\n"))
	if !bytes.Contains(line, []byte("super user")) || len(rest) > 0 {
		t.Errorf("the response is %q", response)
	}
}
