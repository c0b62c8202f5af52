package data

// This file shows the sources of a restore side by side, and what the choice of one loses.

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir/sources"
	"yakt/httpapi/risks"
	"yakt/raftlog/migrate"
	"yakt/records/text/escape"
)

// comparison is the part of a result that describes the sources.
type comparison struct {
	Sources []sourceSummary `json:"sources"`
	// Costs is about the chosen source. While none is chosen, it is about each that could be.
	Costs []cost `json:"costs,omitempty"`

	all []*sources.Source
	// chosen is nil if an operator has to choose.
	chosen *sources.Source
}

// sourceSummary has the position of one source.
type sourceSummary struct {
	Name    string       `json:"source"`
	Kind    sources.Kind `json:"kind"`
	NodeID  *int32       `json:"nodeId,omitempty"`
	Cluster string       `json:"clusterId"`
	End     int64        `json:"endOffset"`
	Epoch   int32        `json:"epoch"`
	Time    time.Time    `json:"time"`
	// State is empty if the sources could not be compared.
	State sourceState `json:"state,omitempty"`
	// Damage and Retired are those of sources.Source.
	Damage  string `json:"damage,omitempty"`
	Retired string `json:"retired,omitempty"`
}

// A sourceState says how a source relates to the chosen one, or else to those that could be chosen.
type sourceState string

const (
	stateChosen    sourceState = "chosen"
	stateCandidate sourceState = "candidate"
	stateSame      sourceState = "same"
	stateOlder     sourceState = "older"
	stateNewer     sourceState = "newer"
	stateDiverged  sourceState = "diverged"
	stateEmpty     sourceState = "empty"
)

// A cost is what the cluster loses with one source, if it has had the metadata of another.
type cost struct {
	Source    string       `json:"source"`
	InsteadOf string       `json:"insteadOf"`
	Risks     []risks.Risk `json:"risks"`
}

// compare describes all sources. rivals has those that no other one replaces, and chosen may be nil.
func compare(all, rivals []*sources.Source, chosen *sources.Source) comparison {
	c := comparison{all: all, chosen: chosen}
	candidates := rivals
	if chosen != nil {
		candidates = []*sources.Source{chosen}
	}

	for _, source := range all {
		summary := summarize(source)
		summary.State = stateAmong(source, candidates)
		if source == chosen {
			summary.State = stateChosen
		}
		c.Sources = append(c.Sources, summary)
	}
	for _, candidate := range candidates {
		for _, rival := range rivals {
			if !candidate.Contains(rival) {
				c.Costs = append(c.Costs, cost{candidate.Name, rival.Name, risks.OfRewind(rival.Image, candidate.Image)})
			}
		}
	}
	return c
}

func summarize(s *sources.Source) sourceSummary {
	summary := sourceSummary{
		Name: s.Name, Kind: s.Kind, NodeID: s.Node, Cluster: s.Log.Cluster,
		End: s.Log.End, Epoch: s.Log.LastEpoch, Time: s.Time, Retired: s.Retired,
	}
	if s.Damage != nil {
		summary.Damage = s.Damage.Error()
	}
	return summary
}

func stateAmong(s *sources.Source, candidates []*sources.Source) sourceState {
	isContained := slices.ContainsFunc(candidates, func(candidate *sources.Source) bool { return candidate.Contains(s) })
	contains := slices.ContainsFunc(candidates, s.Contains)
	switch {
	case len(candidates) == 0:
		return ""
	case slices.Contains(candidates, s):
		return stateCandidate
	case s.Log.End == 0:
		return stateEmpty
	case isContained && contains:
		return stateSame
	case isContained:
		return stateOlder
	case contains:
		return stateNewer
	}
	return stateDiverged
}

// orNil returns the result to print beside an error.
func (c comparison) orNil() cli.Result {
	if len(c.Sources) == 0 {
		return nil
	}
	return c
}

// chosenSummary describes the chosen source.
func (c comparison) chosenSummary() backupSummary {
	log := c.chosen.Log
	return summaryOf(migrate.Backup{Cluster: log.Cluster, End: log.End, Epoch: log.LastEpoch, Time: c.chosen.Time}, c.chosen.Image)
}

func (c comparison) Text(w io.Writer) {
	printSources(w, c.Sources)
	for _, cost := range c.Costs {
		fmt.Fprintln(w)
		cli.Line(w, "To restore %s instead of %s has this cost:", cost.Source, cost.InsteadOf)
		printRisks(w, cost.Risks)
	}
}

// printSources prints a table of positions, and what is wrong with a source.
func printSources(w io.Writer, all []sourceSummary) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SOURCE\tKIND\tEPOCH\tEND OFFSET\tTIME\tSTATE")
	for _, s := range all {
		kind := string(s.Kind)
		switch {
		case s.NodeID != nil && s.Kind == sources.Backup:
			kind = fmt.Sprintf("backup of broker %d", *s.NodeID)
		case s.NodeID != nil:
			kind = fmt.Sprintf("%s %d", s.Kind, *s.NodeID)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\t%s\n", escape.Text(s.Name), kind, s.Epoch, s.End, s.Time.Format(time.RFC3339), s.State)
	}
	_ = table.Flush() // See cli.Result.

	for _, s := range all {
		if s.Damage != "" {
			cli.Line(w, "%s is damaged, and only its records below offset %d are readable: %s", s.Name, s.End, s.Damage)
		}
		if s.Retired != "" {
			cli.Line(w, "%s is out of date, because %s.", s.Name, s.Retired)
		}
	}
}

// printRisks prints the result of risks.OfRewind.
func printRisks(w io.Writer, found []risks.Risk) {
	if len(found) == 0 {
		fmt.Fprintln(w, "- nothing: topics, replicas, configs and access are the same")
	}
	for _, risk := range found {
		cli.Line(w, "- %s", risk.Message)
	}
}
