package resources

// This file has the commands that create and delete topics. Each topic succeeds or fails by itself.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records/text/shell"
)

// CreateTopics creates topics with the same settings.
type CreateTopics struct {
	client.Flags
	cli.Format
	Topics      []string `arg:"" sep:"none" name:"TOPIC" help:"The names of the new topics."`
	Partitions  *int32   `short:"p" placeholder:"N" help:"The number of partitions (default: the controller's num.partitions)."`
	Replicas    *int16   `short:"r" aliases:"replication-factor" placeholder:"N" help:"The replication factor (default: the controller's default.replication.factor, or else up to 3)."`
	TopicConfig []string `short:"c" aliases:"config" sep:"none" placeholder:"KEY=VALUE" help:"A topic config, such as retention.ms=7d. Can be repeated."`
	IfNotExists bool     `help:"Succeed if a topic exists already, and leave it as it is. Its differences are printed."`
	DryRun      bool     `help:"Have the controller check the topics, and create nothing."`
}

// Run implements cli.Command.
func (c *CreateTopics) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	configs, err := parseConfigs(image.ConfigTopic, "--topic-config", c.TopicConfig, "retention.ms=7d")
	if err != nil {
		return nil, err
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	create := func(name string) (object[api.CreatedTopic], []risks.Risk, error) {
		return c.create(ctx, cluster, c.request(name, configs))
	}
	if c.DryRun && len(c.Topics) > 1 {
		if create, err = c.previewTogether(ctx, cluster, configs); err != nil {
			return nil, err
		}
	}

	result := createdTopics{Topics: []object[api.CreatedTopic]{}, dryRun: c.DryRun, configs: configs}
	var found []risks.Risk
	err = changeEach(c.Topics, func(name string) error {
		created, itsRisks, err := create(name)

		problem, isRefusal := errors.AsType[*client.Problem](err)
		switch {
		case err == nil:
			result.Topics = append(result.Topics, created)
			found = risks.Distinct(found, itsRisks)
		case c.IfNotExists && isRefusal && problem.Name == kerr.TopicAlreadyExists.Message:
			result.Existing = append(result.Existing, name)
			result.Kept = append(result.Kept, c.compareExisting(ctx, cluster, name, result))
			return nil
		}
		return err
	})
	result.findings = newFindings(found)
	return result, err
}

// request returns the body that creates one of the topics.
func (c *CreateTopics) request(name string, configs map[string]string) api.CreateTopicRequest {
	return api.CreateTopicRequest{Name: name, NumPartitions: c.Partitions, ReplicationFactor: c.Replicas, Configs: anyValues(configs)}
}

// create validates a topic, and creates it unless this is a dry run. Its risks are only warnings.
func (c *CreateTopics) create(
	ctx context.Context, cluster *client.Client, request api.CreateTopicRequest,
) (object[api.CreatedTopic], []risks.Risk, error) {
	var created object[api.CreatedTopic]
	var preview response
	if err := validateOnly(ctx, cluster, "POST", topicsPath, request, &preview); err != nil {
		return created, nil, err
	}
	if c.DryRun {
		err := created.UnmarshalJSON(preview.original)
		return created, preview.fields.Risks, err
	}
	err := cluster.ChangeOnce(ctx, "POST", topicsPath, request, &created)
	return created, preview.fields.Risks, err
}

// A createFunc creates the next topic of the command, or says how that would end.
type createFunc func(name string) (object[api.CreatedTopic], []risks.Risk, error)

// previewTogether has the controller check all topics in one request, because each depends on those before it.
func (c *CreateTopics) previewTogether(ctx context.Context, cluster *client.Client, configs map[string]string) (createFunc, error) {
	var body api.PreviewTopicsRequest
	for _, name := range c.Topics {
		body.Topics = append(body.Topics, c.request(name, configs))
	}
	var previews api.TopicPreviews
	if err := cluster.Change(ctx, "POST", "/v1/previews/topics", body, &previews); err != nil {
		return nil, err
	}
	if len(previews.Topics) != len(c.Topics) {
		return nil, fmt.Errorf("the controller has checked %d of %d topics", len(previews.Topics), len(c.Topics))
	}

	return func(string) (created object[api.CreatedTopic], _ []risks.Risk, err error) {
		next := previews.Topics[0]
		previews.Topics = previews.Topics[1:]
		if next.Created == nil {
			return created, nil, &client.Problem{Status: badRequest, Name: next.Error, Detail: next.Detail}
		}
		created.fields = *next.Created
		created.original, err = json.Marshal(next.Created)
		return created, next.Created.Risks, err
	}, nil
}

// createdTopics is the result of CreateTopics.
type createdTopics struct {
	Topics []object[api.CreatedTopic] `json:"topics"`
	// Existing has the topics that --if-not-exists has skipped.
	Existing []string `json:"existing,omitempty"`
	// Kept describes those topics.
	Kept []keptTopic `json:"kept,omitempty"`
	findings
	dryRun bool
	// configs has the requested configs of the new topics.
	configs map[string]string
}

func (c createdTopics) Text(w io.Writer) {
	if len(c.Topics)+len(c.Existing) == 0 {
		return
	}
	status := "created"
	if c.dryRun {
		status = "valid"
	}
	count := func(n int32) any {
		if n < 0 { // The caller lacks DescribeConfigs.
			return "unknown"
		}
		return n
	}

	table := newTable(w)
	printRow(table, "TOPIC", "STATUS", "PARTITIONS", "REPLICAS")
	for _, t := range c.Topics {
		printRow(table, t.fields.Name, status, count(t.fields.NumPartitions), count(int32(t.fields.ReplicationFactor)))
	}
	for _, t := range c.Kept {
		printRow(table, t.Name, "exists", count(t.NumPartitions), count(t.ReplicationFactor))
	}
	table.Flush()
	if len(c.Topics) > 0 {
		printTimesAndSizes(w, image.ConfigTopic, c.configs)
	}
	c.findings.print(w)
	for _, t := range c.Kept {
		findings{Warnings: t.Warnings}.print(w)
	}
	for _, t := range c.Topics {
		if t.fields.GrowsTo > 0 {
			cli.Line(w, "Note: brokers are missing, so topic %s has fewer than %d replicas. It gets the others automatically once "+
				"those brokers run.", t.fields.Name, t.fields.GrowsTo)
		}
	}
	if c.dryRun {
		cli.Line(w, "This was a dry run, so nothing has changed.")
	}
}

// DeleteTopics deletes topics.
type DeleteTopics struct {
	client.Flags
	cli.Format
	Topics   []string `arg:"" sep:"none" name:"TOPIC" help:"The names of the topics."`
	Yes      bool     `help:"Confirm the deletion. Without this flag, the command fails and deletes nothing."`
	IfExists bool     `help:"Succeed if a topic does not exist."`
	DryRun   bool     `help:"Have the controller check the deletion, and delete nothing, even with --yes."`
}

// Run implements cli.Command.
func (c *DeleteTopics) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if err := checkTopicNames(c.Topics...); err != nil {
		return nil, err
	}
	cluster, err := c.HTTPClient()
	if err != nil {
		return nil, err
	}
	c.Topics = distinct(c.Topics) // A second deletion would fail, or hit a topic that a client has just created again.
	if c.DryRun || !c.Yes {
		return c.preview(ctx, cluster)
	}

	result := deletedTopics{Topics: []object[api.ChangedTopic]{}}
	err = changeEach(c.Topics, func(name string) error {
		deleted, err := deleteTopic(ctx, cluster, name, screen)
		switch {
		case err == nil:
			result.Topics = append(result.Topics, deleted)
		case c.maySkip(err):
			result.Missing = append(result.Missing, name)
			return nil
		}
		return err
	})
	return result, err
}

// deleteTopic deletes a topic, after it has printed the controller's warnings.
func deleteTopic(ctx context.Context, cluster *client.Client, name string, screen io.Writer) (deleted object[api.ChangedTopic], _ error) {
	var preview responseFields
	if err := validateOnly(ctx, cluster, "DELETE", pathOfTopic(name), nil, &preview); err != nil {
		return deleted, err
	}
	for _, risk := range preview.Risks {
		if risk.Code != risks.TopicDeleted { // That one goes without saying.
			cli.Line(screen, "Warning: %s.", risk.Message)
		}
	}

	err := cluster.ChangeOnce(ctx, "DELETE", pathOfTopic(name), nil, &deleted)
	return deleted, err
}

// maySkip reports whether --if-exists excuses the error for a topic.
func (c *DeleteTopics) maySkip(err error) bool {
	problem, isRefusal := errors.AsType[*client.Problem](err)
	return c.IfExists && isRefusal && problem.Name == kerr.UnknownTopicOrPartition.Message
}

// preview shows the deletions that the controller would accept, and fails for the others. Without --dry-run, it fails
// unless --if-exists leaves nothing to delete.
func (c *DeleteTopics) preview(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	var accepted, actions, skipped []string
	var found []risks.Risk
	err := changeEach(c.Topics, func(name string) error {
		var judgement responseFields
		err := validateOnly(ctx, cluster, "DELETE", pathOfTopic(name), nil, &judgement)
		if c.maySkip(err) {
			skipped = append(skipped, "topic "+name+" does not exist")
			return nil
		}
		if err != nil {
			return err
		}
		accepted = append(accepted, name)
		actions = append(actions, "delete topic "+name)
		found = append(found, judgement.Risks...)
		return nil
	})

	result := newOutcome(actions, risks.Distinct(found))
	result.addWarnings(skipped)
	if len(accepted) > 0 {
		readers := shell.Command("groups", nil, "--topic="+strings.Join(accepted, ","))
		result.Next = fmt.Sprintf("To see which groups would lose their input, run `%s`.", readers)
	}
	if len(accepted) == 0 && err != nil && !c.JSON {
		return nil, err
	}
	if len(accepted) > 0 && !c.DryRun {
		offer := fmt.Errorf("nothing has changed; add --yes to delete %s", cli.List(accepted))
		return result, errors.Join(offer, err)
	}
	return result, err
}

// changeEach sends the request for each topic. It returns the errors of those that have failed.
func changeEach(names []string, send func(name string) error) error {
	var failures []error
	for i, name := range names {
		err := send(name)
		if err == nil {
			continue
		}
		failures = append(failures, fmt.Errorf("topic %s: %w", name, err))

		// If the cluster does not answer, each further topic would only wait for another timeout.
		skipped := names[i+1:]
		if !client.Refused(err) && len(skipped) > 0 {
			failures = append(failures, fmt.Errorf("not attempted after that failure: %s", cli.List(skipped)))
			break
		}
	}
	return errors.Join(failures...)
}

// deletedTopics is the result of DeleteTopics.
type deletedTopics struct {
	Topics []object[api.ChangedTopic] `json:"topics"`
	// Missing has the topics that --if-exists has skipped.
	Missing []string `json:"missing,omitempty"`
}

func (c deletedTopics) Text(w io.Writer) {
	if len(c.Topics)+len(c.Missing) == 0 {
		return
	}

	table := newTable(w)
	cli.Line(table, "TOPIC\tSTATUS")
	for _, t := range c.Topics {
		cli.Line(table, "%s\tdeleted", t.fields.Name)
	}
	for _, name := range c.Missing {
		cli.Line(table, "%s\tmissing", name)
	}
	table.Flush()
}
