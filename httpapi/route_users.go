package httpapi

// This file has the routes of /v1/users: list, read, set a password and delete. A *user* is a name with a SCRAM credential
// (KIP-554) for one or both mechanisms. No response has a salt or a key. route_users_passwords.go parses the body of a PUT.

import (
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// userRoutes returns the routes of /v1/users.
func (s *Server) userRoutes() []route {
	name := param{name: "name", description: "The name of the user, such as alice.", schema: rest.NonEmptyStringSchema()}
	createOnly := param{
		name:        "createOnly",
		description: "If true, an existing user is refused, and keeps its password. It also needs Describe on the cluster.",
		schema:      rest.BooleanSchema(),
	}
	mechanism := param{
		name:        "mechanism",
		description: "Only the credential of this mechanism. The default is all.",
		schema:      rest.Schema{Type: rest.JSONTypes{"string"}, Enum: []string{scramSHA256, scramSHA512}},
	}

	put := changeBy(s.putUser)
	put.prepare = s.saltPassword
	return []route{{
		method:        "GET",
		pattern:       "/v1/users",
		summary:       "List SCRAM users",
		parameters:    pageParameters("Only users with this text in their name. It may begin with User:.", rest.StringSchema()),
		needsDescribe: true,
		read:          s.listUsers,
		responses:     jsonOf[api.UserPage](),
	}, {
		method:        "GET",
		pattern:       "/v1/users/{name}",
		summary:       "Read the mechanisms of a SCRAM user",
		parameters:    []param{name},
		needsDescribe: true,
		read:          s.readUser,
		responses:     jsonOf[api.UserDetail](),
	}, {
		method:  "PUT",
		pattern: "/v1/users/{name}",
		summary: "Create a SCRAM user, or replace its password",
		description: "All credentials of the request change together. Without TLS, a password is by default accepted " +
			"only from the node's own machine. It needs the permission Alter on the cluster.",
		parameters: []param{name, createOnly, validateOnlyParameter()},
		change:     put,
	}, {
		method:      "DELETE",
		pattern:     "/v1/users/{name}",
		summary:     "Delete a SCRAM user",
		description: "Its ACLs, quotas and open connections stay. It needs the permission Alter on the cluster.",
		parameters:  []param{name, mechanism, validateOnlyParameter()},
		change:      changeBy(s.deleteUser),
	}}
}

// These are the names of SCRAM's mechanisms.
const (
	scramSHA256 = "SCRAM-SHA-256"
	scramSHA512 = "SCRAM-SHA-512"
)

// scramMechanisms has the names of the mechanisms, in the order of responses.
var scramMechanisms = []string{scramSHA256, scramSHA512}

// scramMechanismIDs has Kafka's number for each of those names.
var scramMechanismIDs = map[string]int8{scramSHA256: image.ScramSHA256, scramSHA512: image.ScramSHA512}

// checkMechanism refuses an unknown mechanism. It does not repeat the text, which may be a misplaced password.
func checkMechanism(name string) *rest.Problem {
	if !slices.Contains(scramMechanisms, name) {
		return rest.BadRequest("The mechanism must be %s or %s.", scramSHA256, scramSHA512)
	}
	return nil
}

// credentialsOf returns the credentials of a user. The list is empty if there is no such user.
func credentialsOf(img *image.Image, user string) []api.Credential {
	all := []api.Credential{}
	for _, mechanism := range scramMechanisms {
		if stored, ok := img.ScramCredential(user, scramMechanismIDs[mechanism]); ok {
			all = append(all, api.Credential{Mechanism: mechanism, Iterations: stored.Iterations})
		}
	}
	return all
}

// listUsers answers with one page of users.
func (s *Server) listUsers(w http.ResponseWriter, r *http.Request) error {
	asked, p := parsePage(r)
	if p != nil {
		return p
	}

	asked.search = withoutUserPrefix(asked.search)

	img := s.config.Controller.Image()
	list := listing[image.ScramCredential]{
		image:      img,
		candidates: firstCredentials,
		matches:    func(c *image.ScramCredential) bool { return asked.matches(c.User) },
		fieldsOf:   func(c *image.ScramCredential) []string { return []string{c.User} },
	}
	firsts, position := s.userLists.page(r, list, asked)

	page := api.UserPage{Page: position, Users: []api.User{}}
	for _, first := range firsts {
		page.Users = append(page.Users, api.User{Name: first.User, Credentials: credentialsOf(img, first.User)})
	}
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// firstCredentials yields one credential of each user. The image has those of a user next to each other.
func firstCredentials(img *image.Image) iter.Seq[*image.ScramCredential] {
	return func(yield func(*image.ScramCredential) bool) {
		var previous *image.ScramCredential
		for credential := range img.ScramCredentials() {
			isFirst := previous == nil || previous.User != credential.User
			if isFirst && !yield(credential) {
				return
			}
			previous = credential
		}
	}
}

// readUser answers with one user.
func (s *Server) readUser(w http.ResponseWriter, r *http.Request) error {
	img := s.config.Controller.Image()
	name := pathParameter(r, "name")
	user := api.User{Name: name, Credentials: credentialsOf(img, name)}
	if len(user.Credentials) == 0 {
		return rest.KafkaProblem(kerr.ResourceNotFound, fmt.Sprintf("User %s does not exist; check the name.", rest.Quoted(name)))
	}
	rest.WriteJSON(w, http.StatusOK, api.UserDetail{User: user, Offset: img.EndOffset()})
	return nil
}

// putUser stores the credentials that saltPassword has put into the body.
func (s *Server) putUser(r *changeRequest, body api.PutUserRequest) (api.ChangedUser, error) {
	createOnly, p := booleanParameter(r.URL.Query(), "createOnly", false)
	if p != nil {
		return api.ChangedUser{}, p
	}
	changed, err := s.changeUser(r, plan.UserChange{Set: toUpsertions(body.Salted), CreateOnly: createOnly})
	if err != nil {
		return api.ChangedUser{}, err
	}

	// Whoever replaces a leaked password must learn that it still works with the other mechanism.
	for _, credential := range changed.Credentials {
		if !hasMechanism(body.Salted, credential.Mechanism) {
			changed.Warnings = append(changed.Warnings,
				"The user's credential for "+credential.Mechanism+" keeps its previous password.")
		}
	}
	return changed, nil
}

// deleteUser deletes one credential of a user, or all.
func (s *Server) deleteUser(r *changeRequest, _ noBody) (api.ChangedUser, error) {
	change := plan.UserChange{Delete: []int8{image.ScramSHA256, image.ScramSHA512}}
	if query := r.URL.Query(); query.Has("mechanism") {
		mechanism := query.Get("mechanism")
		if p := checkMechanism(mechanism); p != nil {
			return api.ChangedUser{}, p
		}
		change.Delete = []int8{scramMechanismIDs[mechanism]}
	}
	return s.changeUser(r, change)
}

// changeUser applies a change to the user in the path.
func (s *Server) changeUser(r *changeRequest, change plan.UserChange) (api.ChangedUser, error) {
	change.Name = pathParameter(r.Request, "name")
	if r.validateOnly {
		return s.validateUserChange(r, change)
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, change)
	if err := manualError(response, err); err != nil {
		return api.ChangedUser{}, err
	}

	changed := api.ChangedUser{Name: change.Name, Offset: response.Offset}
	if after := s.viewerOf(r.Request); after.may(access.Describe, access.Cluster) {
		changed.Credentials = credentialsOf(after.image, change.Name)
	}
	return changed, nil
}
