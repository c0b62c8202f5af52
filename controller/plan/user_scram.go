package plan

// This file plans AlterUserScramCredentials (KIP-554), as Kafka's ScramControlManager does. A user has at most one
// credential for each mechanism of SCRAM. The client salts and hashes the password itself. From that salted password the
// controller derives the keys with which brokers check a login (RFC 5802).

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

// A client chooses how often it hashes the password, within this range. More iterations would make authentication too
// slow on a broker.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

// scramHashes has the hash function of each mechanism.
var scramHashes = map[int8]func() hash.Hash{image.ScramSHA256: sha256.New, image.ScramSHA512: sha512.New}

// AlterUserScramCredentials (v0) creates, replaces and deletes credentials for SCRAM (KIP-554).
//
// A user can occur only once in a request, even with two mechanisms. A refused user does not affect
// the others.
func AlterUserScramCredentials(v *View, req *kmsg.AlterUserSCRAMCredentialsRequest) Result {
	entries := len(req.Deletions) + len(req.Upsertions)
	changes := scramChanges{
		indexOf: make(map[string]int, entries),
		answers: make([]kmsg.AlterUserSCRAMCredentialsResponseResult, 0, entries),
		records: make([]records.Record, 0, entries),
	}
	for i := range req.Deletions {
		record, refused := v.deleteScram(&req.Deletions[i])
		changes.add(req.Deletions[i].Name, record, refused)
	}
	for i := range req.Upsertions {
		record, refused := v.upsertScram(&req.Upsertions[i])
		changes.add(req.Upsertions[i].Name, record, refused)
	}

	var recs []records.Record
	for i, answer := range changes.answers {
		if answer.ErrorCode == 0 {
			recs = append(recs, changes.records[i])
		}
	}
	if tooLarge := checkRecordCount(recs); tooLarge != nil {
		return Result{Response: AlterUserScramCredentialsRefusal(req, tooLarge)}
	}

	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	resp.Results = changes.answers
	return Result{Response: resp, Records: v.WithEndedClaims(recs)}
}

// scramChanges has one outcome for each user of a request, in the order of the users' first entries.
type scramChanges struct {
	// indexOf has the position of each user in answers and records.
	indexOf map[string]int
	answers []kmsg.AlterUserSCRAMCredentialsResponseResult
	// records count only where the answer has no error.
	records  []records.Record
	messages errortext.Budget
}

// add records the outcome of a user's first entry. A further entry refuses the user as repeated, unless the user has a
// refusal already.
func (c *scramChanges) add(user string, record records.Record, refused *Refusal) {
	at, isRepeated := c.indexOf[user]
	switch {
	case !isRepeated:
		c.indexOf[user] = len(c.answers)
		c.answers = append(c.answers, scramAnswer(user, refused, &c.messages))
		c.records = append(c.records, record)
	case c.answers[at].ErrorCode == 0:
		duplicate := refuse(kerr.DuplicateResource, "The request contains this user more than once; send it once.")
		c.answers[at] = scramAnswer(user, duplicate, &c.messages)
	}
}

// AlterUserScramCredentialsRefusal returns the response that refuses a whole request. It repeats
// the refusal for each user.
func AlterUserScramCredentialsRefusal(
	req *kmsg.AlterUserSCRAMCredentialsRequest, r *Refusal,
) *kmsg.AlterUserSCRAMCredentialsResponse {
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	var messages errortext.Budget
	answered := map[string]bool{}
	answerOnce := func(user string) {
		if !answered[user] {
			answered[user] = true
			resp.Results = append(resp.Results, scramAnswer(user, r, &messages))
		}
	}

	for _, deletion := range req.Deletions {
		answerOnce(deletion.Name)
	}
	for _, upsertion := range req.Upsertions {
		answerOnce(upsertion.Name)
	}
	return resp
}

// scramAnswer returns the answer for one user. refused is nil for a success.
func scramAnswer(user string, refused *Refusal, messages *errortext.Budget) kmsg.AlterUserSCRAMCredentialsResponseResult {
	answer := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
	answer.User = user
	answer.ErrorCode, answer.ErrorMessage = refused.codeAndMessageWithin(messages)
	return answer
}

// deleteScram returns the record that removes a credential, which must exist.
func (v *View) deleteScram(deletion *kmsg.AlterUserSCRAMCredentialsRequestDeletion) (records.Record, *Refusal) {
	if refused := v.checkScramSupported(); refused != nil {
		return nil, refused
	}
	if refused := checkScramUser(deletion.Name, deletion.Mechanism); refused != nil {
		return nil, refused
	}
	if _, ok := v.Image.ScramCredential(deletion.Name, deletion.Mechanism); !ok {
		// Some tools match the words "delete a user credential that does not exist".
		return nil, refuse(kerr.ResourceNotFound,
			"Cannot delete a user credential that does not exist; check the name and the mechanism.")
	}
	return &records.RemoveUserScramCredential{Name: deletion.Name, Mechanism: deletion.Mechanism}, nil
}

// upsertScram returns the record that creates a credential, or replaces the one that exists.
func (v *View) upsertScram(upsertion *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (records.Record, *Refusal) {
	if refused := v.checkScramSupported(); refused != nil {
		return nil, refused
	}
	return ScramCredential(upsertion)
}

// ScramCredential returns the record of a credential. The log has only the keys that check a password. It does not have
// the salted password, with which a reader of the log could log in as the user.
func ScramCredential(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (*records.UserScramCredential, *Refusal) {
	if refused := checkScramUser(u.Name, u.Mechanism); refused != nil {
		return nil, refused
	}
	switch {
	case u.Iterations < MinScramIterations:
		return nil, refuse(kerr.UnacceptableCredential, "The iteration count %d is too low; use at least %d.",
			u.Iterations, MinScramIterations)
	case u.Iterations > MaxScramIterations:
		return nil, refuse(kerr.UnacceptableCredential, "%d iterations are too many; use at most %d.",
			u.Iterations, MaxScramIterations)
	case len(u.SaltedPassword) == 0:
		return nil, refuse(kerr.UnacceptableCredential, "The salted password is empty; send one.")
	}

	// The names of the three keys are those of RFC 5802. The stored key is the hash of the client key.
	newHash := scramHashes[u.Mechanism]
	clientKey := scramKey(newHash, u.SaltedPassword, "Client Key")
	serverKey := scramKey(newHash, u.SaltedPassword, "Server Key")
	digest := newHash()
	digest.Write(clientKey)
	storedKey := digest.Sum(nil)

	return &records.UserScramCredential{
		Name:       u.Name,
		Mechanism:  u.Mechanism,
		Salt:       u.Salt,
		StoredKey:  storedKey,
		ServerKey:  serverKey,
		Iterations: u.Iterations,
	}, nil
}

// checkScramSupported refuses all changes of credentials while metadata.version has no records for them.
func (v *View) checkScramSupported() *Refusal {
	if !v.level().HasScram() {
		return refuse(kerr.UnsupportedVersion,
			"metadata.version %v does not support SCRAM credentials; upgrade it first.", v.level())
	}
	return nil
}

// checkScramUser refuses a user or mechanism that cannot have a credential.
func checkScramUser(user string, mechanism int8) *Refusal {
	switch {
	case user == "":
		return refuse(kerr.UnacceptableCredential, "The name of the user is empty; send one.")
	case !storable(user):
		return refuse(kerr.UnacceptableCredential,
			"The name of the user is longer than %d bytes or not valid UTF-8; choose another.", maxStringBytes)
	case scramHashes[mechanism] == nil:
		return refuse(kerr.UnsupportedSaslMechanism,
			"SCRAM has no mechanism %d; use 1 for SCRAM-SHA-256 or 2 for SCRAM-SHA-512.", mechanism)
	}
	return nil
}

// scramKey derives a key from a salted password (RFC 5802, section 3).
func scramKey(newHash func() hash.Hash, saltedPassword []byte, keyName string) []byte {
	mac := hmac.New(newHash, saltedPassword)
	mac.Write([]byte(keyName))
	return mac.Sum(nil)
}
