package records

// This file has the metadata records that change no metadata themselves: those around a metadata transaction, and
// NoOp. Each type is Kafka's record of the same name, such as BeginTransactionRecord. sequence.go decides when the
// records of a transaction count.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. A call whose name begins with "tag" is for a tagged field, which is left
// out if it is nil. Unknown keeps the tagged fields of a newer Kafka.

// BeginTransaction opens a metadata transaction (KIP-868). The records after it count only once
// EndTransaction follows.
type BeginTransaction struct {
	// Name describes the transaction for people. It can be nil.
	Name *string

	Unknown []UnknownTag
}

// EndTransaction ends the open metadata transaction. All its records now count.
type EndTransaction struct {
	Unknown []UnknownTag
}

// AbortTransaction discards the records of the open metadata transaction. Apache's controllers write it, but
// YAKt never does (docs/design/log-and-writer.md#transactions-count-at-their-end).
type AbortTransaction struct {
	// Reason tells people why the transaction was aborted. It can be nil.
	Reason *string

	Unknown []UnknownTag
}

// NoOp takes an offset and changes nothing else (KIP-835).
type NoOp struct {
	Unknown []UnknownTag
}

// APIKey implements Record.
func (*BeginTransaction) APIKey() Key { return KeyBeginTransaction }

// APIKey implements Record.
func (*EndTransaction) APIKey() Key { return KeyEndTransaction }

// APIKey implements Record.
func (*AbortTransaction) APIKey() Key { return KeyAbortTransaction }

// APIKey implements Record.
func (*NoOp) APIKey() Key { return KeyNoOp }

func (r *BeginTransaction) fields(c *codec) {
	c.tagStringOrNull(tagNumber(0), sinceVersion(0), "name", &r.Name)
	c.unknownTags(&r.Unknown)
}

func (r *EndTransaction) fields(c *codec) { c.unknownTags(&r.Unknown) }

func (r *AbortTransaction) fields(c *codec) {
	c.tagStringOrNull(tagNumber(0), sinceVersion(0), "reason", &r.Reason)
	c.unknownTags(&r.Unknown)
}

func (r *NoOp) fields(c *codec) { c.unknownTags(&r.Unknown) }
