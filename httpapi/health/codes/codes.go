// Package codes is the table of all codes that the checks of package health can raise, with what each means and what to do.
// The program does not import it. Its tests compare it with the checks, and generate docs/health.md from it:
//
//	go test ./httpapi/health/codes -run ReferencePage -rewrite
package codes

import "yakt/httpapi/health"

// codeEntry documents one code for operators. Its texts are Markdown, with links relative to docs/. A raw string cannot
// contain a backquote, so {braces} mark code. A code of this table in braces becomes a link to its entry.
type codeEntry struct {
	code string
	// severity is the usual severity. Among the reasons against a stop, a failure means no and a warning means unknown.
	severity health.Severity
	// except is another severity that the check has in some cases, if any.
	except exception
	// meaning says what the check has found, and what the consequences are.
	meaning string
	// action says what to do.
	action string
}

// exception is a severity that applies only in some cases.
type exception struct {
	severity health.Severity
	// when names the case, as in "if the user was deleted".
	when string
}

// codeSection is a group of codes under one heading of the page.
type codeSection struct {
	title string
	intro string
	// againstStop says that only `yakt can-stop` raises these codes.
	againstStop bool
	codes       []codeEntry
}

// codeTable has all codes, in the order of the page.
var codeTable = []codeSection{
	{title: "Controllers", codes: controllerCodes},
	{title: "Brokers", codes: brokerCodes},
	{title: "Clients", codes: clientCodes, intro: `These problems affect clients even when all brokers are healthy.`},
	{
		title: "Settings",
		codes: settingCodes,
		intro: `Most of these checks are notes, so a rolling config change blocks neither {can-stop} nor {status --wait}.
			Values are shown only to callers with DescribeConfigs on the cluster. Secrets and values from a config provider are
			never compared.`,
	},
	{
		title: "Partitions",
		codes: partitionCodes,
		intro: `Each partition is counted only under its worst state. {yakt why TOPIC} explains individual partitions.`,
	},
	{title: "The balancer", codes: balancerCodes},
	{title: "Disks and policies", codes: policyCodes},
	{
		title:       "Reasons against a stop",
		codes:       stopCodes,
		againstStop: true,
		intro: `{yakt can-stop} answers *no* or *unknown* for the reasons below. It can also report {NO_QUORUM},
			{CONTROLLER_NOT_ADMITTED}, {QUORUM_UNKNOWN}, {CONTROLLER_UNKNOWN}, {CERTIFICATE_NOT_LOADED} and {STALE_ANSWER}.`,
	},
}
