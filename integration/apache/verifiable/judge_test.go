package verifiable

import (
	"slices"
	"strings"
	"testing"
)

func in(offset int64, value string) Message  { return Message{Position{"in", 0, offset}, value} }
func out(offset int64, value string) Message { return Message{Position{"out", 0, offset}, value} }

func marker(offset int64, outcome Outcome) Entry {
	return Entry{Message: out(offset, ""), Marker: outcome}
}

// healthy returns a history in which the copy of "b" is aborted once.
func healthy() History {
	return History{
		Acknowledged: []Message{in(0, "a"), in(1, "b")},
		InputReads:   []Read{{"input", []Message{in(0, "a"), in(1, "b")}}},
		OutputReads: []Read{
			{"live", []Message{out(0, "a"), out(4, "b")}},
			{"final", []Message{out(0, "a"), out(4, "b")}},
		},
		OutputLog: Log{
			{Message: out(0, "a")}, marker(1, Committed),
			{Message: out(2, "b")}, marker(3, Aborted),
			{Message: out(4, "b")}, marker(5, Committed),
		},
	}
}

func (r *Read) add(m Message) { r.Messages = append(r.Messages, m) }

// commit appends a transaction to the output, and lets its consumers read it.
func (h *History) commit(value string) {
	m := out(int64(len(h.OutputLog)), value)
	h.OutputLog = append(h.OutputLog, Entry{Message: m}, marker(m.Offset+1, Committed))
	for i := range h.OutputReads {
		h.OutputReads[i].add(m)
	}
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(h *History)
		want   []string
	}{
		{"healthy", func(*History) {}, nil},
		{"a consumer reads a position again", func(h *History) { h.OutputReads[0].add(out(0, "a")) }, nil},
		{"a stored message was not acknowledged", func(h *History) { h.Acknowledged = h.Acknowledged[:1] }, nil},
		{
			"an acknowledged message is missing",
			func(h *History) { h.Acknowledged = append(h.Acknowledged, in(2, "c")) },
			[]string{
				"lost: c at in-0@2 has not reached input",
				"lost: c at in-0@2 has not reached live",
				"lost: c at in-0@2 has not reached final",
			},
		},
		{
			"a stored message has no copy",
			func(h *History) { h.InputReads[0].add(in(2, "c")) },
			[]string{"lost: c at in-0@2 has not reached live", "lost: c at in-0@2 has not reached final"},
		},
		{
			"one consumer skips a message",
			func(h *History) { h.OutputReads[0].Messages = h.OutputReads[0].Messages[1:] },
			[]string{"lost: a at in-0@0 has not reached live"},
		},
		{
			"a message is stored twice",
			func(h *History) { h.InputReads[0].add(in(2, "b")) },
			[]string{"duplicated: b at in-0@2 and at in-0@1"},
		},
		{
			"a message is copied twice",
			func(h *History) { h.commit("b") },
			[]string{"duplicated: b at out-0@6 and at out-0@4"},
		},
		{
			"a consumer reads an aborted message",
			func(h *History) { h.OutputReads[0].add(out(2, "b")) },
			[]string{"duplicated: b at out-0@2 and at out-0@4", "aborted read: b at out-0@2 is in no committed transaction"},
		},
		{
			"the consumers read an open transaction",
			func(h *History) { h.OutputLog = h.OutputLog[:5] },
			[]string{"aborted read: b at out-0@4 is in no committed transaction"},
		},
		{
			"the commit is that of another producer",
			func(h *History) { h.OutputLog[5].ProducerID = 7 },
			[]string{"aborted read: b at out-0@4 is in no committed transaction"},
		},
		{
			"the commit is in another partition",
			func(h *History) { h.OutputLog[5].Partition = 1 },
			[]string{"aborted read: b at out-0@4 is in no committed transaction"},
		},
		{
			"a broker takes a new message for a retry",
			func(h *History) { h.Acknowledged = append(h.Acknowledged, in(0, "c")) },
			[]string{
				"two messages at one offset: a and c at in-0@0",
				"lost: c at in-0@0 has not reached input",
				"lost: c at in-0@0 has not reached live",
				"lost: c at in-0@0 has not reached final",
			},
		},
		{
			"the log has changed since the reads",
			func(h *History) { h.OutputLog[0].Value = "b" },
			[]string{"two messages at one offset: a and b at out-0@0"},
		},
		{
			"a copy has no original",
			func(h *History) { h.commit("c") },
			[]string{"copy without original: c at out-0@6"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := healthy()
			c.change(&h)
			var got []string
			for _, finding := range Judge(h) {
				got = append(got, finding.String())
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("the findings are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		})
	}
}

// The test of a run demands commits and aborts, so a marker alone must not count.
func TestTransactionWithoutMessagesIsLeftOut(t *testing.T) {
	log := append(healthy().OutputLog, marker(6, Aborted))
	var got []Outcome
	for _, transaction := range log.Transactions() {
		got = append(got, transaction.Outcome)
	}
	if want := []Outcome{Committed, Aborted, Committed}; !slices.Equal(got, want) {
		t.Errorf("the outcomes are %v, want %v", got, want)
	}
}
