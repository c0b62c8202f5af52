package events

// This file has the value of a PartitionsUnclean event that says whether the election has compared the logs of all replicas.

import "slices"

// These are the name of that value, and its two texts.
const (
	logsCompared = "logs compared"
	allLogs      = "all"
	notAllLogs   = "not all"
)

// LogsCompared reports whether each unclean election of the event has compared the logs of all replicas. known is false
// if the event does not say that, as for a partition with one replica.
func (e *Event) LogsCompared() (all, known bool) {
	text := e.valueAfter(logsCompared)
	return text == allLogs, text != ""
}

// RecordLogsCompared takes one more election into account for LogsCompared.
func (e *Event) RecordLogsCompared(all bool) {
	i := slices.IndexFunc(e.Values, func(v Value) bool { return v.Name == logsCompared })
	if i < 0 {
		i = len(e.Values)
		e.Values = append(e.Values, Value{Name: logsCompared, After: new(allLogs)})
	}
	if !all {
		e.Values[i].After = new(notAllLogs)
	}
}

// describeComparison returns a sentence on LogsCompared, after a space, or "".
func (e *Event) describeComparison() string {
	switch all, known := e.LogsCompared(); {
	case all:
		return " The logs of all replicas were compared."
	case known:
		return " Not all replicas' logs were compared."
	}
	return ""
}
