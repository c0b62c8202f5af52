package httpapi

// This file parses the body of PUT /v1/users/{name}, and salts its password as a client of Kafka would. The node that the
// client has reached does that. So a password never travels on to the active controller, over a link that may lack TLS.
//
// No problem of this file quotes the body: after a mistake in its quotes, any part of it may belong to the password.

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
)

// putUserBody is the body of PUT /v1/users/{name}.
type putUserBody struct {
	Password   *string    `json:"password" doc:"The password. It is not normalized, as in Kafka."`
	Mechanism  *string    `json:"mechanism" enum:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"Sets the password only for this mechanism. The default is those that the user has, or both for a new user."`
	Iterations *int32     `json:"iterations" doc:"How often the password is hashed. The default is the credential's present number, or 4096."`
	Salted     saltedList `json:"salted" doc:"Instead of the other fields: credentials that the client has salted itself, as in Kafka's protocol."`
}

// saltedCredential is a credential as Kafka's AlterUserScramCredentials has it.
type saltedCredential struct {
	Mechanism      string `json:"mechanism" enum:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"The SASL mechanism that the credential is for."`
	Iterations     int32  `json:"iterations" doc:"How often the password was hashed, from 4096 to 16384."`
	Salt           []byte `json:"salt" doc:"Random bytes, in base64."`
	SaltedPassword []byte `json:"saltedPassword" doc:"PBKDF2 of the password with the mechanism's hash, in base64."`
}

// saltedPasswordBytes has the length of a salted password, which is that of the mechanism's hash.
var saltedPasswordBytes = map[string]int{scramSHA256: sha256.Size, scramSHA512: sha512.Size}

// saltedList has at most one credential for each mechanism.
type saltedList []saltedCredential

// has reports whether the list has a credential for a mechanism.
func (l saltedList) has(mechanism string) bool {
	return slices.ContainsFunc(l, func(c saltedCredential) bool { return c.Mechanism == mechanism })
}

// check refuses credentials with which nobody could log in. The controller checks the iterations.
func (l saltedList) check() *problem {
	if len(l) == 0 {
		return badRequest("The request has no password; add the field password.")
	}
	for i, c := range l {
		if p := checkMechanism(c.Mechanism); p != nil {
			return p
		}
		if l[:i].has(c.Mechanism) {
			return badRequest("The request has two credentials for %s; send one.", c.Mechanism)
		}
		if size := saltedPasswordBytes[c.Mechanism]; len(c.Salt) == 0 || len(c.SaltedPassword) != size {
			return badRequest("A credential for %s needs a salt, and a saltedPassword of %d bytes.", c.Mechanism, size)
		}
	}
	return nil
}

// toKafka returns the credentials as entries of Kafka's request, still without the user's name.
func (l saltedList) toKafka() (all []kmsg.AlterUserSCRAMCredentialsRequestUpsertion) {
	for _, c := range l {
		all = append(all, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Mechanism:      scramMechanismIDs[c.Mechanism],
			Iterations:     c.Iterations,
			Salt:           c.Salt,
			SaltedPassword: c.SaltedPassword,
		})
	}
	return all
}

// saltPassword checks the body of a PUT, and returns one that has only salted credentials.
func (s *Server) saltPassword(r *http.Request, text []byte) ([]byte, *problem) {
	var body putUserBody
	if parseBody(text, &body) != nil {
		return nil, badRequest("The body must be a JSON object in UTF-8 with the string password, and optionally the " +
			"string mechanism and the integer iterations, each once. See /openapi.json for the alternative, salted. " +
			"The mistake is not quoted, because it may be part of a password.")
	}
	if body.Password != nil && senderOf(r).Cleartext {
		return nil, cleartextPassword()
	}
	if p := body.check(); p != nil {
		return nil, p
	}
	if body.Password == nil {
		return text, nil
	}

	// The active controller checks the permission too. But a caller without it must not cause the work of hashing.
	img := s.config.Controller.Image()
	if img.EndOffset() == 0 {
		return nil, s.noMetadata()
	}
	if p := s.checkPermission(r, access.Alter, access.Cluster); p != nil {
		return nil, p
	}

	var salted saltedList
	for _, wanted := range body.credentialsToSet(img, pathParameter(r, "name")) {
		c := saltedCredential{Mechanism: wanted.Mechanism, Iterations: wanted.Iterations, Salt: []byte(rand.Text())}
		var err error
		runInTurn(func() {
			c.SaltedPassword, err = plan.SaltPassword(scramMechanismIDs[c.Mechanism], *body.Password, c.Salt, c.Iterations)
		})
		if err != nil {
			return nil, badRequest("The password cannot be salted: %v.", err)
		}
		salted = append(salted, c)
	}
	return mustEncode(putUserBody{Salted: salted}), nil
}

// check refuses an invalid body. That includes too many iterations, which would take long to compute.
func (body putUserBody) check() *problem {
	if body.Salted != nil && (body.Password != nil || body.Mechanism != nil || body.Iterations != nil) {
		return badRequest("The field salted excludes all others; send either it or password.")
	}
	if body.Password == nil {
		return body.Salted.check()
	}

	if *body.Password == "" {
		return badRequest("The password is empty; send one.")
	}
	// encoding/json puts that character in the place of half a surrogate pair, and so would store another password.
	if strings.ContainsRune(*body.Password, utf8.RuneError) {
		return badRequest("The password contains an invalid character or U+FFFD; check its encoding.")
	}
	if n := valueOr(body.Iterations, plan.MinScramIterations); n < plan.MinScramIterations || n > plan.MaxScramIterations {
		return badRequest("The field iterations must be from %d to %d.", plan.MinScramIterations, plan.MaxScramIterations)
	}
	return checkMechanism(valueOr(body.Mechanism, scramSHA512))
}

// credentialsToSet returns the mechanisms and iterations for the password. By default it replaces all credentials of the
// user, so that the old password stops working, and makes none of them weaker.
func (body putUserBody) credentialsToSet(img *image.Image, user string) (all []credentialJSON) {
	isNew := len(credentialsOf(img, user)) == 0
	for _, mechanism := range scramMechanisms {
		stored, exists := img.ScramCredential(user, scramMechanismIDs[mechanism])
		isWanted := exists || isNew
		if body.Mechanism != nil {
			isWanted = mechanism == *body.Mechanism
		}
		if !isWanted {
			continue
		}

		iterations := int32(plan.MinScramIterations)
		if exists {
			iterations = min(max(iterations, stored.Iterations), plan.MaxScramIterations)
		}
		all = append(all, credentialJSON{Mechanism: mechanism, Iterations: valueOr(body.Iterations, iterations)})
	}
	return all
}
