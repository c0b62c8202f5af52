package plan

// This file has the manual operation (manual.go) that changes a SCRAM user. Kafka's AlterUserScramCredentials changes only
// one credential of a user. With two such requests, a failover between them would leave an old password valid.

import (
	"crypto/pbkdf2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// UserChange is the operation that changes one user.
type UserChange struct {
	Name string
	// Set has the credentials to create or replace, each for another mechanism. Their names are ignored.
	Set []kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	// Delete has the mechanisms whose credentials are deleted. The user must have at least one of them.
	Delete []int8
	// CreateOnly refuses the change if the user has any credential.
	CreateOnly bool
}

// OperationName implements Operation.
func (UserChange) OperationName() string { return kmsg.AlterUserSCRAMCredentials.Name() }

// Plan sets or deletes credentials of one user like [AlterUserScramCredentials], with the same permission. Unlike
// several such requests, it does all or nothing.
func (c UserChange) Plan(v *View) (ManualResponse, Result) {
	recs, refusal := v.changeUser(c)
	if refusal != nil {
		return refuseManual(refusal)
	}
	return ManualResponse{}, Result{Records: v.WithEndedClaims(recs)}
}

// changeUser returns the records of a change.
func (v *View) changeUser(c UserChange) (recs []records.Record, _ *Refusal) {
	if refusal := v.checkUserChange(c); refusal != nil {
		return nil, refusal
	}

	for _, mechanism := range c.Delete {
		if v.hasCredential(c.Name, mechanism) {
			recs = append(recs, &records.RemoveUserScramCredential{Name: c.Name, Mechanism: mechanism})
		}
	}
	if len(c.Delete) > 0 && len(recs) == 0 {
		return nil, refuse(kerr.ResourceNotFound,
			"Cannot delete a user credential that does not exist; check the name and the mechanism.")
	}

	for _, upsertion := range c.Set {
		upsertion.Name = c.Name
		record, refusal := v.upsertScram(&upsertion)
		if refusal != nil {
			return nil, refusal
		}
		recs = append(recs, record)
	}
	return recs, nil
}

// checkUserChange checks the permissions, and the condition of CreateOnly.
func (v *View) checkUserChange(c UserChange) *Refusal {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return denied
	}
	if !c.CreateOnly {
		return nil
	}

	// The refusal below tells that the user exists.
	if denied := v.needs(access.Describe, access.Cluster); denied != nil {
		return denied
	}
	if len(v.mechanismsOf(c.Name)) > 0 {
		return refuse(kerr.DuplicateResource, "The user already exists, and keeps its password; choose another name.")
	}
	return nil
}

// scramMechanisms has all mechanisms, in order.
var scramMechanisms = []int8{image.ScramSHA256, image.ScramSHA512}

// mechanismsOf returns the mechanisms for which a user has a credential.
func (v *View) mechanismsOf(user string) []int8 {
	return slices.DeleteFunc(slices.Clone(scramMechanisms), func(mechanism int8) bool { return !v.hasCredential(user, mechanism) })
}

func (v *View) hasCredential(user string, mechanism int8) bool {
	_, exists := v.Image.ScramCredential(user, mechanism)
	return exists
}

// SaltPassword returns the salted password of RFC 5802, which a client sends instead of the password. Like Kafka, it
// hashes the UTF-8 bytes without SASLprep. The mechanism must exist, and the caller must limit the iterations.
func SaltPassword(mechanism int8, password string, salt []byte, iterations int32) ([]byte, error) {
	newHash := scramHashes[mechanism]
	return pbkdf2.Key(newHash, password, salt, int(iterations), newHash().Size())
}
