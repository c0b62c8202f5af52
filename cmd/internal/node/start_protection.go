package node

// All security comes from the properties file, so a forgotten --config would open the cluster to anyone. A data
// directory therefore has a state file of its protection: whether the last start had TLS, authentication and an
// authorizer. This file writes that state file, and refuses a start with less.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/records/sleep"
)

// aclPollInterval is how often a node without an authorizer looks whether the cluster has ACLs.
const aclPollInterval = time.Second

// protection returns the security of this start. TLS and authentication count if any listener has them.
func (n *Node) protection() datadir.Protection {
	protection := datadir.Protection{Authorizer: n.settings.Authorizer != nil}
	for _, listener := range n.security.All() {
		if listener.TLS != nil {
			protection.TLS = true
		}
		if listener.Authenticates() {
			protection.Authentication = true
		}
	}
	return protection
}

// hasProperties reports whether this start has a properties file with any content.
func (n *Node) hasProperties() bool { return len(n.settings.Properties) > 0 }

// missingProtection names the parts of an expected protection that this start lacks.
func (n *Node) missingProtection(expected datadir.Protection) []string {
	actual := n.protection()

	var missing []string
	if expected.TLS && !actual.TLS {
		missing = append(missing, "TLS")
	}
	if expected.Authentication && !actual.Authentication {
		missing = append(missing, "authentication")
	}

	// The ACLs in a migrated or restored log may be meant for the brokers alone. So they only call for an
	// authorizer if there is no properties file to say otherwise.
	needsAuthorizer := expected.Authorizer || (expected.ACLs && !n.hasProperties())
	if needsAuthorizer && !actual.Authorizer {
		missing = append(missing, "an authorizer")
	}
	return missing
}

// checkProtection refuses settings with less security than the data directory expects, unless the operator has
// allowed that.
func (n *Node) checkProtection() error {
	if n.settings.AllowLessSecurity {
		n.logger.Warn(config.LessSecurityFlag+" is set, so this node does not refuse a start with weaker security settings",
			"advice", "remove the flag after this start")
		return nil
	}

	// No directory can expect more than everything, so nothing has to be read then.
	everything := datadir.Protection{TLS: true, Authentication: true, Authorizer: true}
	if len(n.missingProtection(everything)) == 0 {
		return nil
	}

	expected, err := n.expectedProtection()
	if err != nil {
		return err
	}
	missing := n.missingProtection(expected)
	if len(missing) == 0 {
		return nil
	}

	remedy := "correct the --config file"
	if !n.hasProperties() {
		remedy = "add --config with the controller's properties file"
	}
	return fmt.Errorf("the cluster in %s was secured with %s, which this start would turn off; %s. "+
		"If that is intended, start once with %s",
		n.settings.DataDir, strings.Join(missing, " and "), remedy, config.LessSecurityFlag)
}

// expectedProtection returns the state file of the data directory. Without a state file, it returns what the log shows.
func (n *Node) expectedProtection() (datadir.Protection, error) {
	noted, err := datadir.ReadProtection(n.settings.DataDir)
	if !errors.Is(err, os.ErrNotExist) {
		return noted, err
	}

	// A damaged log is no reason to refuse here. The start itself reports it better, and can recover from more.
	inLog, err := n.protectionInLog()
	if err != nil {
		n.logger.Warn("cannot determine from the log whether this cluster was secured", "err", err,
			"advice", "missing security settings may go undetected at this start; compare them with those of the other controllers")
	}
	return inLog, nil
}

// protectionInLog derives the protection from the ACLs and the registered controllers in the log.
//
// That is good evidence in an unused directory, which a migration or a restore has just written. If a node has run
// there, the log proves less: that node may have had no authorizer, or may have accepted plain text too. Then the ACLs
// do not count, and the rest only counts against a start without any properties.
func (n *Node) protectionInLog() (protection datadir.Protection, err error) {
	dir, err := datadir.OpenStopped(n.settings.DataDir)
	if err != nil {
		return datadir.Protection{}, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()

	if !dir.Unused() && n.hasProperties() {
		return datadir.Protection{}, nil
	}

	img, err := datadir.ReplayLog(dir, nil)
	if err != nil {
		return datadir.Protection{}, err
	}
	protection = datadir.ProtectionOf(img, n.settings.NodeID)
	protection.ACLs = protection.ACLs && dir.Unused()
	return protection, nil
}

// rememberProtection updates the state file. The caller holds the lock of the directory. A full disk must
// not stop the node, so a failure is only logged.
func (n *Node) rememberProtection() {
	protection := n.protection()

	// A node that accepts plain text beside TLS may be on its way back to plain text. The next start must be able
	// to take that last step.
	if n.settings.AcceptPlaintext {
		protection.TLS = false
		protection.Authentication = false
	}

	noted, err := datadir.ReadProtection(n.settings.DataDir)
	if err == nil && noted == protection {
		return
	}
	if err := protection.Write(n.settings.DataDir); err != nil {
		n.logger.Warn("cannot store the current security settings in the data directory", "err", err,
			"advice", "a later start with weaker settings may not be refused; check the directory's disk and permissions")
	}
}

// logUnenforcedACLs warns once if the log of a node without an authorizer has ACLs. An empty directory
// expects no protection, so this is the only sign that a joining node lacks its properties file.
func (n *Node) logUnenforcedACLs(ctx context.Context) {
	for !n.controller.Image().HasACLs() {
		if !sleep.For(ctx, aclPollInterval) {
			return
		}
	}
	n.logger.Warn("the cluster has ACLs, but this node has no authorizer and allows every request",
		"advice", "start it with --config and authorizer.class.name; brokers do not check the requests that they forward")
}
