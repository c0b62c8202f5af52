// Package verifiable judges a run of Kafka's verifiable tools. Producers write distinct values to an input topic, a copier copies them
// to an output topic in transactions, and consumers read both topics with read_committed.
//
// The package does no I/O and knows nothing of YAKt. TestTransactionsSurviveFaults in the folder above runs the tools.
package verifiable

import "fmt"

// Position is the place of a message.
type Position struct {
	Topic     string
	Partition int32
	Offset    int64
}

func (p Position) String() string { return fmt.Sprintf("%s-%d@%d", p.Topic, p.Partition, p.Offset) }

// Message is a value at a position. The value identifies the message, and its copy has the same value.
type Message struct {
	Position
	Value string
}

func (m Message) String() string { return fmt.Sprintf("%s at %v", m.Value, m.Position) }

// History is a complete run: the copier and all consumers have reached the ends of their topics.
type History struct {
	// Acknowledged has the messages of the input that the brokers have acknowledged. Any other message may be stored or not.
	Acknowledged []Message
	// InputReads and OutputReads have an element for each consumer of that topic.
	InputReads, OutputReads []Read
	// OutputLog shows which transactions were aborted. The copier does not report that.
	OutputLog Log
}

// Read has the messages of one consumer. After a rebalance, it may have read a position again.
type Read struct {
	Consumer string
	Messages []Message
}

// Log has all entries of a topic, also the aborted ones. Those of each partition are in the order of their offsets.
type Log []Entry

// Entry is a message of a transaction, or the marker that ends the transaction in a partition.
type Entry struct {
	Message
	ProducerID int64
	Marker     Outcome // empty for a message
}

// Outcome is the end of a transaction.
type Outcome string

// These are the outcomes.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
)

// Transaction has the messages that one transaction has written to one partition.
type Transaction struct {
	Outcome  Outcome
	Messages []Message
}

// Transactions returns the transactions that have messages and have ended.
func (l Log) Transactions() (ended []Transaction) {
	type writer struct {
		partition  int32
		producerID int64
	}
	open := map[writer][]Message{}
	for _, entry := range l {
		w := writer{entry.Partition, entry.ProducerID}
		switch {
		case entry.Marker == "":
			open[w] = append(open[w], entry.Message)
		case len(open[w]) > 0:
			ended = append(ended, Transaction{entry.Marker, open[w]})
			delete(open, w)
		}
	}
	return ended
}
