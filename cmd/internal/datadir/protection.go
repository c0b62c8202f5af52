package datadir

// This file has the state file in which a data directory remembers how its node was secured. Security comes from the node's
// settings, so a start with a forgotten --config would open the cluster to anybody. Package node compares its settings
// with the state file, and refuses such a start. Without a state file, as after a migration, the log shows a part of the same.

import (
	"path/filepath"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/raftlog/migrate"
)

// protectionFile is the state file in a data directory that has a Protection.
const protectionFile = "security.json"

// Protection is the security that a data directory expects of its next start.
type Protection struct {
	// TLS says that at least one listener has TLS.
	TLS bool `json:"tls"`
	// Authentication says that at least one listener authenticates its clients.
	Authentication bool `json:"authentication"`
	// Authorizer says that the node checks the permissions of its clients.
	Authorizer bool `json:"authorizer"`
	// ACLs means that a migrated or restored log has some. They may be meant for the brokers alone,
	// so they only call for an authorizer if there is no properties file to say otherwise.
	ACLs bool `json:"acls,omitempty"`
}

// ReadProtection returns the state file of a data directory, or os.ErrNotExist.
func ReadProtection(dir string) (p Protection, err error) {
	err = migrate.ReadStateFile(filepath.Join(dir, protectionFile), &p)
	return p, err
}

// Write stores the state file in a data directory.
func (p Protection) Write(dir string) error {
	return migrate.WriteStateFile(filepath.Join(dir, protectionFile), p)
}

// ProtectionOf returns what a log shows of the security of a controller, or of all controllers if
// that one has never registered. A registration (KIP-919) has the security protocol of each listener.
func ProtectionOf(img *image.Image, node int32) Protection {
	p := Protection{ACLs: img.HasACLs()}
	_, registered := img.Controller(node)
	for controller := range img.Controllers() {
		if registered && controller.ControllerID != node {
			continue
		}
		for _, endpoint := range controller.EndPoints {
			p.addListener(int(endpoint.SecurityProtocol))
		}
	}
	return p
}

// addListener adds what a listener's security protocol implies. It ignores an id that stands for no known protocol.
func (p *Protection) addListener(protocolID int) {
	if protocolID < 0 || protocolID >= len(plan.SecurityProtocols) {
		return
	}

	// The names are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL.
	parts := strings.Split(plan.SecurityProtocols[protocolID], "_")
	if slices.Contains(parts, "SSL") {
		p.TLS = true
	}
	if slices.Contains(parts, "SASL") {
		p.Authentication = true
	}
}
