package resources

// This file has what the commands share for changing a cluster: KEY=VALUE arguments, and the rule for --yes and --dry-run.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
)

// parseKeyValues returns the values of KEY=VALUE arguments by key. Its errors name the flag, and show the example.
func parseKeyValues(flag string, args []string, example string) (map[string]string, error) {
	values := map[string]string{}
	for _, arg := range args {
		key, value, hasValue := strings.Cut(arg, "=")
		if key == "" || !hasValue {
			return nil, fmt.Errorf("%s: %.200q is not KEY=VALUE; write it like %s", flag, arg, example)
		}
		if _, isRepeated := values[key]; isRepeated {
			return nil, fmt.Errorf("%s: %.200q is given twice; remove one of them", flag, key)
		}
		values[key] = value
	}
	return values, nil
}

// Consent gives the flags --yes and --dry-run to each command that embeds it.
type Consent struct {
	Yes    bool `help:"Apply a change that can delete messages, stop writes or lock users out, or that cannot be undone. Other changes need no confirmation."`
	DryRun bool `help:"Show the change and its risks, and apply nothing, even with --yes."`
}

// clientForChange returns the client for a command that reads the cluster to work out its change. It reads from the active
// controller: a standby that lags could show an ACL that has been deleted, and the command would not create it again.
func clientForChange(flags client.Flags) (*client.Client, error) {
	cluster, err := flags.HTTPClient()
	if err != nil {
		return nil, err
	}
	cluster.ReadFromLeader = true
	return cluster, nil
}

// A change is what a command is about to do.
type change struct {
	// actions say what it does, in the imperative: "set retention.ms of topic orders to 1000".
	actions []string
	// validate has the controller check the change and find its risks, without storing it.
	validate func() (response, error)
	// apply sends the change, and returns the controller's response.
	apply func() (response, error)
}

// response is the controller's response to a change.
type response = object[responseFields]

// responseFields has what the responses to all changes share.
type responseFields struct {
	// Warnings say why a stored change has no effect.
	Warnings []string
	// Changed is false if a topic already is as requested.
	Changed *bool
	api.Validation
}

// previewWith returns the preview of a change that consists of several requests, given the risks of all.
func previewWith(found []risks.Risk) (preview response) {
	preview.fields.Risks = risks.Distinct(found)
	return preview
}

// send sends a request that must not be applied twice, and returns its response.
func send(ctx context.Context, cluster *client.Client, method, path string, body any) (response, error) {
	var r response
	err := cluster.ChangeOnce(ctx, method, path, body, &r)
	return r, err
}

// requestChange returns a change that consists of one request to a route with the parameter validateOnly. The caller adds
// the actions.
func requestChange(ctx context.Context, cluster *client.Client, method, path string, body any) change {
	return change{
		validate: func() (r response, err error) {
			err = validateOnly(ctx, cluster, method, path, body, &r)
			return r, err
		},
		apply: func() (response, error) { return send(ctx, cluster, method, path, body) },
	}
}

// validateOnly has the controller check a request without storing it.
func validateOnly(ctx context.Context, cluster *client.Client, method, path string, body, result any) error {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return cluster.Change(ctx, method, path+separator+"validateOnly=true", body, result)
}

// errNotConfirmed is the error of a change that has risks, and lacks --yes.
var errNotConfirmed = errors.New("nothing has changed; add --yes to accept the risks above")

// carryOut applies a change, or only shows it: with --dry-run, or if it has risks and --yes is missing. The latter is an
// error, so that a script does not go on as if the change had been made.
func (c Consent) carryOut(ch change) (cli.Result, error) {
	preview, err := ch.validate()
	if err != nil {
		return nil, err // Nobody should be asked to confirm a change that the controller refuses.
	}
	if changed := preview.fields.Changed; changed != nil && !*changed {
		ch.actions = nil
	}
	result := newOutcome(ch.actions, preview.fields.Risks)

	isConfirmed := c.Yes || len(result.Risks) == 0
	if c.DryRun || !isConfirmed {
		result.addWarnings(preview.fields.Warnings)
		if c.DryRun {
			return result, nil
		}
		return result, errNotConfirmed
	}

	r, err := ch.apply()
	if err != nil {
		return nil, err
	}
	result.Applied = true
	result.Response = r.original
	result.addWarnings(r.fields.Warnings)
	return result, nil
}

// unchanged returns the outcome of a command that finds nothing to send. original stands in for the controller's response.
func (c Consent) unchanged(original json.RawMessage) outcome {
	result := newOutcome(nil, nil)
	if !c.DryRun {
		result.Applied = true
		result.Response = original
	}
	return result
}

// outcome is the result of a command that changes something, or that shows a change.
type outcome struct {
	Applied bool     `json:"applied"`
	Actions []string `json:"actions"`
	// Next names a command that shows what the controller cannot know.
	Next string `json:"next,omitempty"`
	findings
	// Response is the controller's response to a change that was applied.
	Response json.RawMessage `json:"response,omitempty"`
}

// newOutcome returns the outcome of a change that is not applied yet.
func newOutcome(actions []string, found []risks.Risk) outcome {
	return outcome{Actions: append([]string{}, actions...), findings: newFindings(found)}
}

// findings are the risks of a change as a command prints them.
type findings struct {
	// Risks has those that need consent, and Warnings the others.
	Risks    []string `json:"risks"`
	Warnings []string `json:"warnings,omitempty"`
	// RiskCodes has the codes of the risks, and of the warnings that have one, each once.
	RiskCodes []risks.Code `json:"riskCodes"`
}

func newFindings(found []risks.Risk) findings {
	f := findings{Risks: []string{}, RiskCodes: []risks.Code{}}
	for _, risk := range found {
		if risk.NeedsConsent {
			f.Risks = append(f.Risks, risk.Message)
		} else {
			f.Warnings = append(f.Warnings, risk.Message)
		}
		if !slices.Contains(f.RiskCodes, risk.Code) {
			f.RiskCodes = append(f.RiskCodes, risk.Code)
		}
	}
	return f
}

// addWarnings skips those that the outcome has already. The response to a change can repeat a warning of its preview.
func (o *outcome) addWarnings(warnings []string) {
	for _, warning := range warnings {
		if !slices.Contains(o.Warnings, warning) {
			o.Warnings = append(o.Warnings, warning)
		}
	}
}

func (o outcome) Text(w io.Writer) {
	switch {
	case len(o.Actions) == 0:
		cli.Line(w, "There is nothing to change.")
	case o.Applied:
		cli.Line(w, "Applied:")
	default:
		cli.Line(w, "Not applied. The command would:")
	}
	for _, action := range o.Actions {
		cli.Line(w, "  %s", action)
	}
	o.findings.print(w)
	if o.Next != "" {
		cli.Line(w, "%s", o.Next)
	}
}

func (f findings) print(w io.Writer) {
	for _, risk := range f.Risks {
		cli.Line(w, "Risk: %s.", risk)
	}
	for _, warning := range f.Warnings {
		cli.Line(w, "Warning: %s.", strings.TrimSuffix(warning, "."))
	}
}
