//go:build linux

package hunt

import (
	"crypto/tls"
	"path/filepath"
	"testing"
	"time"

	"yakt/integration/harness"
)

// The users of the controllers' listener. Each has a password or a certificate.
const (
	controllerUser = "controller"
	brokerUser     = "broker"
	clientUser     = "client"
)

// certificateLife is longer than the week before its end in which `yakt status` warns of a certificate.
const certificateLife = 30 * 24 * time.Hour

// certificates are the key stores and the trust store of a cluster with TLS.
type certificates struct {
	// dir has a PEM file for each user, and one for the CA.
	dir string
	// client is the configuration of the hunt's own connections.
	client *tls.Config
}

// issueCertificates returns certificates that are valid for each spelling of each controller's address.
func issueCertificates(t *testing.T, controllers []*machine) *certificates {
	var hosts []string
	for _, m := range controllers {
		hosts = append(hosts, m.name, m.hostName(), m.address().Addr().String())
	}
	ca := harness.NewCAFor(t, certificateLife, hosts...)
	for _, user := range []string{controllerUser, brokerUser, clientUser} {
		ca.Issue(t, user)
	}

	client := ca.Client(t, clientUser)
	client.ServerName = "localhost" // The hunt dials IP addresses, and a controller may get a new one.
	return &certificates{dir: ca.Dir, client: client}
}

// properties returns Kafka's settings for the stores of a user.
func (c *certificates) properties(user string) []string {
	return []string{
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + filepath.Join(c.dir, user+".pem"),
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + filepath.Join(c.dir, "ca.pem"),
	}
}
