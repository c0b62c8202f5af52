package raftlog_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"yakt/raftlog"
	"yakt/records"
)

// printer is a state machine that prints the committed topics. A real one also needs checkpoints, or its log grows for ever.
type printer struct{}

func (printer) Apply(batches []records.Batch) {
	for _, batch := range batches {
		if batch.Control() {
			continue
		}
		decoded, err := batch.Decode()
		if err != nil {
			log.Fatal(err)
		}
		for _, record := range decoded {
			if topic, ok := record.(*records.Topic); ok {
				fmt.Println("applied the topic", topic.Name, "at offset", batch.BaseOffset())
			}
		}
	}
}

func (printer) Checkpoint() (records.SnapshotID, func(io.Writer, func()) error, error) {
	return records.SnapshotID{}, nil, errors.ErrUnsupported
}

func (printer) Restore(records.SnapshotID, io.Reader) error { return errors.ErrUnsupported }

// This example starts a quorum of one node in an empty directory, and commits a record.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := raftlog.Open(raftlog.Config{NodeID: 1, Dir: dir, Advertise: "controller.example:9093", Machine: printer{}})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()

	// Only the leader can append.
	changed := make(chan struct{}, 1)
	l.Notify(func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	})
	epoch, leads := l.Leading()
	for ; !leads; epoch, leads = l.Leading() {
		<-changed
	}

	// A batch has its final offset and epoch before it is appended, and each epoch begins with a LeaderChange.
	commit := func(builder *records.BatchBuilder, err error) {
		if err != nil {
			log.Fatal(err)
		}
		done := make(chan error, 1)
		l.Append(builder.Batch(), nil, func(err error) { done <- err })
		if err := <-done; err != nil {
			log.Fatal(err)
		}
	}
	const timestampMs = 1_700_000_000_000
	first := records.NewBatchBuilder(l.EndOffset(), epoch, timestampMs)
	commit(first, first.AddControl(&records.LeaderChange{LeaderID: 1}))
	second := records.NewBatchBuilder(l.EndOffset(), epoch, timestampMs)
	commit(second, second.Add(&records.Topic{Name: "orders", TopicID: records.UUID{1}}, 0))

	fmt.Println("the high watermark is", l.EndOffset())
	// Output:
	// applied the topic orders at offset 1
	// the high watermark is 2
}
