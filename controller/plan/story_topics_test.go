package plan

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

func init() {
	storyCommands["create"] = (*story).cmdCreate
	storyCommands["delete"] = (*story).cmdDelete
}

// create [version=7] [validate-only], then a line for each topic:
//
//	orders [partitions=-1] [replication=-1] [replicas=1,2/2,1] [some.config=value] [pad=249]
//
// It sends CreateTopics and prints the whole response. Configs have the number of their source.
// Those at their default (5) are omitted.
//
// replicas has one list for each partition, or 3:1,2 for partition 3. A config without a value is
// null. The name may be quoted. pad extends it with x to this length.
func (s *story) cmdCreate(d *datadriven.TestData) string {
	a := args{s.tb, d}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = int16(a.number("version", 7))
	req.ValidateOnly = a.has("validate-only")
	for _, l := range lines(d) {
		name, cmdArgs := s.parseLine(d, l)
		p := args{s.tb, &datadriven.TestData{Pos: d.Pos, CmdArgs: cmdArgs}}
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic = name + strings.Repeat("x", max(0, int(p.number("pad", 0))-len(name)))
		t.NumPartitions = int32(p.number("partitions", -1))
		t.ReplicationFactor = int16(p.number("replication", -1))
		if p.has("replicas") {
			for i, list := range strings.Split(p.text("replicas", ""), "/") {
				if at, rest, ok := strings.Cut(list, ":"); ok {
					i, list = int(parseIDs(s.tb, at)[0]), rest
				}
				t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
					Partition: int32(i), Replicas: parseIDs(s.tb, list),
				})
			}
		}
		for _, c := range cmdArgs {
			if strings.Contains(c.Key, ".") {
				config := kmsg.CreateTopicsRequestTopicConfig{Name: c.Key}
				if len(c.Vals) > 0 {
					config.Value = kmsg.StringPtr(strings.Join(c.Vals, ","))
				}
				t.Configs = append(t.Configs, config)
			}
		}
		req.Topics = append(req.Topics, t)
	}
	r := request(s, CreateTopics, req)
	resp := r.Response.(*kmsg.CreateTopicsResponse)
	var b strings.Builder
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 {
			b.WriteString(line(strconv.Quote(t.Topic), t.ErrorCode, t.ErrorMessage))
			empty := t.TopicID == records.ZeroUUID && t.NumPartitions == -1 && t.ReplicationFactor == -1
			if !empty || t.Configs == nil || len(t.Configs) > 0 {
				fmt.Fprintf(&b, "  unexpected fields of a refused topic: %+v\n", t)
			}
			continue
		}
		fmt.Fprintf(&b, "%q NONE partitions=%d replication=%d", t.Topic, t.NumPartitions, t.ReplicationFactor)
		for _, c := range t.Configs {
			if c.Source != int8(kmsg.ConfigSourceDefaultConfig) {
				fmt.Fprintf(&b, " %s=%s(%d)", c.Name, *c.Value, c.Source)
			}
		}
		allConfigs := len(t.Configs) >= 33
		if t.TopicID == records.ZeroUUID || req.Version >= 5 && !allConfigs || req.Version < 5 && t.Configs != nil {
			fmt.Fprintf(&b, "\n  unexpected fields of a new topic: %+v", t)
		}
		b.WriteString("\n")
	}
	return b.String() + s.recordLines(r.Records)
}

// recordLines returns one line for each record. Partitions include their directories.
func (s *story) recordLines(recs []records.Record) string {
	var b strings.Builder
	for i, r := range recs {
		if i == 12 {
			fmt.Fprintf(&b, "  … %d records, the last: %s\n", len(recs), s.short(recs[len(recs)-1]))
			break
		}
		b.WriteString("  " + s.short(r))
		if p, ok := r.(*records.Partition); ok && p.Directories != nil {
			b.WriteString(" in " + dirs(p.Directories))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// delete [version=6], then a line for each entry: sends DeleteTopics. An entry is a name, id=orders
// for the id of that topic, or both.
func (s *story) cmdDelete(d *datadriven.TestData) string {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version = int16(args{s.tb, d}.number("version", 6))
	name := func(id records.UUID) string {
		if id == records.ZeroUUID {
			return ""
		}
		if t, ok := s.image.Topic(id); ok {
			return "id:" + t.Name
		}
		return "id:" + dirs([]records.UUID{id})
	}
	for _, l := range lines(d) {
		topic, id, hasID := strings.Cut(l, "id=")
		t := kmsg.NewDeleteTopicsRequestTopic()
		if topic = strings.TrimSpace(topic); topic != "" && topic != "nothing" {
			t.Topic = &topic
			req.TopicNames = append(req.TopicNames, topic)
		}
		if known, ok := s.image.TopicByName(id); ok {
			t.TopicID = known.ID
		} else if hasID {
			copy(t.TopicID[:], id)
		}
		req.Topics = append(req.Topics, t)
	}
	var b strings.Builder
	s.do(func(v *View) Result {
		// Print inside the plan, because the replay removes the names. The plan runs twice.
		b.Reset()
		r := DeleteTopics(v, req)
		for _, t := range r.Response.(*kmsg.DeleteTopicsResponse).Topics {
			out := "-"
			if t.Topic != nil {
				out = *t.Topic
			}
			b.WriteString(line(strings.TrimSpace(out+" "+name(t.TopicID)), t.ErrorCode, t.ErrorMessage))
		}
		b.WriteString(s.recordLines(r.Records))
		return r
	})
	return b.String()
}

func lines(d *datadriven.TestData) []string {
	if d.Input == "" {
		return nil
	}
	return strings.Split(d.Input, "\n")
}

// parseLine returns a name, which may be quoted, and the arguments after it.
func (s *story) parseLine(d *datadriven.TestData, l string) (string, []datadriven.CmdArg) {
	name, rest := "", l
	if quoted, err := strconv.QuotedPrefix(l); err == nil {
		name, _ = strconv.Unquote(quoted)
		rest = "x" + l[len(quoted):]
	}
	cmd, cmdArgs, err := datadriven.ParseLine(rest)
	if err != nil {
		d.Fatalf(s.tb, "%v", err)
	}
	if rest == l {
		name = cmd
	}
	return name, cmdArgs
}
