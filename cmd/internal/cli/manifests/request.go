// Package manifests has the commands that keep topics, users, ACLs and quotas in files. The controller judges each change; the
// commands read the files, salt the passwords, and print.
//
//	request.go    what apply and diff share: the flags, and the request that the files make up
//	passwords.go  finds and salts the passwords
//	diff.go       yakt diff
//	apply.go      yakt apply
//	text.go       prints a diff
//	export.go     yakt manifests
package manifests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/manifest"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
)

// Files has the flags of apply and diff. The two must get the same, for a plan to hold.
type Files struct {
	cli.Format
	Paths    []string `short:"f" name:"file" required:"" sep:"none" placeholder:"PATH" help:"A file, a folder with *.yaml, *.yml and *.json at any depth, or - for standard input. Repeat it for several."`
	Cluster  *string  `placeholder:"NAME" help:"Skip the objects whose label strimzi.io/cluster has another value."`
	Owner    *string  `placeholder:"NAME" help:"The name under which the cluster remembers what the files list. Without it, nothing is removed."`
	Prune    bool     `help:"Delete the owner's topics and users that the files no longer list."`
	TakeOver bool     `help:"Take the listed objects from their present owners."`

	PasswordFile []string `sep:"none" placeholder:"USER=FILE" help:"Read a user's password from a file. Repeat it for several users."`
	PasswordEnv  []string `sep:"none" placeholder:"USER=VARIABLE" help:"Read a user's password from an environment variable. Repeat it for several users."`

	Full bool `help:"Print all new objects, notes and warnings of a long diff."`
}

// A job is the input of a command, on its way to a cluster.
type job struct {
	cluster *client.Client
	input   *manifest.Input
	request api.ApplyRequest
	// passwords has the passwords by user, and storedSalts the salts with which they are compared.
	passwords   map[string]string
	storedSalts map[credentialName]api.StoredSalt
	full        bool
}

// load checks the flags, and reads the files and the passwords. It sends nothing.
func (f *Files) load(flags client.Flags) (*job, error) {
	if slices.Contains(f.Paths, "") {
		return nil, errors.New("--file is empty; give it a value")
	}
	owner, ownerErr := optional("--owner", f.Owner)
	label, labelErr := optional("--cluster", f.Cluster)
	if err := errors.Join(ownerErr, labelErr); err != nil {
		return nil, err
	}
	if owner == "" && (f.Prune || f.TakeOver) {
		return nil, errors.New("--prune and --take-over need --owner")
	}

	cluster, err := flags.HTTPClient()
	if err != nil {
		return nil, err
	}
	input, err := manifest.Read(f.Paths, label)
	if err != nil {
		return nil, err
	}
	// A job that looks for drift must not pass after a failed checkout.
	if f.Prune && isEmpty(input.Objects) {
		return nil, errors.New("the input lists no topic, user, ACL or quota, so --prune deletes nothing; check the paths of --file")
	}
	passwords, err := f.passwordsFor(input)
	if err != nil {
		return nil, err
	}
	request := api.ApplyRequest{Objects: input.Objects, Owner: owner, Prune: f.Prune, TakeOver: f.TakeOver}
	return &job{cluster: cluster, input: input, request: request, passwords: passwords, full: f.Full}, nil
}

// optional returns the value of a flag, or "" if it is absent. An empty one comes from an unset variable of a script, which must
// not turn off what the flag stands for.
func optional(flag string, value *string) (string, error) {
	switch {
	case value == nil:
		return "", nil
	case *value == "":
		return "", fmt.Errorf("%s is empty; give it a value", flag)
	}
	return *value, nil
}

// preview sends the request to a route that changes nothing.
func (j *job) preview(ctx context.Context, path string) (*result, error) {
	if err := j.saltForComparison(ctx, path == diffPath); err != nil {
		return nil, err
	}
	body, err := json.Marshal(j.request)
	if err != nil {
		return nil, err
	}
	if len(body) > api.MaxApplyBytes {
		return nil, fmt.Errorf("the objects take more than %s as JSON; split them among several owners", printed.Bytes(api.MaxApplyBytes))
	}

	var diff api.Diff
	if err := j.cluster.Change(ctx, "POST", path, json.RawMessage(body), &diff); err != nil {
		return nil, withUpgradeAdvice(err)
	}
	return j.resultOf(diff), nil
}

// withUpgradeAdvice adds the remedy to the error of a controller that lacks a route.
func withUpgradeAdvice(err error) error {
	if errors.Is(err, client.ErrNoRoute) || client.LeaderLacksRoute(err) {
		return fmt.Errorf("%w\nif a controller still runs the previous release, finish the upgrade first; nothing has changed", err)
	}
	return err
}
