// Package groups has `yakt groups`. No controller sees groups, so these commands ask the brokers.
//
//	groups.go    a group, its lag, and what is unknown about it
//	find.go      finds groups, and what the caller cannot see
//	members.go   reads the members of each type of group
//	offsets.go   reads the groups' offsets, and where the logs start and end
//	file.go      the file with saved offsets
//	list.go, describe.go, watch.go, reset.go, delete.go   the commands; target.go has the destinations of a reset
//
// Kafka leaves out of its responses what is unavailable or forbidden, and so does kadm.Lag. Here each failure stays with its
// group or partition, so that a partial answer never looks whole.
package groups

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/records/text/printed"
)

// Commands has the subcommands of `yakt groups`.
type Commands struct {
	List     List     `cmd:"" default:"withargs" help:"List the groups, with the largest lag first. This is the default."`
	Describe Describe `cmd:"" help:"Show the member and the lag of each partition of a group, or watch its lag."`
	Reset    Reset    `cmd:"" help:"Move the offsets of a group that has no members."`
	Delete   Delete   `cmd:"" help:"Delete groups that have no members, with their offsets."`
}

// exitIncomplete is the exit code of a command whose answer is partial.
const exitIncomplete = 3

// These are the types of groups, as Kafka names them.
const (
	classicType  = "classic"
	consumerType = "consumer"
	shareType    = "share"
	streamsType  = "streams"
)

// emptyState is the state of a group without members.
const emptyState = "Empty"

// group is what the brokers have said about a group.
type group struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// Protocol is what the members of a classic group speak, such as consumer or connect. It is empty if none has ever joined.
	Protocol    string `json:"protocol,omitempty"`
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`

	// Lag is nil if a part of it is unknown, or if the group has no offsets. KnownLag is the sum of the known parts.
	Lag      *int64 `json:"lag"`
	KnownLag int64  `json:"knownLag"`
	Expired  int64  `json:"expired"`
	// WithoutOffset counts the assigned partitions that have messages, but no committed offset.
	WithoutOffset int `json:"partitionsWithoutOffset"`
	// Error says why the members or the offsets are unknown.
	Error string `json:"error,omitempty"`

	Members []member `json:"members"`
	// Partitions has those with an offset or a member. Only readOffsets sorts them.
	Partitions []*partition `json:"partitions"`
	byID       map[partitionID]*partition
}

type member struct {
	ID         string  `json:"memberId"`
	InstanceID *string `json:"instanceId,omitempty"`
	ClientID   string  `json:"clientId"`
	Host       string  `json:"host"`
	Partitions int     `json:"numPartitions"`
}

type partitionID struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (id partitionID) String() string { return fmt.Sprintf("%s-%d", id.Topic, id.Partition) }

func (id partitionID) compare(other partitionID) int {
	return cmp.Or(strings.Compare(id.Topic, other.Topic), cmp.Compare(id.Partition, other.Partition))
}

// partition is a group's progress in one partition. A nil number is unknown.
type partition struct {
	partitionID
	// Offset is the next one that the group reads.
	Offset *int64 `json:"offset"`
	Start  *int64 `json:"start"`
	End    *int64 `json:"end"`
	// Lag counts the offsets that the group can still read, and Expired those that were deleted before it has read them.
	Lag     *int64 `json:"lag"`
	Expired int64  `json:"expired"`
	// Members has the ids of those that read it. Only a share group can have several.
	Members []string `json:"members"`
	// Error says why Start and End are unknown.
	Error string `json:"error,omitempty"`

	// unacknowledged is a broker's count for a share group, whose members acknowledge messages beyond Offset too.
	unacknowledged *int64
}

// partition returns a partition of the group, and adds it if necessary.
func (g *group) partition(id partitionID) *partition {
	p, isKnown := g.byID[id]
	if !isKnown {
		p = &partition{partitionID: id, Members: []string{}}
		g.byID[id] = p
		g.Partitions = append(g.Partitions, p)
	}
	return p
}

// offset returns the committed offset in a partition, or nil.
func (g *group) offset(id partitionID) *int64 {
	if p, isKnown := g.byID[id]; isKnown {
		return p.Offset
	}
	return nil
}

// fail records why a group is incomplete. The first failure is the cause of the later ones.
func (g *group) fail(err error) {
	if g.Error == "" {
		g.Error = fmt.Sprintf("broker %d: %v", g.Coordinator, err)
	}
}

// checkIdle refuses a change of a group that has members, or whose state is unknown.
func (g *group) checkIdle() error {
	switch {
	case g.Error != "":
		return incomplete(fmt.Sprintf("the group %q cannot be read: %s", g.Name, g.Error))
	case g.State != emptyState:
		return fmt.Errorf("the group %q is %s, with %s; stop its consumers first, and wait until their sessions have ended",
			g.Name, g.State, printed.Amount(len(g.Members), "member"))
	}
	return nil
}

// measure sets the lag of a group and its partitions.
func (g *group) measure(logs logs) {
	isWhole, hasLag := g.Error == "", false
	for _, p := range g.Partitions {
		b, err := logs.bounds(p.partitionID)
		if err != nil {
			p.Error = err.Error()
			isWhole = false
			continue
		}

		p.measure(b)
		if p.Lag == nil {
			g.WithoutOffset++
			continue
		}
		hasLag = hasLag || p.Offset != nil
		g.KnownLag += *p.Lag
		g.Expired += p.Expired
	}
	if isWhole && hasLag {
		g.Lag = &g.KnownLag
	}
}

func (p *partition) measure(b bounds) {
	p.Start, p.End = &b.start, &b.end
	switch {
	case p.Offset != nil:
		lag := b.end - b.clamp(*p.Offset)
		if p.unacknowledged != nil {
			lag = min(lag, *p.unacknowledged)
		}
		p.Lag = &lag
		p.Expired = max(0, b.start-*p.Offset)
	case b.start == b.end:
		p.Lag = new(int64(0))
	}
}

func (p *partition) isBeyondEnd() bool { return p.Offset != nil && p.End != nil && *p.Offset > *p.End }

func (g *group) isIncomplete() bool {
	return g.Error != "" || slices.ContainsFunc(g.Partitions, func(p *partition) bool { return p.Error != "" })
}

// lagCell returns the total lag for a table.
func (g *group) lagCell() string {
	switch {
	case !g.isIncomplete():
		return numberCell(g.Lag)
	case g.KnownLag > 0:
		return fmt.Sprint(">=", g.KnownLag)
	}
	return "?"
}

// numberCell is empty for an unknown number.
func numberCell(n *int64) string {
	if n == nil {
		return ""
	}
	return strconv.FormatInt(*n, 10)
}

// maxNamed limits the names in a sentence.
const maxNamed = 5

// caveats are what a reader must know about an answer.
type caveats struct {
	// Complete is false if there are Problems, which name what has failed.
	Complete bool     `json:"complete"`
	Problems []string `json:"problems"`
	// Restricted says that the caller's ACLs may hide groups or topics.
	Restricted bool     `json:"restricted"`
	Notes      []string `json:"notes"`
}

// newCaveats collects what is unknown or surprising about groups. problems has the failures that concern no known group.
func newCaveats(groups []*group, restricted bool, problems ...string) caveats {
	unread, endless := reasons{}, reasons{}
	var expired, beyondEnd, withoutOffset []string
	for _, g := range groups {
		name := strconv.Quote(g.Name)
		unread.add(g.Error, name)
		for _, p := range g.Partitions {
			if p.Error != "" {
				endless.add(p.Error, p.String())
			}
		}
		if g.Expired > 0 {
			expired = append(expired, name)
		}
		if slices.ContainsFunc(g.Partitions, (*partition).isBeyondEnd) {
			beyondEnd = append(beyondEnd, name)
		}
		if g.WithoutOffset > 0 && g.Error == "" {
			withoutOffset = append(withoutOffset, name)
		}
	}

	c := caveats{Restricted: restricted, Problems: []string{}, Notes: []string{}}
	c.Problems = append(c.Problems, slices.Concat(problems, unread.sentences("cannot read the group"), endless.sentences(unknownEnd))...)
	c.Complete = len(c.Problems) == 0

	note := func(names []string, format string) {
		if len(names) > 0 {
			c.Notes = append(c.Notes, fmt.Sprintf(format, printed.List(names, maxNamed)))
		}
	}
	note(expired, "EXPIRED counts the offsets that were deleted before %s had read them. They are no part of the lag.")
	note(beyondEnd, "An offset of %s is beyond the end of its log, as after a loss of messages. auto.offset.reset decides where to go on.")
	note(withoutOffset, "The lag leaves out the partitions in which %s has committed no offset yet.")
	if restricted {
		c.Notes = append(c.Notes, "This has only the groups and topics that your ACLs let you describe.")
	}
	return c
}

// unknownEnd begins the sentence about partitions whose log cannot be read.
const unknownEnd = "cannot find the end of"

func (c caveats) printNotes(w io.Writer) {
	for _, note := range c.Notes {
		cli.Line(w, "Note: %s", note)
	}
}

// err returns the error of a command that has printed a partial answer, or nil.
func (c caveats) err() error {
	if c.Complete {
		return nil
	}
	return incomplete(append([]string{"the answer is incomplete"}, c.Problems...)...)
}

// incomplete returns an error with the exit code of a partial answer.
func incomplete(lines ...string) error {
	return cli.Exit{Code: exitIncomplete, Err: errors.New(strings.Join(lines, "\n"))}
}

// reasons has, for each reason of a failure, the names of what has failed. One dead broker then makes one sentence.
type reasons map[string][]string

// add does nothing without a reason.
func (r reasons) add(reason, name string) {
	if reason != "" {
		r[reason] = append(r[reason], name)
	}
}

func (r reasons) sentences(beginning string) (sentences []string) {
	for _, reason := range slices.Sorted(maps.Keys(r)) {
		names := slices.Compact(slices.Sorted(slices.Values(r[reason])))
		sentences = append(sentences, fmt.Sprintf("%s %s: %s", beginning, printed.List(names, maxNamed), reason))
	}
	return sentences
}
