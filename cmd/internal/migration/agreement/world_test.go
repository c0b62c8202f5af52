package agreement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"yakt/records"
)

// These files are a model of the whole migration. It has the effects, and takes each decision from the
// code that a node and `yakt migrate status` run (docs/design/migration.md#the-model-of-the-migration). It has three or five
// hosts with static or dynamic voters, both quorums, and a broker.
//
// At first an operator does anything, in any order: kills, partitions, take-overs, `seal --undo`, rollbacks and changes of the
// voters. Up to two volumes are wiped, formatted with --standalone, restored from a snapshot, not mounted, or lost with their
// host. Then the faults end, and the operator only does what the status says. The model checks that:
//
//   - each leader and each commit continue all that was committed before, on either side, and no broker has to truncate below
//     its high watermark;
//   - Apache could never elect a log that lacks a committed record, even if every directory that allows it were unsealed;
//   - no node chooses or joins a log that lacks a record which it was shown, and different logs never mix;
//   - the status leads to a working quorum in which every host votes. It may end in --accept-loss or a rescue by hand only if
//     a volume was harmed, and too few directories are left for an election.
//
// It allows a rescue in two more cases. One is a node that cannot learn of a rollback, after a harmed volume or a missed
// promotion. In the other, after a harmed volume, a winner waits for a node whose folder yakt is from an earlier migration. The
// status then advises a restore, although it would be enough to delete that folder.
//
// Raft itself can lose committed records in two cases, in which the model only requires that no shown high watermark is ignored:
//
//   - A volume is restored from a snapshot. Together with voters that lag, it is a majority without the latest records.
//   - Apache's controller starts on an empty, formatted volume in a quorum that is or was static. Static voters have no
//     directory id, so it counts as the old voter, and votes for any log.
//
// The model assumes that:
//
//   - both quorums are a correct Raft, a write is on disk or has not happened, and all nodes run this release;
//   - a host keeps its node id and address, and the operator gives the status all addresses;
//   - the operator knows which volume was formatted again, and which quorum is the real one;
//   - a controller that was formatted with --standalone exchanges no records with the others or with brokers.
//
// It leaves out snapshots, the contents of records, and the commands for stopped controllers (`migrate in`, `restore`,
// `quorum recover`). A run ends when the status names one of them.
//
//	go test ./cmd/internal/migration/agreement -run NoMigration -v -seeds 50000        # the default is 2,000
//	go test ./cmd/internal/migration/agreement -run NoMigration -v -seeds 1 -from 42   # prints each step
//	YAKT_TIER=soak go test ./cmd/internal/migration/agreement -run EachDefect -v       # deliberate defects
//
// The files are:
//
//	world_test.go     logs, volumes and hosts, and the properties
//	quorums_test.go   Apache's quorum, YAKt's, and a broker
//	nodes_test.go     what a node of YAKt does in a take-over and a rollback
//	operator_test.go  an operator who first does anything, and then what the status says

// A record never changes, and stands for the log that ends with it. So equal pointers are equal logs,
// whatever their epochs and offsets suggest.
type record struct {
	prev    *record
	end     int64
	epoch   int32
	voters  []Voter // of the latest KRaftVoters record; without directories in a static quorum
	places  []Place
	foreign bool // the log began with a new format with --standalone

	// Only in YAKt's log.
	members, learners []Voter
	origin            *record // the continuation with which this raft log was built
	last              *record // the last entry, if the log has one
	rollback          *records.Rollback
}

func (r *record) next(epoch int32) *record {
	n := *r
	n.prev, n.end, n.epoch = r, r.end+1, epoch
	return &n
}

// has reports whether a log contains another. nil is the empty log.
func (r *record) has(other *record) bool {
	for r != nil && other != nil && r.end > other.end {
		r = r.prev
	}
	return r == other || other == nil
}

// newerThan is the comparison of Raft's elections.
func (r *record) newerThan(other *record) bool {
	return r != nil && (other == nil || r.epoch > other.epoch || r.epoch == other.epoch && r.end > other.end)
}

func (r *record) isForeign() bool { return r != nil && r.foreign }

// replica is a directory of either program. It does not exist without an id.
type replica struct {
	dir   string
	log   *record
	epoch int32
}

// A volume has Apache's directory, and YAKt's data directory in it.
type volume struct {
	apache replica
	sealed bool
	note   takeOverNote // counts only while sealed

	data        replica
	listed      []Voter           // the winner serves once most of them have joined
	entry       *records.Rollback // the rollback has begun
	entryVoters []Voter
	handedBack  bool
	apacheRan   bool // since then
}

type takeOverNote struct {
	Promise
	evidence
	candidate string // the directory that Vote is for
	voters    []Voter
	place     Place
}

// evidence is what a node knows to be committed, beside the truth, which no decision reads.
type evidence struct {
	committed Evidence
	shown     *record
}

// process is what a kill ends.
type process struct {
	runs   Role // Apache, Waiting, RoleYAKt or Silent
	leads  bool
	commit *record // as the leader

	evidence
	seen                                 []peerStatus
	acceptLoss, unfit, rehearsed, replay bool
	hadLeft                              bool // before this start
	noRehearsal                          Reason
	joinsThrough                         []*host
}

type host struct {
	id int32
	volume
	process
	copy           volume
	unmounted      *volume
	gone           bool // until the operator provides another machine
	cutOff         bool // it reaches nobody, although the others reach it
	showedRollback bool // the operator has tried that
	alone          bool // its settings name no other controller
}

type world struct {
	*rand.Rand
	hosts    []*host
	static   bool
	preVotes bool // as since Kafka 4.0
	fragile  bool // a node may be cut off just after its vote
	now      time.Time
	dirs     int
	news     int // counts what a quiet cluster does not do
	trace    func(format string, args ...any)

	committed *record // all that a client was promised
	broker    struct{ log, committed *record }

	mishaps  []mishap // those that may still happen
	harmed   bool     // one has happened
	amnesia  bool     // a voter has forgotten records or votes, under its old identity
	accepted bool     // the operator has accepted a loss
	rounds   int      // take-overs that have served
}

func newWorld(seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), now: time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)}
	w.static, w.preVotes, w.trace = w.IntN(2) == 0, w.IntN(3) > 0, func(string, ...any) {}
	w.committed, w.fragile = &record{end: 1}, w.IntN(3) == 0
	for id := range int32(3 + 2*w.IntN(2)) {
		h := &host{id: id, process: process{runs: Apache}}
		h.apache = replica{dir: w.newDir(), log: w.committed}
		h.copy = h.volume
		voter := Voter{ID: id}
		if !w.static {
			voter.Directory = h.apache.dir
		}
		w.hosts, w.committed.voters = append(w.hosts, h), append(w.committed.voters, voter)
	}
	for range w.IntN(3) {
		w.mishaps = append(w.mishaps, mishap(w.IntN(int(kindsOfMishaps))))
	}
	return w
}

func (w *world) newDir() string {
	w.dirs++
	return "d" + strconv.Itoa(w.dirs)
}

// handedBackDir is the id of Apache's directory that follows from that of a data directory.
func handedBackDir(data string) string { return data + "'" }

func (w *world) anyHost() *host { return w.hosts[w.IntN(len(w.hosts))] }

// most reports whether more than half of the voters have a host that agrees.
func (w *world) most(voters []Voter, agrees func(Voter, *host) bool) bool {
	n := 0
	for _, v := range voters {
		if agrees(v, w.hosts[v.ID]) {
			n++
		}
	}
	return 2*n > len(voters)
}

func without(voters []Voter, id int32) []Voter {
	return slices.DeleteFunc(slices.Clone(voters), func(v Voter) bool { return v.ID == id })
}

// The properties.
const (
	nothingIsLost     = "nothing-is-lost"
	oneSideCommits    = "one-side-commits"
	brokersKeepAll    = "brokers-never-truncate-committed-records"
	noOldMajority     = "no-majority-without-the-whole-log"
	evidenceHolds     = "evidence-holds"
	logsNeverMix      = "logs-never-mix"
	statusLeadsOn     = "the-status-leads-to-a-quorum"
	quorumIsWhole     = "a-finished-quorum-is-whole"
	lossIsLastResort  = "loss-is-the-last-resort"
	endsWorking       = "a whole quorum works"
	endsAfterLoss     = "a whole quorum works after --accept-loss"
	endsByHand        = "the status names a rescue by hand"
	endsBeyondPromise = "a voter's amnesia has lost records"
)

// An ending is raised as a panic. It is a property that is broken, or another end of a run.
type ending struct{ name, details string }

func end(name, format string, args ...any) { panic(ending{name, fmt.Sprintf(format, args...)}) }

// require ends the run unless a log that serves has a committed record. Raft itself does not survive
// amnesia, so then only evidenceHolds is required.
func (w *world) require(property string, h *host, log, committed *record) {
	switch {
	case log.has(committed):
	case w.accepted:
		w.committed, w.broker.log, w.broker.committed = nil, nil, nil // the broker gets an empty copy
	case w.amnesia:
		end(endsBeyondPromise, "")
	default:
		end(property, "node %d runs %s with a log that ends at %d of epoch %d, and lacks offset %d of epoch %d",
			h.id, h.runs, log.end, log.epoch, committed.end, committed.epoch)
	}
}

// requireEvidence checks the log that a node continues or joins.
func (w *world) requireEvidence(h *host, log *record) {
	if !h.acceptLoss && !h.hadLeft && !log.foreign && !log.has(h.shown) {
		end(evidenceHolds, "node %d was shown offset %d, and continues a log without it", h.id, h.shown.end)
	}
}

// requireNoOldMajority checks that Apache could elect no log that lacks a committed record, even if
// the operator mounted each volume and unsealed each directory that allows it.
func (w *world) requireNoOldMajority() {
	open := func(h *host) (all []*replica) {
		for _, v := range []*volume{&h.volume, h.unmounted} {
			if v != nil && v.apache.dir != "" && !v.apache.log.isForeign() && (!v.sealed || v.note.KeepsSeal(h.id) == "") {
				all = append(all, &v.apache)
			}
		}
		return all
	}
	for _, c := range w.hosts {
		for _, own := range open(c) {
			if w.amnesia || own.log == nil || own.log.has(w.committed) ||
				!slices.ContainsFunc(own.log.voters, func(v Voter) bool { return v.names(c, own) }) {
				continue
			}
			if w.most(own.log.voters, func(v Voter, h *host) bool {
				return slices.ContainsFunc(open(h), func(r *replica) bool { return v.names(h, r) && !r.log.newerThan(own.log) })
			}) {
				end(noOldMajority, "Apache could elect node %d, whose log lacks offset %d", c.id, w.committed.end)
			}
		}
	}
}

// couldElect reports whether Raft's arithmetic still allows a leader with all committed records: most
// voters of such a log have their directories. A vote for a winner, or for a directory that is lost,
// is lost too. A node that has missed the rollback counts only if it knows both as voters.
func (w *world) couldElect() bool {
	free := func(h *host) bool {
		candidate := w.hosts[h.note.Vote.Node]
		return !h.sealed || h.note.Phase == Sealed && (h.note.Vote == Vote{} ||
			candidate.apache.dir == h.note.candidate && candidate.runs == Waiting && candidate.note.Phase != Done)
	}
	awaitsStaleNodes := func(winner *host) bool { // or for nodes that try to join through those
		return winner.listed != nil && !w.most(winner.listed, func(_ Voter, h *host) bool {
			return h.data.log == nil && h.runs != RoleYAKt || h.data.log != nil && h.data.log.origin == winner.data.log.origin
		})
	}
	return slices.ContainsFunc(w.hosts, func(c *host) bool {
		if log := c.data.log; log != nil && c.entry == nil {
			stands := c.replica() != nil && c.among(log.members) && !slices.ContainsFunc(w.hosts, awaitsStaleNodes)
			return stands && log.has(w.committed) && w.most(log.members, func(v Voter, h *host) bool {
				return v.names(h, &h.data) && h.entry == nil && !h.data.log.newerThan(log)
			})
		}
		log, self := c.apache.log, Voter{ID: c.id, Directory: c.apache.dir}
		return log != nil && log.has(w.committed) && free(c) && w.most(log.voters, func(v Voter, h *host) bool {
			knows := func(v Voter) bool { return h.data.log != nil && slices.Contains(handedBack(h.data.log.members), v) }
			return v.Directory == handedBackDir(h.data.dir) && knows(v) && knows(self) ||
				v.names(h, &h.apache) && free(h) && h.apache.log != nil && !h.apache.log.foreign && !h.apache.log.newerThan(log)
		})
	})
}

// fingerprint tells states apart by what each host runs and has, but not by offsets, epochs or ids of
// directories.
func (w *world) fingerprint() (sum uint64) {
	for _, h := range w.hosts {
		for _, fact := range []bool{
			w.static, h.runs == Apache, h.runs == Waiting, h.runs == RoleYAKt, h.leads, h.gone, h.sealed, h.rehearsed,
			h.note.Phase == Done, h.note.Vote != Vote{}, h.apache.log == nil, h.apache.log.has(w.committed),
			h.apache.log.isForeign(), h.data.log == nil, h.data.log.has(w.committed), h.entry != nil, h.handedBack,
		} {
			if sum *= 1099511628211; fact {
				sum++
			}
		}
	}
	return sum
}
