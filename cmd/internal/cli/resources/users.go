package resources

// This file has `yakt users`.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/password"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/records/text/shell"
)

const usersPath = "/v1/users"

// Users has the subcommands of `yakt users`.
type Users struct {
	List   ListUsers  `cmd:"" default:"withargs" help:"List the SCRAM users. This is the default."`
	Create CreateUser `cmd:"" help:"Create a SCRAM user. An existing user keeps its password."`
	Update UpdateUser `cmd:"" help:"Replace the password of a SCRAM user, or add a mechanism."`
	Delete DeleteUser `cmd:"" help:"Delete a SCRAM user. Its ACLs and quotas stay."`
}

// ListUsers lists the users with their mechanisms.
type ListUsers struct {
	client.Flags
	cli.Format
}

// Run implements cli.Command.
func (c *ListUsers) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	users, err := readList[api.User](ctx, cluster, usersPath, "users", nil)
	if err != nil {
		return nil, err
	}
	return userList{users}, nil
}

// userList is the result of ListUsers.
type userList struct{ list[api.User] }

func (l userList) Text(w io.Writer) {
	l.printTable(w, "SCRAM users", "USER\tMECHANISMS\tITERATIONS", func(u api.User) []any {
		var mechanisms []string
		var iterations []int32
		for _, credential := range u.Credentials {
			mechanisms = append(mechanisms, credential.Mechanism)
			iterations = append(iterations, credential.Iterations)
		}
		return []any{u.Name, strings.Join(mechanisms, ","), joinIDs(iterations)}
	})
}

// UserChange has what all commands that change a user share.
type UserChange struct {
	client.Flags
	cli.Format
	Consent
	Name      string  `arg:"" help:"The user, such as alice for the principal User:alice."`
	Mechanism *string `placeholder:"NAME" help:"Only SCRAM-SHA-256 or SCRAM-SHA-512 (default: those that the user has, or both for a new one)."`
}

// iterationsByMechanism describes the credentials of a user.
type iterationsByMechanism map[string]int32

// names returns the mechanisms for a sentence.
func (c iterationsByMechanism) names() string {
	return strings.Join(slices.Sorted(maps.Keys(c)), " and ")
}

// lookUp checks the arguments, and returns a client and the user's credentials. A new user has none.
func (c *UserChange) lookUp(ctx context.Context) (*client.Client, iterationsByMechanism, error) {
	if c.Name == "" {
		return nil, nil, errors.New("the user's name is empty; give one")
	}
	if c.Mechanism != nil {
		*c.Mechanism = strings.ToUpper(*c.Mechanism)
		if password.Mechanisms[*c.Mechanism] == 0 {
			return nil, nil, errors.New("--mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
		}
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, nil, err
	}

	var stored api.User
	err = read(ctx, cluster, c.path(), &stored)
	if problem, ok := errors.AsType[*client.Problem](err); ok && problem.Name == kerr.ResourceNotFound.Message {
		err = nil
	}
	credentials := iterationsByMechanism{}
	for _, credential := range stored.Credentials {
		credentials[credential.Mechanism] = credential.Iterations
	}
	return cluster, credentials, err
}

func (c *UserChange) path() string { return usersPath + "/" + url.PathEscape(c.Name) }

// selected returns those of some credentials that --mechanism selects.
func (c *UserChange) selected(all iterationsByMechanism) iterationsByMechanism {
	some := maps.Clone(all)
	maps.DeleteFunc(some, func(mechanism string, _ int32) bool { return c.Mechanism != nil && mechanism != *c.Mechanism })
	return some
}

// PasswordChange has what the commands that set a password share.
type PasswordChange struct {
	UserChange
	PasswordFile string `default:"-" placeholder:"FILE" help:"A file with only the password (default: a prompt, or standard input if that is no terminal)."`
	Iterations   *int32 `placeholder:"N" help:"How often to hash the password, from 4096 to 16384 (default: as before, or 4096)."`
}

// credentialsToSet returns the credentials that get the password. By default those are all that the user has, so that the
// old password stops working, and none gets weaker.
func (c *PasswordChange) credentialsToSet(stored iterationsByMechanism) (iterationsByMechanism, error) {
	if c.Iterations != nil && (*c.Iterations < plan.MinScramIterations || *c.Iterations > plan.MaxScramIterations) {
		return nil, fmt.Errorf("--iterations must be from %d to %d", plan.MinScramIterations, plan.MaxScramIterations)
	}

	wanted := iterationsByMechanism{}
	for mechanism := range password.Mechanisms {
		iterations, exists := stored[mechanism]
		if c.Iterations != nil {
			iterations = *c.Iterations
		}
		if exists || len(stored) == 0 || c.Mechanism != nil {
			wanted[mechanism] = password.AllowedIterations(iterations)
		}
	}
	return c.selected(wanted), nil
}

// setPassword returns a change that sets credentials. It reads the terminal or standard input only if it is applied.
func (c *PasswordChange) setPassword(ctx context.Context, cluster *client.Client, path string, wanted iterationsByMechanism) change {
	withPassword := func(secret string) (change, error) {
		body, err := wanted.salted(secret)
		return requestChange(ctx, cluster, "PUT", path, body), err
	}
	readOnce := sync.OnceValues(func() (string, error) { return readPassword(ctx, c.PasswordFile) }) // The file may be a pipe.
	return change{
		validate: func() (response, error) {
			if c.PasswordFile != cli.StandardInput {
				if _, err := readOnce(); err != nil {
					return response{}, err
				}
			}

			// The controller gets only a hash, so any password is as valid as the real one.
			request, err := withPassword(rand.Text())
			if err != nil {
				return response{}, err
			}
			return request.validate()
		},
		apply: func() (response, error) {
			secret, err := readOnce()
			if err != nil {
				return response{}, err
			}
			request, err := withPassword(secret)
			if err != nil {
				return response{}, err
			}
			return request.apply()
		},
	}
}

// salted returns the body of a request that gives these credentials a password.
func (c iterationsByMechanism) salted(secret string) (body api.PutUserRequest, _ error) {
	for _, mechanism := range slices.Sorted(maps.Keys(c)) {
		salted, err := password.Salt(secret, mechanism, password.NewSalt(), c[mechanism])
		if err != nil {
			return body, err
		}
		body.Salted = append(body.Salted, salted)
	}
	return body, nil
}

// CreateUser creates a user.
type CreateUser struct {
	PasswordChange
	IfNotExists bool `help:"Succeed if the user exists already, and leave its password and mechanisms as they are."`
}

// Run implements cli.Command.
func (c *CreateUser) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, stored, err := c.lookUp(ctx)
	if err != nil {
		return nil, err
	}
	wanted, err := c.credentialsToSet(stored)
	if err != nil {
		return nil, err
	}
	if len(stored) > 0 {
		return c.keepExisting(stored, wanted)
	}

	// With createOnly, a user that somebody else has created meanwhile keeps its password too.
	ch := c.setPassword(ctx, cluster, c.path()+"?createOnly=true", wanted)
	ch.actions = []string{fmt.Sprintf("create user %q with %s", c.Name, wanted.names())}
	result, err := c.carryOut(ch)
	if problem, ok := errors.AsType[*client.Problem](err); ok && problem.Name == kerr.DuplicateResource.Message {
		return c.keepExisting(nil, nil)
	}
	return result, err
}

// keepExisting ends the command for a user that exists. It warns of each wanted mechanism that the user lacks.
func (c *CreateUser) keepExisting(stored, wanted iterationsByMechanism) (cli.Result, error) {
	if c.IfNotExists {
		result := c.unchanged(nil)
		for _, mechanism := range slices.Sorted(maps.Keys(wanted)) {
			if stored[mechanism] == 0 {
				result.addWarnings([]string{fmt.Sprintf("user %q exists, but has no credential for %s", c.Name, mechanism)})
			}
		}
		return result, nil
	}
	return nil, fmt.Errorf("user %q already exists, and keeps its password; to replace that, use `%s`",
		c.Name, shell.Command("users update", []string{c.Name}))
}

// UpdateUser sets the password of an existing user.
type UpdateUser struct{ PasswordChange }

// Run implements cli.Command.
func (c *UpdateUser) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, stored, err := c.lookUp(ctx)
	if err != nil {
		return nil, err
	}
	if len(stored) == 0 {
		return nil, fmt.Errorf("user %q does not exist; check the name, or use `%s`",
			c.Name, shell.Command("users create", []string{c.Name}))
	}
	wanted, err := c.credentialsToSet(stored)
	if err != nil {
		return nil, err
	}

	ch := c.setPassword(ctx, cluster, c.path(), wanted)
	ch.actions = []string{fmt.Sprintf("set the password of user %q for %s", c.Name, wanted.names())}
	return c.carryOut(ch)
}

// DeleteUser deletes one or all credentials of a user.
type DeleteUser struct{ UserChange }

// Run implements cli.Command.
func (c *DeleteUser) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, stored, err := c.lookUp(ctx)
	if err != nil {
		return nil, err
	}
	deleted := c.selected(stored)
	if len(deleted) == 0 {
		return nil, fmt.Errorf("user %q does not exist, or lacks that mechanism; see `yakt users list`", c.Name)
	}

	path := c.path()
	if c.Mechanism != nil {
		path += "?mechanism=" + *c.Mechanism
	}
	ch := requestChange(ctx, cluster, "DELETE", path, nil)
	ch.actions = []string{fmt.Sprintf("delete the password of user %q for %s", c.Name, deleted.names())}
	return c.carryOut(ch)
}
