package risks

// This file finds the changes of ACLs that lock out their own author, the brokers or the controllers. It asks the authorizer
// about each known login, before and after the change.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records/text/printed"
)

const (
	// CallerLockedOut says that the author of a change loses their own password, or a permission on the cluster.
	CallerLockedOut Code = "CALLER_LOCKED_OUT"
	// BrokersLockedOut says that brokers can lose their password, or the permission CLUSTER_ACTION.
	BrokersLockedOut Code = "BROKERS_LOCKED_OUT"
	// ControllersLockedOut says that the controllers can lose the password or a permission with which they query the brokers.
	ControllersLockedOut Code = "CONTROLLERS_LOCKED_OUT"
)

// Security is what the active controller knows about authentication and authorization, beside the metadata.
type Security struct {
	// Authorizer is nil if the controller has none.
	Authorizer *access.Authorizer
	// Caller is the author of the change.
	Caller access.Caller
	// SeesSettings says that the risks may reveal the controller's settings to the caller.
	SeesSettings bool
	Logins       Logins
	// BrokersWithoutAuthorizer has the sorted ids of the brokers that are known to enforce no ACLs, or only report.UnnamedBroker.
	BrokersWithoutAuthorizer []int32
}

// Logins says as whom the nodes of a cluster log in.
type Logins struct {
	// Brokers has the latest login of each broker at this controller, by id.
	Brokers map[int32]access.Caller
	// BrokerClient is the principal with whose password the controller logs in at the brokers, or "". It is a setting.
	BrokerClient string
}

// withoutBrokerQueries is what a lockout of Logins.BrokerClient costs.
const withoutBrokerQueries = "sizes, disk checks and unclean recovery depend on those queries"

// hiddenLogins stands in for the rules that would reveal a setting.
var hiddenLogins = Unchecked("the effect on the users in the controller's settings", "you lack DESCRIBE_CONFIGS on the cluster")

// showsSuperUser reports whether a principal is a super user, and the caller may know that.
func (s *Security) showsSuperUser(principal string) bool {
	return s.SeesSettings && s.Authorizer != nil && s.Authorizer.Trusts(access.Caller{Principal: principal})
}

// unknownLogins names the brokers whose principals the controller does not know. A dummy broker has none.
func (s *Security) unknownLogins(img *image.Image) []Risk {
	var ids []int32
	for b := range img.Brokers() {
		if _, known := s.Logins.Brokers[b.ID]; !known && !b.Manual() {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return []Risk{Unchecked("the effect on "+brokersInBrief(ids), "this controller has seen no login from there")}
}

// brokersByPrincipal returns the sorted ids of the brokers whose logins fulfil a condition.
func (l Logins) brokersByPrincipal(matches func(access.Caller) bool) map[string][]int32 {
	ids := map[string][]int32{}
	for _, id := range slices.Sorted(maps.Keys(l.Brokers)) {
		if login := l.Brokers[id]; matches(login) {
			ids[login.Principal] = append(ids[login.Principal], id)
		}
	}
	return ids
}

// brokersInBrief names the first of some brokers, and counts the others.
func brokersInBrief(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprintf("broker %d", ids[0])
	}
	return fmt.Sprintf("broker %d %s", ids[0], printed.AndMore(len(ids)-1))
}

func (c ACLChange) lockouts() []Risk {
	found := slices.Concat(c.callerLockout(), c.brokerLockouts())
	if c.Security.SeesSettings {
		found = append(found, c.controllerLockouts()...)
	}

	if c.mayRestrictCluster() {
		found = append(found, c.Security.unknownLogins(c.Before)...)
		if !c.Security.SeesSettings {
			found = append(found, hiddenLogins)
		}
	}
	return found
}

// mayRestrictCluster reports whether anybody at all can lose a permission on the cluster.
func (c ACLChange) mayRestrictCluster() bool {
	for _, acl := range c.Created {
		if isOnCluster(acl) && (denies(acl) || !hasACL(c.Before, access.Cluster)) {
			return true
		}
	}
	return slices.ContainsFunc(c.Deleted, isOnCluster)
}

// lost returns the names of those of some operations that a client may do before the change, but not after it.
func (c ACLChange) lost(client access.Caller, on access.Resource, operations ...access.Operation) (names []string) {
	authorizer := c.Security.Authorizer
	for _, op := range operations {
		if authorizer.Allowed(c.Before, client, op, on) && !authorizer.Allowed(c.After, client, op, on) {
			names = append(names, op.String())
		}
	}
	return names
}

func (c ACLChange) callerLockout() []Risk {
	caller := c.Security.Caller
	lost := c.lost(caller, access.Cluster, access.Alter, access.Describe, access.AlterConfigs, access.DescribeConfigs)
	if len(lost) == 0 {
		return nil
	}
	risk := warning(CallerLockedOut, "you (%s) lose your own permission %s on the cluster", caller.Principal, strings.Join(lost, ", "))
	if slices.Contains(lost, access.Alter.String()) {
		risk.Message += ", so you cannot undo this change"
	}
	return []Risk{risk}
}

func (c ACLChange) brokerLockouts() (found []Risk) {
	lockedOut := c.Security.Logins.brokersByPrincipal(func(login access.Caller) bool {
		return len(c.lost(login, access.Cluster, access.ClusterAction)) > 0
	})
	for _, principal := range slices.Sorted(maps.Keys(lockedOut)) {
		found = append(found, warning(BrokersLockedOut, "%s, the login of %s, loses CLUSTER_ACTION on the cluster; a broker halts without it",
			principal, brokersInBrief(lockedOut[principal])))
	}
	return found
}

// controllerLockouts looks only at the queries to brokers. Controllers that authenticate each other need no ACLs for that.
func (c ACLChange) controllerLockouts() (found []Risk) {
	principal := c.Security.Logins.BrokerClient
	if principal == "" {
		return nil
	}

	report := func(resources string, lost []string) {
		if len(lost) > 0 {
			found = append(found, warning(ControllersLockedOut, "the controllers query the brokers as %s, which loses %s on %s; %s",
				principal, strings.Join(lost, ", "), resources, withoutBrokerQueries))
		}
	}
	for _, host := range c.hostsOf(principal) {
		client := access.Caller{Principal: principal, Host: host}
		report("the cluster", c.lost(client, access.Cluster, access.Describe, access.DescribeConfigs))
		report("all topics", c.lost(client, access.Topic(unnamed), access.Describe, access.Read))
	}
	return found
}

// hostsOf returns the addresses from which a principal may connect to the brokers. These are unknown, so each host counts for which
// the principal is named: by the change, or by a stored ACL on the cluster or on all topics.
func (c ACLChange) hostsOf(principal string) []string {
	acls := slices.Concat(c.Created, c.Deleted)
	for _, on := range []access.Resource{access.Cluster, access.Topic(unnamed)} {
		acls = slices.AppendSeq(acls, c.Before.MatchingACLs(int8(on.Type), on.Name))
	}

	hosts := []string{aclWildcard}
	for _, acl := range acls {
		if acl.Principal == principal && len(hosts) < maxACLsCompared && !slices.Contains(hosts, acl.Host) {
			hosts = append(hosts, acl.Host)
		}
	}
	return hosts
}
