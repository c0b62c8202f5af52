package access

// This file derives the *rights* of a node that has stored more records than it has applied: the ACLs, SCRAM credentials and
// delegation tokens by which it checks callers. A record that is not known to be committed may be in force, or may never be.
// So it takes away all that it would take away, and grants nothing
// (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).
//
// Rights are an image whose other parts mean nothing. No response may show it.

import (
	"bytes"
	"fmt"

	"yakt/controller/image"
	"yakt/records"
)

// noOperation is the operation of an ACL that allows nothing. Like any ACL, it still ends allow.everyone.if.no.acl.found for
// its resources.
const noOperation = 0

// NoRights returns rights without users or tokens, whose ACLs deny everything to everybody.
func NoRights() *image.Image {
	edit := new(image.Image).Edit()
	for t := TopicType; t <= UserType; t++ {
		edit.Replay(&records.AccessControlEntry{
			ID:             records.UUID{byte(t)},
			ResourceType:   int8(t),
			ResourceName:   wildcard,
			PatternType:    image.ACLLiteral,
			Principal:      AnyPrincipal,
			Host:           wildcard,
			Operation:      int8(All),
			PermissionType: deny,
		}, 0)
	}
	return edit.Image()
}

// A RightsBuilder continues the rights of an image with the batches that follow it, in their order.
type RightsBuilder struct {
	edit *image.Edit
}

// NewRightsBuilder returns a builder that begins with the rights of a committed image.
func NewRightsBuilder(committed *image.Image) *RightsBuilder {
	return &RightsBuilder{edit: committed.Edit()}
}

// Rights returns the rights after the batches so far.
func (b *RightsBuilder) Rights() *image.Image { return b.edit.Image() }

// Add takes the next batch. It decodes only the records that concern rights, so it is much faster than a replay. After an error
// the builder is unusable.
func (b *RightsBuilder) Add(batch records.Batch, committed bool) (err error) {
	if batch.Control() {
		return nil
	}
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case *image.ReplayError:
			err = cause
		default:
			panic(cause)
		}
	}()

	for raw, err := range batch.Records() {
		if err != nil {
			return err
		}
		if !concernsRights(records.KeyOf(raw.Value)) {
			continue
		}
		record, _, err := records.ReadRecord(raw.Value)
		if err != nil {
			return fmt.Errorf("the record at offset %d: %w", raw.Offset, err)
		}

		if committed {
			b.edit.Replay(record, raw.Offset)
			continue
		}
		for _, revocation := range revocationsOf(record, b.edit.View()) {
			b.edit.Replay(revocation, raw.Offset)
		}
	}
	return nil
}

// concernsRights reports whether records of a type can change rights. An aborted transaction takes its changes back.
func concernsRights(key records.Key) bool {
	switch key {
	case records.KeyAccessControlEntry, records.KeyRemoveAccessControlEntry,
		records.KeyUserScramCredential, records.KeyRemoveUserScramCredential,
		records.KeyDelegationToken, records.KeyRemoveDelegationToken,
		records.KeyBeginTransaction, records.KeyEndTransaction, records.KeyAbortTransaction:
		return true
	}
	return false
}

// revocationsOf returns the records that take from some rights what a record takes, and grant nothing.
func revocationsOf(record records.Record, rights *image.Image) []records.Record {
	switch r := record.(type) {
	case *records.AccessControlEntry:
		if r.PermissionType == deny {
			return []records.Record{r}
		}
		return []records.Record{allowingNothing(*r)} // The first ACL of a resource can close it to all others.

	case *records.RemoveAccessControlEntry:
		// The end of a denial is a grant. So is the end of a resource's last ACL, which can open it to everybody.
		if acl := rights.ACL(r.ID); acl != nil && acl.PermissionType != deny {
			return []records.Record{r, allowingNothing(*acl)}
		}

	case *records.UserScramCredential:
		if old, exists := rights.ScramCredential(r.Name, r.Mechanism); exists && !bytes.Equal(old.StoredKey, r.StoredKey) {
			return []records.Record{&records.RemoveUserScramCredential{Name: r.Name, Mechanism: r.Mechanism}}
		}

	case *records.RemoveUserScramCredential:
		if _, exists := rights.ScramCredential(r.Name, r.Mechanism); exists {
			return []records.Record{r}
		}

	case *records.DelegationToken:
		if old, exists := rights.DelegationToken(r.TokenID); exists && image.TokenExpiry(r) < image.TokenExpiry(old) {
			return []records.Record{r}
		}

	case *records.RemoveDelegationToken:
		return []records.Record{r}
	}
	return nil
}

// allowingNothing returns an ACL without its operation.
func allowingNothing(acl records.AccessControlEntry) *records.AccessControlEntry {
	acl.Operation = noOperation
	return &acl
}
