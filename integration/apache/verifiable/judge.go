package verifiable

import (
	"fmt"
	"slices"
)

// Kind is a kind of finding.
type Kind string

const (
	// SharedOffset means that the tools have seen different messages at one position.
	SharedOffset Kind = "two messages at one offset"
	// Lost means that a consumer has not read a message that was acknowledged or that another one has read, or has not read its copy.
	Lost Kind = "lost"
	// Duplicated means that a topic has one message at several positions.
	Duplicated Kind = "duplicated"
	// AbortedRead means that a consumer has read a message whose transaction is aborted, or has no end.
	AbortedRead Kind = "aborted read"
	// NoOriginal means that the output has a message that nobody has seen in the input.
	NoOriginal Kind = "copy without original"
)

// Finding is a violation of Kafka's guarantees.
type Finding struct {
	Kind   Kind
	Detail string
}

func (f Finding) String() string { return fmt.Sprintf("%s: %s", f.Kind, f.Detail) }

// Judge returns the findings of a history, in the order of the kinds above.
func Judge(h History) []Finding {
	input := distinct(slices.Concat(h.Acknowledged, messagesOf(h.InputReads)))
	output := distinct(messagesOf(h.OutputReads))
	visible := slices.Concat(input, output)

	var logged []Message
	for _, entry := range h.OutputLog {
		logged = append(logged, entry.Message)
	}

	return slices.Concat(
		findSharedOffsets(distinct(slices.Concat(visible, logged))),
		findLost(input, h.InputReads),
		findLost(visible, h.OutputReads),
		findDuplicates(input),
		findDuplicates(output),
		findAbortedReads(output, h.OutputLog),
		findCopiesWithoutOriginal(output, input),
	)
}

func findSharedOffsets(messages []Message) (findings []Finding) {
	values := map[Position]string{}
	for _, m := range messages {
		if other, isTaken := values[m.Position]; isTaken {
			findings = append(findings, Finding{SharedOffset, fmt.Sprintf("%s and %v", other, m)})
		}
		values[m.Position] = m.Value
	}
	return findings
}

func findLost(expected []Message, reads []Read) (findings []Finding) {
	for _, read := range reads {
		accounted := valuesOf(read.Messages)
		for _, m := range expected {
			if !accounted[m.Value] {
				findings = append(findings, Finding{Lost, fmt.Sprintf("%v has not reached %s", m, read.Consumer)})
			}
			accounted[m.Value] = true // A message and its copy get one finding.
		}
	}
	return findings
}

func findDuplicates(messages []Message) (findings []Finding) {
	positions := map[string]Position{}
	for _, m := range messages {
		if other, isRepeated := positions[m.Value]; isRepeated {
			findings = append(findings, Finding{Duplicated, fmt.Sprintf("%v and at %v", m, other)})
		}
		positions[m.Value] = m.Position
	}
	return findings
}

func findAbortedReads(read []Message, log Log) (findings []Finding) {
	outcomes := map[Position]Outcome{}
	for _, transaction := range log.Transactions() {
		for _, m := range transaction.Messages {
			outcomes[m.Position] = transaction.Outcome
		}
	}
	for _, m := range read {
		if outcomes[m.Position] != Committed {
			findings = append(findings, Finding{AbortedRead, fmt.Sprintf("%v is in no committed transaction", m)})
		}
	}
	return findings
}

func findCopiesWithoutOriginal(copies, originals []Message) (findings []Finding) {
	isOriginal := valuesOf(originals)
	for _, m := range copies {
		if !isOriginal[m.Value] {
			findings = append(findings, Finding{NoOriginal, m.String()})
		}
	}
	return findings
}

func messagesOf(reads []Read) (messages []Message) {
	for _, read := range reads {
		messages = append(messages, read.Messages...)
	}
	return messages
}

func valuesOf(messages []Message) map[string]bool {
	values := map[string]bool{}
	for _, m := range messages {
		values[m.Value] = true
	}
	return values
}

// distinct returns the messages without those that repeat both the position and the value of an earlier one.
func distinct(messages []Message) (first []Message) {
	seen := map[Message]bool{}
	for _, m := range messages {
		if !seen[m] {
			first = append(first, m)
		}
		seen[m] = true
	}
	return first
}
