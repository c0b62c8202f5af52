package plan

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// A client chooses the number of iterations. More would make authentication too slow on a
// broker.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

// AlterUserScramCredentials (v0) creates, replaces and deletes credentials for SCRAM (KIP-554).
//
// A user can occur only once in a request, even with two mechanisms. A refused user does not affect
// the others.
func AlterUserScramCredentials(v *View, req *kmsg.AlterUserSCRAMCredentialsRequest) Result {
	type alteration struct {
		user    string
		record  records.Record
		refused *Refusal
	}
	var all []*alteration
	byUser := map[string]*alteration{}
	add := func(user string, decide func() (records.Record, *Refusal)) {
		a, ok := byUser[user]
		switch {
		case !ok:
			a = &alteration{user: user}
			a.record, a.refused = decide()
			byUser[user], all = a, append(all, a)
		case a.refused == nil:
			a.refused = refuse(kerr.DuplicateResource, "The request contains this user more than once; send it once.")
		}
	}
	for i := range req.Deletions {
		add(req.Deletions[i].Name, func() (records.Record, *Refusal) { return v.deleteScram(&req.Deletions[i]) })
	}
	for i := range req.Upsertions {
		add(req.Upsertions[i].Name, func() (records.Record, *Refusal) { return v.upsertScram(&req.Upsertions[i]) })
	}
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	var recs []records.Record
	for _, a := range all {
		resp.Results = append(resp.Results, scramAnswer(a.user, a.refused))
		if a.refused == nil {
			recs = append(recs, a.record)
		}
	}
	if excess := checkRecordCount(recs); excess != nil {
		return Result{Response: AlterUserScramCredentialsRefusal(req, excess)}
	}
	return Result{Response: resp, Records: recs}
}

// AlterUserScramCredentialsRefusal returns the response that refuses a whole request. It repeats
// the refusal for each user.
func AlterUserScramCredentialsRefusal(
	req *kmsg.AlterUserSCRAMCredentialsRequest, r *Refusal,
) *kmsg.AlterUserSCRAMCredentialsResponse {
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	answered := map[string]bool{}
	add := func(user string) {
		if !answered[user] {
			answered[user] = true
			resp.Results = append(resp.Results, scramAnswer(user, r))
		}
	}
	for _, d := range req.Deletions {
		add(d.Name)
	}
	for _, u := range req.Upsertions {
		add(u.Name)
	}
	return resp
}

func scramAnswer(user string, r *Refusal) kmsg.AlterUserSCRAMCredentialsResponseResult {
	out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
	out.User = user
	out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
	return out
}

func (v *View) deleteScram(d *kmsg.AlterUserSCRAMCredentialsRequestDeletion) (records.Record, *Refusal) {
	if r := v.checkScram(d.Name, d.Mechanism); r != nil {
		return nil, r
	}
	if _, ok := v.Image.ScramCredential(d.Name, d.Mechanism); !ok {
		return nil, refuse(kerr.ResourceNotFound,
			"Cannot delete a user credential that does not exist; check the name and the mechanism.")
	}
	return &records.RemoveUserScramCredential{Name: d.Name, Mechanism: d.Mechanism}, nil
}

func (v *View) upsertScram(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (records.Record, *Refusal) {
	if r := v.checkScram(u.Name, u.Mechanism); r != nil {
		return nil, r
	}
	return ScramCredential(u)
}

// ScramCredential returns the record of a credential. The log has only the keys that check a
// password, and not the salted password, which would allow one.
func ScramCredential(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (*records.UserScramCredential, *Refusal) {
	if r := checkScramUser(u.Name, u.Mechanism); r != nil {
		return nil, r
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
	newHash := scramHashes[u.Mechanism]
	stored := newHash()
	stored.Write(scramKey(newHash, u.SaltedPassword, "Client Key"))
	return &records.UserScramCredential{
		Name:       u.Name,
		Mechanism:  u.Mechanism,
		Salt:       u.Salt,
		StoredKey:  stored.Sum(nil),
		ServerKey:  scramKey(newHash, u.SaltedPassword, "Server Key"),
		Iterations: u.Iterations,
	}, nil
}

// checkScram refuses a user or mechanism that cannot have a credential.
func (v *View) checkScram(user string, mechanism int8) *Refusal {
	if !v.level().HasScram() {
		return refuse(kerr.UnsupportedVersion,
			"metadata.version %v has no SCRAM credentials; upgrade it first.", v.level())
	}
	return checkScramUser(user, mechanism)
}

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

// scramHashes has the hash function of each mechanism.
var scramHashes = map[int8]func() hash.Hash{image.ScramSHA256: sha256.New, image.ScramSHA512: sha512.New}

// scramKey derives a key from a salted password (RFC 5802, section 3).
func scramKey(newHash func() hash.Hash, saltedPassword []byte, name string) []byte {
	mac := hmac.New(newHash, saltedPassword)
	mac.Write([]byte(name))
	return mac.Sum(nil)
}
