package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/peers"
)

// All security comes from the properties file, so a forgotten --config would open the cluster to
// anyone. A data directory therefore remembers its protection, and a start with less is refused.

// protection returns the security of the settings.
func (n *Node) protection() datadir.Protection {
	p := datadir.Protection{Authorizer: n.settings.Authorizer != nil}
	for _, l := range n.security.All() {
		p.TLS = p.TLS || l.TLS != nil
		p.Authentication = p.Authentication || l.Authenticates()
	}
	return p
}

// missingProtection names the parts of an expected protection that the settings lack.
func (n *Node) missingProtection(expected datadir.Protection) (parts []string) {
	has := n.protection()
	if expected.TLS && !has.TLS {
		parts = append(parts, "TLS")
	}
	if expected.Authentication && !has.Authentication {
		parts = append(parts, "authentication")
	}
	if (expected.Authorizer || expected.ACLs && len(n.settings.Properties) == 0) && !has.Authorizer {
		parts = append(parts, "an authorizer")
	}
	return parts
}

// checkProtection refuses settings with less security than the data directory expects.
func (n *Node) checkProtection() error {
	if n.settings.AllowLessSecurity {
		n.logger.Warn(config.LessSecurityFlag+" is set; a forgotten --config would go unnoticed",
			"advice", "remove the flag after this start")
		return nil
	}
	if len(n.missingProtection(datadir.Protection{TLS: true, Authentication: true, Authorizer: true})) == 0 {
		return nil
	}
	expected, err := datadir.ReadProtection(n.settings.DataDir)
	if errors.Is(err, os.ErrNotExist) {
		// The start itself reports a damaged log better, and can recover from more.
		if expected, err = n.protectionInLog(); err != nil {
			n.logger.Warn("cannot tell from the log whether this cluster was secured", "err", err)
		}
	} else if err != nil {
		return err
	}
	parts := n.missingProtection(expected)
	if len(parts) == 0 {
		return nil
	}
	remedy := "correct the file of --config"
	if len(n.settings.Properties) == 0 {
		remedy = "add --config with the controller's properties file"
	}
	return fmt.Errorf("the cluster in %s was secured with %s, which this start would turn off; %s. "+
		"To turn that off on purpose, start once with %s",
		n.settings.DataDir, strings.Join(parts, " and "), remedy, config.LessSecurityFlag)
}

// protectionInLog stands in for the note in a directory without one. If a node has run there, the
// log proves less: that node may have had no authorizer, or may have accepted plain text too.
func (n *Node) protectionInLog() (p datadir.Protection, err error) {
	dir, err := datadir.OpenStopped(n.settings.DataDir)
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if !dir.Unused() && len(n.settings.Properties) > 0 {
		return p, nil
	}
	img, err := datadir.ReplayLog(dir, nil)
	if err != nil {
		return p, err
	}
	p = datadir.ProtectionOf(img, n.settings.NodeID)
	p.ACLs = p.ACLs && dir.Unused()
	return p, nil
}

// rememberProtection updates the note. The caller holds the lock of the directory. A full disk must
// not stop the node, so a failure is only logged.
func (n *Node) rememberProtection() {
	p := n.protection()
	if n.settings.AcceptPlaintext { // the next start may be the last step back to plain text
		p.TLS, p.Authentication = false, false
	}
	if noted, err := datadir.ReadProtection(n.settings.DataDir); err == nil && noted == p {
		return
	}
	if err := p.Write(n.settings.DataDir); err != nil {
		n.logger.Warn("cannot store the security of this start in the data directory", "err", err)
	}
}

// logUnenforcedACLs warns if the log of a node without an authorizer has ACLs. An empty directory
// expects no protection, so this is the only sign that a joining node lacks its properties file.
func (n *Node) logUnenforcedACLs(ctx context.Context) {
	for !datadir.HasACLs(n.controller.Image()) {
		if !peers.Pause(ctx, time.Second) {
			return
		}
	}
	n.logger.Warn("the cluster has ACLs, but this node has no authorizer and allows every request",
		"advice", "start it with --config and authorizer.class.name, unless the ACLs are for the brokers alone")
}
