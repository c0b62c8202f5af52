package link

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Progress is how far a follower is, by its responses to the leader of the current term.
type Progress struct {
	Match    uint64    // the index of the last entry that it is known to have; 0: unknown
	Answered time.Time // the last response
	CaughtUp time.Time // the last request whose response showed that it had the whole log
	Followed time.Time // the last request whose response showed that it followed the leader
}

// progressTracker keeps the Progress of each follower.
type progressTracker struct {
	lastIndex func() uint64
	mu        sync.Mutex
	term      uint64 // of the responses
	known     map[raft.ServerID]Progress
}

func (p *progressTracker) noteResponse(id raft.ServerID, asked time.Time, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if req.Term < p.term {
		return
	}
	p.enterTerm(req.Term)
	k := p.known[id]
	k.Answered = now
	if resp.Term == req.Term && asked.After(k.Followed) {
		k.Followed = asked
	}
	match := req.PrevLogEntry + uint64(len(req.Entries)) // a heartbeat names no entry
	if resp.Success && match > 0 {
		k.Match = max(k.Match, match)
		if k.Match >= p.lastIndex() {
			k.CaughtUp = asked
		}
	}
	p.known[id] = k
}

// enterTerm forgets the responses to earlier terms. Entries that matched then may have been replaced
// since.
func (p *progressTracker) enterTerm(term uint64) {
	if term > p.term {
		p.term = term
		clear(p.known)
	}
}

// Progress returns how far a follower is. ok is false if it has not answered in this term.
func (t *Transport) Progress(id raft.ServerID) (p Progress, ok bool) {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	p, ok = t.progress.known[id]
	return p, ok
}

// EnterTerm forgets the progress of followers in earlier terms.
func (t *Transport) EnterTerm(term uint64) {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	t.progress.enterTerm(term)
}

// Confirmed returns the latest time at which a majority followed this node. Their responses belong
// to requests that it sent at that time or later.
func (t *Transport) Confirmed() time.Time {
	var followed []time.Time
	for _, s := range t.node.Servers() {
		if s.Suffrage == raft.Voter {
			p, _ := t.Progress(s.ID) // without a response, and for this node, the time is zero
			followed = append(followed, p.Followed)
		}
	}
	others := len(followed) / 2 // that make a majority together with this node
	if others == 0 {
		return time.Now()
	}
	slices.SortFunc(followed, func(a, b time.Time) int { return b.Compare(a) })
	return followed[others-1]
}

// pipeline reads the responses of raft's own pipeline on their way to raft.
type pipeline struct {
	raft.AppendPipeline
	maySend func(term uint64) error
	answers chan raft.AppendFuture
	done    chan struct{}
	stopped sync.WaitGroup
	once    sync.Once
}

func (p *pipeline) relay(id raft.ServerID, progress *progressTracker, traffic *traffic) {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			if f.Error() == nil {
				progress.noteResponse(id, f.Start(), f.Request(), f.Response())
				traffic.responses.Add(1)
			}
			select {
			case p.answers <- f:
			case <-p.done:
				return
			}
		case <-p.done:
			return
		}
	}
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.maySend(req.Term); err != nil {
		return nil, err
	}
	return p.AppendPipeline.AppendEntries(req, resp)
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	err := p.AppendPipeline.Close()
	p.once.Do(func() { close(p.done) })
	p.stopped.Wait()
	return err
}
