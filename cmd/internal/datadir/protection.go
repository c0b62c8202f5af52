package datadir

import (
	"path/filepath"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/raftlog/migrate"
)

// protectionFile is the note in a data directory that has a Protection.
const protectionFile = "security.json"

// Protection is the security that a data directory expects of its next start.
type Protection struct {
	TLS            bool `json:"tls"`            // on any listener
	Authentication bool `json:"authentication"` // on any listener
	Authorizer     bool `json:"authorizer"`
	// ACLs means that a migrated or restored log has some. They may be meant for the brokers alone,
	// so they only call for an authorizer if there is no properties file to say otherwise.
	ACLs bool `json:"acls,omitempty"`
}

// ReadProtection returns the note of a data directory, or os.ErrNotExist.
func ReadProtection(dir string) (p Protection, err error) {
	err = migrate.ReadNote(filepath.Join(dir, protectionFile), &p)
	return p, err
}

// Write stores the note in a data directory.
func (p Protection) Write(dir string) error {
	return migrate.WriteNote(filepath.Join(dir, protectionFile), p)
}

// ProtectionOf returns what a log shows of the security of a controller, or of all controllers if
// that one has never registered.
func ProtectionOf(img *image.Image, node int32) Protection {
	p := Protection{ACLs: HasACLs(img)}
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

// HasACLs reports whether an image has any ACL.
func HasACLs(img *image.Image) bool {
	for range img.ACLs() {
		return true
	}
	return false
}
