package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/raftlog/migrate"
)

// All security comes from the properties file, so a forgotten --config would open the cluster to
// anyone. A data directory therefore remembers its protection, and a start with less is refused.

const (
	// protectionFile is the note in a data directory that has a protection.
	protectionFile   = "security.json"
	lessSecurityFlag = "--allow-less-security"
)

// protection is the security that a data directory expects of its next start.
type protection struct {
	TLS            bool `json:"tls"`            // on any listener
	Authentication bool `json:"authentication"` // on any listener
	Authorizer     bool `json:"authorizer"`
	// ACLs means that a migrated or restored log has some. They may be meant for the brokers alone,
	// so they only call for an authorizer if there is no properties file to say otherwise.
	ACLs bool `json:"acls,omitempty"`
}

// protection returns the security of the settings.
func (s *Settings) protection() protection {
	p := protection{Authorizer: s.Authorizer != nil}
	for _, l := range s.all() {
		p.TLS = p.TLS || l.security.tls != nil
		p.Authentication = p.Authentication || l.security.authenticates()
	}
	return p
}

// protectionOf returns what a log shows of the security of a controller, or of all controllers if
// that one has never registered.
func protectionOf(img *image.Image, node int32) protection {
	p := protection{ACLs: hasACLs(img)}
	_, registered := img.Controller(node)
	for c := range img.Controllers() {
		if registered && c.ControllerID != node {
			continue
		}
		for _, e := range c.EndPoints {
			if e.SecurityProtocol < 0 || int(e.SecurityProtocol) >= len(plan.SecurityProtocols) {
				continue
			}
			parts := strings.Split(plan.SecurityProtocols[e.SecurityProtocol], "_")
			p.TLS = p.TLS || slices.Contains(parts, "SSL")
			p.Authentication = p.Authentication || slices.Contains(parts, "SASL")
		}
	}
	return p
}

func hasACLs(img *image.Image) bool {
	for range img.ACLs() {
		return true
	}
	return false
}

func (p protection) write(dir string) error {
	return migrate.WriteNote(filepath.Join(dir, protectionFile), p)
}

// missing names the parts of an expected protection that the settings lack.
func (s *Settings) missing(expected protection) (parts []string) {
	has := s.protection()
	if expected.TLS && !has.TLS {
		parts = append(parts, "TLS")
	}
	if expected.Authentication && !has.Authentication {
		parts = append(parts, "authentication")
	}
	if (expected.Authorizer || expected.ACLs && len(s.Properties) == 0) && !has.Authorizer {
		parts = append(parts, "an authorizer")
	}
	return parts
}

// checkProtection refuses settings with less security than the data directory expects.
func (s *Settings) checkProtection(logger *slog.Logger) error {
	if s.security.mayLessen {
		logger.Warn(lessSecurityFlag+" is set; a forgotten --config would go unnoticed",
			"advice", "remove the flag after this start")
		return nil
	}
	if len(s.missing(protection{TLS: true, Authentication: true, Authorizer: true})) == 0 {
		return nil
	}
	var expected protection
	err := migrate.ReadNote(filepath.Join(s.DataDir, protectionFile), &expected)
	if errors.Is(err, os.ErrNotExist) {
		// The start itself reports a damaged log better, and can recover from more.
		if expected, err = s.protectionInLog(); err != nil {
			logger.Warn("cannot tell from the log whether this cluster was secured", "err", err)
		}
	} else if err != nil {
		return err
	}
	parts := s.missing(expected)
	if len(parts) == 0 {
		return nil
	}
	remedy := "correct the file of --config"
	if len(s.Properties) == 0 {
		remedy = "add --config with the controller's properties file"
	}
	return fmt.Errorf("the cluster in %s was secured with %s, which this start would turn off; %s. "+
		"To turn that off on purpose, start once with %s",
		s.DataDir, strings.Join(parts, " and "), remedy, lessSecurityFlag)
}

// protectionInLog stands in for the note in a directory without one. If a node has run there, the
// log proves less: that node may have had no authorizer, or may have accepted plain text too.
func (s *Settings) protectionInLog() (p protection, err error) {
	dir, err := openStopped(s.DataDir)
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if !dir.Unused() && len(s.Properties) > 0 {
		return p, nil
	}
	img, err := replayLog(dir, nil)
	if err != nil {
		return p, err
	}
	p = protectionOf(img, s.NodeID)
	p.ACLs = p.ACLs && dir.Unused()
	return p, nil
}

// rememberProtection updates the note. The caller holds the lock of the directory. A full disk must
// not stop the node, so a failure is only logged.
func (s *Settings) rememberProtection(logger *slog.Logger) {
	p := s.protection()
	if s.security.plaintext { // the next start may be the last step back to plain text
		p.TLS, p.Authentication = false, false
	}
	var noted protection
	if migrate.ReadNote(filepath.Join(s.DataDir, protectionFile), &noted) == nil && noted == p {
		return
	}
	if err := p.write(s.DataDir); err != nil {
		logger.Warn("cannot store the security of this start in the data directory", "err", err)
	}
}

// logUnenforcedACLs warns if the log of a node without an authorizer has ACLs. An empty directory
// expects no protection, so this is the only sign that a joining node lacks its properties file.
func (n *node) logUnenforcedACLs(ctx context.Context, logger *slog.Logger) {
	for !hasACLs(n.controller.Image()) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
	logger.Warn("the cluster has ACLs, but this node has no authorizer and allows every request",
		"advice", "start it with --config and authorizer.class.name, unless the ACLs are for the brokers alone")
}
