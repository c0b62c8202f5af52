package manifests

// This file gives the users of a request their credentials. A password that is salted with the stored salt equals the stored
// credential if it has not changed. One that changes gets a new salt.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/password"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/manifest"
	"yakt/httpapi/api"
)

const (
	// maxPasswordFileBytes keeps a wrong file from being read to its end.
	maxPasswordFileBytes = 64 << 10
	// forbidden is the HTTP status for a missing permission.
	forbidden = 403
)

// passwordsFor returns the passwords of an input's users. Those of the flags win over those of Secrets. No error quotes what
// follows the user's name, because that may be the password itself.
func (f *Files) passwordsFor(input *manifest.Input) (map[string]string, error) {
	hasSCRAM := map[string]bool{}
	for _, u := range input.Objects.Users {
		hasSCRAM[u.Name] = true
	}

	given := map[string]string{}
	var errs []error
	collect := func(flag, form string, args []string, read func(source string) (string, error)) {
		for i, arg := range args {
			user, source, found := cutAfterUser(arg, hasSCRAM)
			if !found {
				errs = append(errs, fmt.Errorf("%s number %d does not begin with a SCRAM user of the input; write it as %s", flag, i+1, form))
				continue
			}

			text, err := read(source)
			if _, isRepeated := given[user]; isRepeated {
				err = errors.New("the user has two passwords; keep one")
			}
			if err == nil {
				given[user], err = password.InFile(text)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s of user %q: %w", flag, user, err))
			}
		}
	}
	collect("--password-file", "USER=FILE", f.PasswordFile, f.readPasswordFile)
	collect("--password-env", "USER=VARIABLE", f.PasswordEnv, readVariable)

	all := maps.Clone(input.Passwords)
	maps.Copy(all, given)
	return all, errors.Join(errs...)
}

// cutAfterUser splits USER=SOURCE. Both parts may contain "=", so it takes the longest name that is a user's.
func cutAfterUser(arg string, isUser map[string]bool) (user, source string, found bool) {
	for end := strings.LastIndex(arg, "="); end >= 0; end = strings.LastIndex(arg[:end], "=") {
		if isUser[arg[:end]] {
			return arg[:end], arg[end+1:], true
		}
	}
	return "", "", false
}

func (f *Files) readPasswordFile(name string) (string, error) {
	if name == cli.StandardInput && slices.Contains(f.Paths, cli.StandardInput) {
		return "", errors.New("standard input has the objects already; name a file")
	}
	text, err := cli.ReadText(name, maxPasswordFileBytes)
	if err != nil {
		return "", fmt.Errorf("cannot read the file: %w", cli.WithoutPath(err))
	}
	return text, nil
}

func readVariable(name string) (string, error) {
	text, isSet := os.LookupEnv(name)
	if !isSet {
		return "", errors.New("the variable is not set; give its name, without a $")
	}
	return text, nil
}

type credentialName struct{ user, mechanism string }

// saltForComparison salts each password with its stored salt, or with a new one if there is none. A caller who may not alter
// users gets no salts. Its diff has no passwords, and the controller notes that it has not compared them. Its apply has them, and
// is refused: a pipeline that replaces a leaked password must not succeed without doing so.
func (j *job) saltForComparison(ctx context.Context, isDiff bool) error {
	if len(j.passwords) == 0 {
		return nil
	}

	var response api.Salts
	err := j.cluster.Change(ctx, "POST", "/v1/diff/salts", api.SaltsRequest{Users: slices.Sorted(maps.Keys(j.passwords))}, &response)
	isDenied := client.Status(err) == forbidden
	if isDenied && isDiff {
		return nil
	}
	if err != nil && !isDenied {
		return withUpgradeAdvice(err)
	}
	j.storedSalts = map[credentialName]api.StoredSalt{}
	for _, stored := range response.Salts {
		j.storedSalts[credentialName{stored.User, stored.Mechanism}] = stored
	}

	return j.forUsersWithPassword(func(u *api.UserSpec, secret string) error {
		u.Salted = nil
		for _, mechanism := range u.Mechanisms {
			stored, exists := j.storedSalts[credentialName{u.Name, mechanism}]
			if !exists {
				stored.Salt, stored.Iterations = password.NewSalt(), password.AllowedIterations(0)
			}
			credential, err := password.Salt(secret, mechanism, stored.Salt, stored.Iterations)
			if err != nil {
				return err
			}
			u.Salted = append(u.Salted, credential)
		}
		return nil
	})
}

// renewSalts salts the passwords that change once more, with new salts. Work spent on guessing an old password must not help
// with the new one.
func (j *job) renewSalts(changes []api.ObjectChange) error {
	changing := map[credentialName]bool{}
	for _, change := range changes {
		for _, field := range change.Fields {
			if change.Kind == api.KindUser {
				changing[credentialName{change.Name, field.Name}] = true
			}
		}
	}

	return j.forUsersWithPassword(func(u *api.UserSpec, secret string) (err error) {
		for i, old := range u.Salted {
			name := credentialName{u.Name, old.Mechanism}
			if !changing[name] || !bytes.Equal(old.Salt, j.storedSalts[name].Salt) {
				continue
			}
			if u.Salted[i], err = password.Salt(secret, old.Mechanism, password.NewSalt(), password.AllowedIterations(old.Iterations)); err != nil {
				return err
			}
		}
		return nil
	})
}

// forUsersWithPassword calls a function on all cores, because salting one password takes milliseconds.
func (j *job) forUsersWithPassword(do func(u *api.UserSpec, secret string) error) error {
	var calls errgroup.Group
	calls.SetLimit(runtime.GOMAXPROCS(0))
	for i := range j.request.Users {
		u := &j.request.Users[i]
		if secret, hasPassword := j.passwords[u.Name]; hasPassword && !u.Unmanaged {
			calls.Go(func() error { return do(u, secret) })
		}
	}
	return calls.Wait()
}
