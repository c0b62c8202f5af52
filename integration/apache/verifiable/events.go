package verifiable

// This file reads the output of the tools.

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Events is what a tool has reported.
type Events struct {
	// Acknowledged has the messages that the brokers have acknowledged to a VerifiableProducer.
	Acknowledged []Message
	// Read has the messages that a VerifiableConsumer with --verbose has read.
	Read []Message
	// Copied counts the messages of the transactions that a TransactionalMessageCopier has committed.
	Copied int

	// unfinished is the output after the last newline.
	unfinished string
}

// Add takes the next piece of the tool's output, which may end inside a line. Each event is a line of JSON. The other lines are the tool's log.
func (e *Events) Add(output string) error {
	text := e.unfinished + output
	end := strings.LastIndexByte(text, '\n') + 1
	e.unfinished = text[end:]

	for line := range strings.Lines(text[:end]) {
		if !strings.HasPrefix(line, "{") {
			continue
		}
		var event struct {
			Message
			Name           string
			TotalProcessed int
		}
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			return fmt.Errorf("read the event %q: %w", line, err)
		}
		switch event.Name {
		case "producer_send_success":
			e.Acknowledged = append(e.Acknowledged, event.Message)
		case "record_data":
			e.Read = append(e.Read, event.Message)
		case "": // The copier's events have no name.
			e.Copied = event.TotalProcessed
		}
	}
	return nil
}
