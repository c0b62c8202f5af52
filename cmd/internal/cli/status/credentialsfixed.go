package status

// This file has `yakt can-stop --credentials-fixed`. The remedy for a broker's outdated credential is a restart with corrected
// files. No controller can see those files, so without the operator's word the answer for that restart would stay unknown.

import (
	"slices"
	"strconv"

	"yakt/httpapi/health"
)

// loginCode is the code of the check that doubts whether brokers can log in again.
const loginCode = "STOP_NEEDS_LOGIN"

// trustCredentials turns the answer into yes if the only doubt is whether the brokers that stop can log in again.
func (p *prediction) trustCredentials() {
	if p.Answer != "unknown" {
		return
	}
	for _, check := range p.Checks {
		if check.Severity != "note" && !p.doubtsOnlyStoppingBrokers(check) {
			return
		}
	}
	p.Answer = "yes"
	p.Summary = "The stop is safe, assuming that you have corrected the brokers' credentials for the controllers."
	p.Ignored = []string{loginCode}
}

// doubtsOnlyStoppingBrokers reports whether a check is about the logins of brokers that stop, and of no others. A broker that
// keeps running does not reload its files, so a failover of the controllers could still lock it out.
func (p *prediction) doubtsOnlyStoppingBrokers(check health.Check) bool {
	if check.Code != loginCode || len(check.Objects) != check.Total {
		return false
	}
	for _, broker := range check.Objects {
		if !slices.ContainsFunc(p.Brokers, func(id int32) bool { return strconv.Itoa(int(id)) == broker.Name }) {
			return false
		}
	}
	return true
}
