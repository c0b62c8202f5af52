package observers

// This file tells a broker that has followed a restored log from its own metadata log, from one that has discarded that. Only
// the former shows that it knew none of the lost records.

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records/collections"
)

// ownLogs says for each registered broker whether all its Fetches from before the restore came from its own metadata log.
type ownLogs struct {
	mu   sync.Mutex
	kept map[int32]bool
	// restarted has the registered brokers that have fetched from the start of the log.
	restarted map[int32]bool
}

// recordOwnLog takes the position of any Fetch. A broker that replays the log from its start passes through the same positions
// as one that has kept its log, so a verdict against a broker is final.
func (s *Server) recordOwnLog(replica int32, from access.Caller, asked *kmsg.FetchRequestTopicPartition) {
	img := s.node.Image()
	startsAfresh := asked.FetchOffset == 0
	state := s.lossStateOf(img)
	isFromBeforeLoss := state.continuationAfter(asked.LastFetchedEpoch) != nil || state.loss.Lists(replica)
	if !startsAfresh && !isFromBeforeLoss {
		return
	}
	if _, registered := img.Broker(replica); !registered || !IsKafkaNode(from) {
		return
	}
	isOwn := !startsAfresh && s.treatmentOf(replica, from, asked) == serveNormally

	s.ownLogs.mu.Lock()
	defer s.ownLogs.mu.Unlock()
	if kept, seen := s.ownLogs.kept[replica]; kept || !seen {
		s.ownLogs.kept[replica] = isOwn
	}
	if startsAfresh {
		collections.Put(&s.ownLogs.restarted, replica, true)
	}
}

// HasStartedAfresh reports whether this process has seen a registered broker fetch with an empty metadata log.
func (s *Server) HasStartedAfresh(id int32) bool {
	s.ownLogs.mu.Lock()
	defer s.ownLogs.mu.Unlock()
	return s.ownLogs.restarted[id]
}

// HasKeptOwnLog reports whether this process has seen a broker continue from its own metadata log, which had no lost record.
func (s *Server) HasKeptOwnLog(id int32) bool {
	s.ownLogs.mu.Lock()
	defer s.ownLogs.mu.Unlock()
	return s.ownLogs.kept[id]
}
