package groups

// This file has `yakt groups reset`.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/brokeradmin"
	"yakt/records/text/printed"
)

// Reset moves the offsets of a group.
type Reset struct {
	brokeradmin.Connection
	cli.Format
	Group string `arg:"" name:"GROUP" help:"The name of the group."`
	TargetFlags
	Save   string `placeholder:"FILE" help:"Save the old offsets in this new file first, so that --from-file can undo the reset."`
	Create string `enum:",consumer,share" default:"" placeholder:"consumer|share" help:"Create a group of this type if it does not exist."`
	Yes    bool   `help:"Move the offsets. Without it, the command only shows a preview."`
	cli.DryRunFlag
}

// Help implements kong.HelpProvider.
func (*Reset) Help() string {
	return `Stop the group's consumers first. The preview shows what the group will skip or read again. For example:

    yakt groups reset billing --to-time 2h --save before.csv --yes`
}

// Run implements cli.Command.
func (c *Reset) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	target, err := c.parse(c.Group)
	if err = cmp.Or(err, checkNewFile(c.Save)); err != nil {
		return nil, err
	}
	r, err := open(ctx, c.Connection)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	g, err := c.readIdleGroup(ctx, r, target)
	if err != nil {
		return nil, err
	}
	if !target.namesPartitions() {
		if target.partitions, err = r.partitionsToReset(ctx, g); err != nil {
			return nil, err
		}
	}
	plan, err := r.planReset(ctx, g, target)
	if err != nil {
		return nil, err
	}

	switch {
	case c.DryRun:
		return plan, nil
	case !c.Yes:
		return plan, errors.New("nothing has changed; add --yes to move the offsets, and --save FILE to be able to undo that")
	}
	if c.Save != "" {
		if err := saveOffsets(c.Save, plan.oldOffsets()); err != nil {
			return nil, fmt.Errorf("nothing has changed: %w", err)
		}
		plan.Next = undoSentence(c.Group, c.Save, c.BrokerFlags()...)
	}
	return plan, r.applyReset(ctx, g, plan)
}

// readIdleGroup returns the group with its offsets, unless something else may be changing them.
func (c *Reset) readIdleGroup(ctx context.Context, r reader, target target) (*group, error) {
	g, err := r.find(ctx, c.Group)
	switch {
	// A broker creates any group that gets an offset, so a misspelt name would look like a successful reset.
	case errors.Is(err, errNoGroup) && (c.Create == "" || !target.namesPartitions()):
		return nil, fmt.Errorf("%w; to create it, add --create consumer, with --topic or --from-file", err)
	case errors.Is(err, errNoGroup):
		return newGroup(kadm.ListedGroup{Group: c.Group, GroupType: c.Create, State: emptyState}), nil
	case err != nil:
		return nil, err
	case g.hasOtherProtocol():
		return nil, fmt.Errorf("the group %q has the protocol %q, and reads no partitions", g.Name, g.Protocol)
	}

	r.readGroups(kadm.RequireStable(ctx), []*group{g}) // An open transaction would overwrite the new offsets when it commits.
	return g, g.checkIdle()
}

// partitionsToReset returns the partitions of a reset that names none.
func (r reader) partitionsToReset(ctx context.Context, g *group) (ids []partitionID, _ error) {
	covered, err := r.coverage(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range g.Partitions {
		ids = append(ids, p.partitionID)
	}

	switch {
	case covered.hidesTopics:
		return nil, fmt.Errorf("the group %q may read topics that you may not describe; name those to move with --topic", g.Name)
	case g.isStreamsApplication(): // It would process the records of its repartition topics twice.
		return nil, fmt.Errorf("the group %q belongs to Kafka Streams; name its input topics with --topic", g.Name)
	case len(ids) == 0:
		return nil, fmt.Errorf("the group %q has no offsets; name its topics with --topic", g.Name)
	}
	return ids, nil
}

// isStreamsApplication also recognizes an application with the classic protocol, if it reads a repartition topic.
func (g *group) isStreamsApplication() bool {
	return g.Type == streamsType || slices.ContainsFunc(g.Partitions, func(p *partition) bool {
		return strings.HasPrefix(p.Topic, g.Name+"-") && strings.HasSuffix(p.Topic, "-repartition")
	})
}

// planReset works out the new offsets. It fails unless it knows all of them.
func (r reader) planReset(ctx context.Context, g *group, target target) (*resetPlan, error) {
	topics, err := r.readTopicsToReset(ctx, target.topicNames())
	if err != nil {
		return nil, err
	}
	logs := r.readLogs(ctx, topics)
	byTime := logs.ends
	if target.ToTime != "" {
		byTime.offsets, byTime.err = r.Admin.ListOffsetsAfterMilli(ctx, target.time.UnixMilli(), topics.readable()...)
	}

	plan := &resetPlan{Group: g.Name, Warnings: []string{}}
	unknown := reasons{}
	var outside []string
	for _, id := range target.expand(topics) {
		b, boundsErr := logs.bounds(id)
		atTime, timeErr := logs.lookUp(byTime, id)
		if err := cmp.Or(boundsErr, timeErr); err != nil {
			unknown.add(err.Error(), id.String())
			continue
		}
		old := g.offset(id)
		if old == nil && target.ShiftBy != nil {
			return nil, fmt.Errorf("the group has no offset in %s to shift; choose other partitions with --topic TOPIC:0,1", id)
		}

		offset := target.offsetIn(id, old, b, atTime)
		if offset != nil && b.clamp(*offset) != *offset {
			outside = append(outside, id.String())
			offset = new(b.clamp(*offset))
		}
		plan.add(id, old, offset, b)
	}
	if len(unknown) > 0 {
		return nil, incomplete(append(unknown.sentences(unknownEnd), "nothing has changed; to move only other partitions, use --topic TOPIC:0,1")...)
	}

	plan.warn(g, target, outside)
	return plan, nil
}

// readTopicsToReset also checks the permission to commit. A broker checks it for each topic, and would apply half of a reset.
func (r reader) readTopicsToReset(ctx context.Context, names []string) (topics, error) {
	topics, err := r.readTopics(ctx, names, true)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := topics.check(name); err != nil {
			return nil, fmt.Errorf("cannot move the offsets in %.250q: %w", name, err)
		}
		if !slices.Contains(kadm.DecodeACLOperations(topics[name].AuthorizedOperations), kadm.OpRead) {
			return nil, fmt.Errorf("you need the permission Read on the topic %q", name)
		}
	}
	return topics, nil
}

// applyReset commits the offsets that change, and records in the plan which have failed.
func (r reader) applyReset(ctx context.Context, g *group, plan *resetPlan) error {
	offsets := kadm.Offsets{}
	for _, m := range plan.Moves {
		if m.changes() {
			offsets.AddOffset(m.Topic, m.Partition, orNoOffset(m.New), -1)
		}
	}
	results, err := r.commit(ctx, g, offsets)

	failed := reasons{}
	for _, m := range plan.Moves {
		if !m.changes() {
			continue
		}
		refusal, isAnswered := results[m.Topic][m.Partition]
		if !isAnswered {
			refusal = cmp.Or(err, errNoAnswer)
		}
		if refusal != nil {
			m.Error = explainCommit(refusal)
			failed.add(m.Error, m.String())
		}
	}

	plan.Applied = len(failed) == 0
	plan.attempted = true
	if plan.Applied {
		return nil
	}
	return errors.New(strings.Join(failed.sentences("cannot move"), "\n"))
}

// commit sends offsets, and returns the broker's error or nil by topic and partition. The broker refuses them if a member has
// joined since the preview.
func (r reader) commit(ctx context.Context, g *group, offsets kadm.Offsets) (map[string]map[int32]error, error) {
	if g.Type == shareType {
		return r.Admin.AlterShareGroupOffsets(ctx, g.Name, offsets)
	}

	responses, err := r.Admin.CommitOffsets(ctx, g.Name, offsets)
	results := map[string]map[int32]error{}
	for topic, partitions := range responses {
		results[topic] = map[int32]error{}
		for number, response := range partitions {
			results[topic][number] = response.Err
		}
	}
	return results, err
}

func explainCommit(err error) string {
	_, isRefusal := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return "you need the permission Read on the group"
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.NonEmptyGroup):
		return "a consumer has joined the group meanwhile"
	case !isRefusal || kerr.IsRetriable(err):
		return fmt.Sprintf("the outcome is unknown, so describe the group before you try again: %v", err)
	}
	return err.Error()
}

func orNoOffset(offset *int64) int64 { return *cmp.Or(offset, new(noOffset)) }

// resetPlan is the result of Reset.
type resetPlan struct {
	Group string `json:"group"`
	// Applied says that all offsets have moved.
	Applied   bool     `json:"applied"`
	Moves     []*move  `json:"partitions"`
	Skipped   int64    `json:"skipped"`
	ReadAgain int64    `json:"readAgain"`
	Warnings  []string `json:"warnings"`
	Next      string   `json:"next,omitempty"`

	attempted bool
}

// move is the reset of one partition. A nil offset is none, and then the counts are nil too.
type move struct {
	partitionID
	Old       *int64 `json:"oldOffset"`
	New       *int64 `json:"newOffset"`
	Skipped   *int64 `json:"skipped"`
	ReadAgain *int64 `json:"readAgain"`
	Lag       *int64 `json:"newLag"`
	Error     string `json:"error,omitempty"`
}

func (m *move) changes() bool { return orNoOffset(m.Old) != orNoOffset(m.New) }

func (p *resetPlan) add(id partitionID, old, offset *int64, b bounds) {
	m := &move{partitionID: id, Old: old, New: offset}
	p.Moves = append(p.Moves, m)
	if offset == nil {
		return
	}
	m.Lag = new(b.end - *offset)
	if old == nil {
		return
	}

	distance := *offset - b.clamp(*old) // What has expired is lost with or without the reset.
	m.Skipped, m.ReadAgain = new(max(0, distance)), new(max(0, -distance))
	p.Skipped += *m.Skipped
	p.ReadAgain += *m.ReadAgain
}

// warn adds the warnings. outside has the partitions whose log lacks the requested offset.
func (p *resetPlan) warn(g *group, target target, outside []string) {
	add := func(format string, args ...any) { p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...)) }

	if len(outside) > 0 {
		add("the offset for %s is outside the log, so the nearest one is used", printed.List(outside, maxNamed))
	}
	if target.time.After(time.Now()) {
		add("%s is in the future, so the group goes to the end", target.time.Format(time.RFC3339))
	}
	if slices.ContainsFunc(p.Moves, func(m *move) bool { return m.Old == nil && m.changes() }) {
		add("what the group skips or reads again is unknown where it has no offset yet")
	}
	if g.isStreamsApplication() {
		add("Kafka Streams keeps its state stores and internal topics, so messages that it reads again count twice there")
	}
	if g.Type == shareType {
		add("a share group forgets which messages after its new offsets it has acknowledged, also if you undo the reset")
	}
}

// oldOffsets includes the partitions without one, so that an undo removes their new offsets.
func (p *resetPlan) oldOffsets() (offsets []savedOffset) {
	for _, m := range p.Moves {
		offsets = append(offsets, savedOffset{p.Group, m.partitionID, orNoOffset(m.Old)})
	}
	return offsets
}

func (p *resetPlan) Text(w io.Writer) {
	table := cli.NewTable(w)
	cli.PrintRow(table, "TOPIC", "PARTITION", "OLD", "NEW", "SKIPPED", "READ-AGAIN", "NEW-LAG")
	for _, m := range p.Moves {
		if m.Error != "" {
			cli.PrintRow(table, m.Topic, m.Partition, numberCell(m.Old), "failed", "", "", "")
		} else {
			cli.PrintRow(table, m.Topic, m.Partition, numberCell(m.Old), numberCell(m.New), numberCell(m.Skipped), numberCell(m.ReadAgain), numberCell(m.Lag))
		}
	}
	table.Flush()

	skipped := printed.Amount(p.Skipped, "offset")
	hasTotals := slices.ContainsFunc(p.Moves, func(m *move) bool { return m.Skipped != nil })
	switch {
	case p.Applied && !hasTotals:
		cli.Line(w, "Applied.")
	case p.Applied:
		cli.Line(w, "Applied. The group %q skips %s, and reads %d again.", p.Group, skipped, p.ReadAgain)
	case !p.attempted && !hasTotals:
		cli.Line(w, "Not applied.")
	case !p.attempted:
		cli.Line(w, "Not applied. The group %q would skip %s, and read %d again.", p.Group, skipped, p.ReadAgain)
	}
	for _, warning := range p.Warnings {
		cli.Line(w, "Warning: %s.", warning)
	}
	if p.Next != "" {
		cli.Line(w, "%s", p.Next)
	}
}
