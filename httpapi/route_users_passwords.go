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
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// saltedPasswordBytes has the length of a salted password, which is that of the mechanism's hash.
var saltedPasswordBytes = map[string]int{scramSHA256: sha256.Size, scramSHA512: sha512.Size}

// hasMechanism reports whether there is a credential for a mechanism.
func hasMechanism(salted []api.SaltedCredential, mechanism string) bool {
	return slices.ContainsFunc(salted, func(c api.SaltedCredential) bool { return c.Mechanism == mechanism })
}

// checkSalted refuses credentials with which nobody could log in. The controller checks the iterations.
func checkSalted(salted []api.SaltedCredential) *rest.Problem {
	if len(salted) == 0 {
		return rest.BadRequest("The request has no password; add the field password.")
	}
	for i, c := range salted {
		if p := checkMechanism(c.Mechanism); p != nil {
			return p
		}
		if hasMechanism(salted[:i], c.Mechanism) {
			return rest.BadRequest("The request has two credentials for %s; send one.", c.Mechanism)
		}
		if size := saltedPasswordBytes[c.Mechanism]; len(c.Salt) == 0 || len(c.SaltedPassword) != size {
			return rest.BadRequest("A credential for %s needs a salt, and a saltedPassword of %d bytes.", c.Mechanism, size)
		}
	}
	return nil
}

// toUpsertions returns credentials as entries of Kafka's request, still without the user's name.
func toUpsertions(salted []api.SaltedCredential) (all []kmsg.AlterUserSCRAMCredentialsRequestUpsertion) {
	for _, c := range salted {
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
func (s *Server) saltPassword(r *http.Request, text []byte) ([]byte, *rest.Problem) {
	var body api.PutUserRequest
	if rest.ParseBody(text, &body) != nil {
		return nil, rest.BadRequest("The body must be a JSON object in UTF-8 with the string password, and optionally the " +
			"string mechanism and the integer iterations, each once. See /openapi.json for the alternative, salted. " +
			"The mistake is not quoted, because it may be part of a password.")
	}
	if body.Password != nil && senderOf(r).Cleartext {
		return nil, cleartextPassword()
	}
	if p := checkUserBody(body); p != nil {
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

	var salted []api.SaltedCredential
	for _, wanted := range credentialsToSet(body, img, pathParameter(r, "name")) {
		c := api.SaltedCredential{Mechanism: wanted.Mechanism, Iterations: wanted.Iterations, Salt: []byte(rand.Text())}
		var err error
		runInTurn(func() {
			c.SaltedPassword, err = plan.SaltPassword(scramMechanismIDs[c.Mechanism], *body.Password, c.Salt, c.Iterations)
		})
		if err != nil {
			return nil, rest.BadRequest("The password cannot be salted: %v.", err)
		}
		salted = append(salted, c)
	}
	return rest.MustEncode(api.PutUserRequest{Salted: salted}), nil
}

// checkUserBody refuses an invalid body. That includes too many iterations, which would take long to compute.
func checkUserBody(body api.PutUserRequest) *rest.Problem {
	if body.Salted != nil && (body.Password != nil || body.Mechanism != nil || body.Iterations != nil) {
		return rest.BadRequest("The field salted excludes all others; send either it or password.")
	}
	if body.Password == nil {
		return checkSalted(body.Salted)
	}

	if *body.Password == "" {
		return rest.BadRequest("The password is empty; send one.")
	}
	// encoding/json puts that character in the place of half a surrogate pair, and so would store another password.
	if strings.ContainsRune(*body.Password, utf8.RuneError) {
		return rest.BadRequest("The password contains an invalid character or U+FFFD; check its encoding.")
	}
	if n := valueOr(body.Iterations, plan.MinScramIterations); n < plan.MinScramIterations || n > plan.MaxScramIterations {
		return rest.BadRequest("The field iterations must be from %d to %d.", plan.MinScramIterations, plan.MaxScramIterations)
	}
	return checkMechanism(valueOr(body.Mechanism, scramSHA512))
}

// credentialsToSet returns the mechanisms and iterations for the password. By default it replaces all credentials of the
// user, so that the old password stops working, and makes none of them weaker.
func credentialsToSet(body api.PutUserRequest, img *image.Image, user string) (all []api.Credential) {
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
		all = append(all, api.Credential{Mechanism: mechanism, Iterations: valueOr(body.Iterations, iterations)})
	}
	return all
}
