package resources

// This file has `yakt reassign start`.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records/text/printed"
)

// StartReassignments starts the reassignment of one partition, or those of a file.
type StartReassignments struct {
	client.Flags
	cli.Format
	Consent
	Topic     *string  `arg:"" optional:"" name:"TOPIC" help:"The topic."`
	Partition *string  `arg:"" optional:"" name:"PARTITION" help:"The number of the partition."`
	Replicas  []string `arg:"" optional:"" sep:"none" name:"REPLICAS" help:"All brokers that will hold it, the preferred leader first, such as 101,102,103."`
	File      *string  `aliases:"reassignment-json-file" placeholder:"FILE" help:"Instead of the arguments: the JSON file of kafka-reassign-partitions.sh (- is standard input)."`

	RollbackFile *string `placeholder:"FILE" help:"First save the present replicas in this new file, which --file accepts."`
	Wait         bool    `help:"Wait until the partitions are on their new replicas and disks. Ctrl-C cancels nothing."`
}

// Run implements cli.Command.
func (c *StartReassignments) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	body, err := c.requestBody()
	if err != nil {
		return nil, err
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	// The controller parses more strictly than encoding/json, and says better what is wrong. A plan that it accepts has only one meaning.
	var wanted api.ReassignmentsRequest
	parseErr := json.Unmarshal(body, &wanted)
	parameters := parametersFor(wanted)
	var preview api.StartedReassignments
	if err := cmp.Or(validateOnly(ctx, cluster, "POST", withQuery(reassignmentsPath, parameters), body, &preview), parseErr); err != nil {
		return nil, err
	}
	moves, err := readPlannedMoves(ctx, cluster, wanted)
	if err != nil {
		return nil, err
	}
	if missesLowerFactor(preview.Risks, moves) {
		return nil, errors.New("a replication factor has risen during the preview, and the plan would lower it; " +
			"nothing has changed, so run the command again")
	}
	if c.RollbackFile != nil && len(preview.Rollback) != len(moves) {
		return nil, errors.New("the controller has sent no complete rollback plan; retry, or leave out --rollback-file")
	}

	withRollbackFile := func(step func(rollbackFile) error) error {
		if c.RollbackFile == nil {
			return nil
		}
		if err := step(newRollbackFile(*c.RollbackFile, preview.Rollback)); err != nil {
			return fmt.Errorf("nothing has changed, because --rollback-file cannot be written: %w", err)
		}
		return nil
	}
	judged := response{fields: responseFields{Warnings: preview.Warnings, Validation: preview.Validation}}
	ch := change{validate: func() (response, error) { return judged, withRollbackFile(rollbackFile.check) }}
	for _, move := range moves {
		ch.actions = append(ch.actions, move.action())
	}
	if preview.LogDirMoves > 0 {
		ch.actions = append(ch.actions, "have the balancer move "+printed.Amount(preview.LogDirMoves, "replica")+" as log_dirs asks")
	}
	ch.apply = func() (response, error) {
		if err := withRollbackFile(rollbackFile.save); err != nil {
			return response{}, err
		}
		// If a replication factor rises meanwhile, this keeps the plan from lowering it unseen.
		changesFactor := slices.ContainsFunc(moves, plannedMove.changesFactor)
		parameters.Set("allowReplicationFactorChange", strconv.FormatBool(changesFactor))
		return send(ctx, cluster, "POST", withQuery(reassignmentsPath, parameters), body)
	}

	result, err := c.carryOut(ch)
	if err != nil || c.DryRun || !c.Wait {
		return result, err
	}
	result.Text(screen) // Its warnings may say why the wait will be long.
	return shownResult{result}, awaitReassignments(ctx, cluster, wanted, screen)
}

// requestBody returns the plan in the file or in the arguments.
func (c *StartReassignments) requestBody() (json.RawMessage, error) {
	replicas := cli.Entries(c.Replicas...)
	if c.File != nil && c.Topic == nil {
		text, err := readText(*c.File)
		if err == nil {
			err = json.Unmarshal([]byte(text), new(any))
		}
		if err != nil {
			return nil, fmt.Errorf("--file must be the JSON of kafka-reassign-partitions.sh: %w", err)
		}
		return json.RawMessage(text), nil
	}
	if c.File != nil || len(replicas) == 0 {
		return nil, errors.New("give either a topic, a partition and its replicas, such as `orders 0 101,102,103`, or --file")
	}

	partition, err := parseID("partition", *c.Partition)
	if err != nil {
		return nil, err
	}
	entry := api.Assignment{Topic: *c.Topic, Partition: partition}
	for _, text := range replicas {
		id, err := parseID("broker", text)
		if err != nil {
			return nil, err
		}
		entry.Replicas = append(entry.Replicas, id)
	}
	return json.Marshal(api.ReassignmentsRequest{Partitions: []api.Assignment{entry}})
}

// plannedMove is an entry of a plan, with the present state of its partition.
type plannedMove struct {
	wanted  api.Assignment
	present api.Reassignment
}

func (m plannedMove) name() string { return partitionName(m.wanted.Topic, m.wanted.Partition) }

func (m plannedMove) changesFactor() bool { return len(m.wanted.Replicas) != len(m.present.Target()) }

func (m plannedMove) lowersFactor() bool { return len(m.wanted.Replicas) < len(m.present.Target()) }

// missesLowerFactor reports whether the controller has judged the moves before a factor rose. They would then delete copies
// without --yes.
func missesLowerFactor(judged []risks.Risk, moves []plannedMove) bool {
	isFewerReplicas := func(risk risks.Risk) bool { return risk.Code == risks.FewerReplicas }
	return slices.ContainsFunc(moves, plannedMove.lowersFactor) && !slices.ContainsFunc(judged, isFewerReplicas)
}

func (m plannedMove) action() string {
	action := fmt.Sprintf("reassign %s from %s to %s", m.name(), joinIDs(m.present.Original()), joinIDs(m.wanted.Replicas))
	if len(m.present.AddingReplicas)+len(m.present.RemovingReplicas) > 0 {
		action += ", instead of its running reassignment to " + joinIDs(m.present.Target())
	}
	return action
}

// readPlannedMoves reads the partitions of a valid plan.
func readPlannedMoves(ctx context.Context, cluster *client.Client, wanted api.ReassignmentsRequest) ([]plannedMove, error) {
	var moves []plannedMove
	partitionsOf := map[string][]api.JudgedPartition{}
	for _, entry := range wanted.Partitions {
		if partitionsOf[entry.Topic] == nil {
			var topic api.TopicDetail
			if err := read(ctx, cluster, pathOfTopic(entry.Topic), &topic); err != nil {
				return nil, err
			}
			partitionsOf[entry.Topic] = topic.Partitions
		}
		if int(entry.Partition) >= len(partitionsOf[entry.Topic]) {
			return nil, fmt.Errorf("the controller does not know %s yet; retry in a moment", partitionName(entry.Topic, entry.Partition))
		}
		p := partitionsOf[entry.Topic][entry.Partition]
		present := api.Reassignment{Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas}
		moves = append(moves, plannedMove{wanted: entry, present: present})
	}
	return moves, nil
}
