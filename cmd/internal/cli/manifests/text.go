package manifests

// This file prints a diff. What can do harm comes last, where the log of a pipeline ends, and is never shortened.

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records/text/printed"
)

const (
	// maxHarmless is how many new objects or notes are printed without --full.
	maxHarmless = 50
	// maxAlike is how many warnings of one code, and how many objects of one risk, are printed without --full.
	maxAlike = 10
)

// Text implements cli.Result.
func (r *result) Text(w io.Writer) {
	r.printNotes(w)
	r.printChanges(w)
	r.printRisks(w)

	counts := map[string]int{}
	for _, change := range r.Changes {
		counts[change.Action]++
	}
	created, updated, deleted := counts[api.ActionCreate], counts[api.ActionUpdate], counts[api.ActionDelete]
	switch {
	case len(r.Refusals) > 0:
		cli.Line(w, "Refused, so nothing changes.")
		return
	case r.Applied:
		cli.Line(w, "Applied: %d created, %d updated, %d deleted, %d unchanged.", created, updated, deleted, r.Unchanged)
		return
	case len(r.Changes) > 0:
		cli.Line(w, "Not applied: %d to create, %d to update, %d to delete, %d unchanged.", created, updated, deleted, r.Unchanged)
	case r.isEmpty:
		cli.Line(w, "There is nothing to change: the input lists no topic, user, ACL or quota.")
	default:
		cli.Line(w, "There is nothing to change.")
	}
	cli.Line(w, "Plan: %s", r.Plan)
}

func (r *result) printNotes(w io.Writer) {
	var skipped []string
	for _, kind := range slices.Sorted(maps.Keys(r.Skipped)) {
		skipped = append(skipped, fmt.Sprint(r.Skipped[kind], " ", kind))
	}
	if len(skipped) > 0 {
		cli.Line(w, "Skipped: %s.", strings.Join(skipped, ", "))
	}

	for i, note := range r.Notes {
		if i == maxHarmless && !r.full {
			cli.Line(w, "Note: %s; --full prints them.", printed.AndMore(len(r.Notes)-i))
			break
		}
		printNote(w, note)
	}
}

func printNote(w io.Writer, note api.ObjectNote) {
	cli.Line(w, "Note: %s: %s.", subject(note.ObjectName), strings.TrimSuffix(note.Message, "."))
	printACLs(w, " ", note.ACLs)
}

func (r *result) printChanges(w io.Writer) {
	harmless := 0
	for _, change := range r.Changes {
		if change.Action != api.ActionCreate {
			continue
		}
		if !slices.ContainsFunc(change.Risks, needsConsent) && len(change.AddedACLs) == 0 && !r.full {
			if harmless++; harmless > maxHarmless {
				continue
			}
		}
		printChange(w, "+", change)
	}
	if harmless > maxHarmless {
		cli.Line(w, "+ %s; --full prints them", printed.AndMore(harmless-maxHarmless))
	}

	for _, change := range r.Changes {
		if change.Action == api.ActionUpdate {
			printChange(w, "~", change)
		}
	}
	for _, change := range r.Changes {
		if change.Action == api.ActionDelete {
			printChange(w, "-", change)
		}
	}
}

// needsConsent reports whether a risk can stop an apply.
func needsConsent(risk risks.Risk) bool {
	return risk.NeedsConsent || slices.Contains(risks.Lockouts(), risk.Code)
}

// printChange prints an object that comes or goes on one line, and each value that changes on a line of its own.
func printChange(w io.Writer, sign string, change api.ObjectChange) {
	if change.Action == api.ActionUpdate || len(change.Fields) == 0 {
		cli.Line(w, "%s %s", sign, subject(change.ObjectName))
		for _, f := range change.Fields {
			cli.Line(w, "    %s: %s -> %s", word(f.Name), value(f.Before), value(f.After))
		}
	} else {
		var values []string
		for _, f := range change.Fields {
			values = append(values, word(f.Name)+"="+value(cmp.Or(f.After, f.Before)))
		}
		cli.Line(w, "%s %s: %s", sign, subject(change.ObjectName), strings.Join(values, " "))
	}
	printACLs(w, "+", change.AddedACLs)
	printACLs(w, "-", change.RemovedACLs)
}

// printACLs prints a line for all ACLs that differ only in their operation.
func printACLs(w io.Writer, sign string, acls []api.ACLSpec) {
	var rules []api.ACLSpec
	operations := map[api.ACLSpec][]string{}
	for _, acl := range acls {
		rule := acl
		rule.Operation = ""
		if operations[rule] == nil {
			rules = append(rules, rule)
		}
		operations[rule] = append(operations[rule], acl.Operation)
	}

	for _, rule := range rules {
		resource := rule.ResourceType + " "
		if rule.PatternType == "PREFIXED" {
			resource += "prefix "
		}
		resource += word(rule.ResourceName)
		if rule.Host != "" && rule.Host != "*" {
			resource += " from " + word(rule.Host)
		}
		cli.Line(w, "    %s %s %s on %s", sign, rule.PermissionType, strings.Join(operations[rule], ","), resource)
	}
}

// printRisks prints each risk once, with the objects that have it. The warnings come first.
func (r *result) printRisks(w io.Writer) {
	var all []risks.Risk
	subjects := map[risks.Risk][]string{}
	for _, change := range r.Changes {
		for _, risk := range change.Risks {
			all = append(all, risk)
			subjects[risk] = append(subjects[risk], subject(change.ObjectName))
		}
	}
	all = risks.Distinct(all, r.Risks)

	describe := func(risk risks.Risk) string {
		names := subjects[risk]
		about := " for " + printed.List(names, maxAlike)
		if len(names) == 0 {
			about = ""
		} else if r.full {
			about = " for " + strings.Join(names, ", ")
		}
		return string(risk.Code) + about + ": " + strings.TrimSuffix(risk.Message, ".")
	}

	warnings := map[risks.Code]int{}
	for _, risk := range all {
		if needsConsent(risk) {
			continue
		}
		if warnings[risk.Code]++; warnings[risk.Code] <= maxAlike || r.full {
			cli.Line(w, "Warning %s.", describe(risk))
		}
	}
	for _, code := range slices.Sorted(maps.Keys(warnings)) {
		if warnings[code] > maxAlike && !r.full {
			cli.Line(w, "Warning %s: %s; --full prints them.", code, printed.AndMore(warnings[code]-maxAlike))
		}
	}
	for _, risk := range all {
		if needsConsent(risk) {
			cli.Line(w, "Risk %s.", describe(risk))
		}
	}
}

// subject names an object.
func subject(name api.ObjectName) string {
	switch name.Kind {
	case api.KindPrincipal:
		return "ACLs of " + word(name.Name)
	case api.KindQuota:
		return "quotas of " + name.Name
	}
	return name.Kind + " " + word(name.Name)
}

func value(text *string) string {
	if text == nil {
		return "(not set)"
	}
	return word(*text)
}

// word quotes a user's text, unless it cannot be mistaken for a part of the line around it.
func word(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-*:=,/@"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return strconv.Quote(text)
}
