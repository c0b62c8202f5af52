package client

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/controller/plan"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// load reads a file that Kafka's tools take as --command-config. A key for a secure
// connection never leads to a plain one.
func (c *Client) load(file string) error {
	all, err := config.ReadProperties(file)
	if err != nil {
		return err
	}
	protocol := strings.ToUpper(all["security.protocol"])
	withTLS, withSASL := strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL_")
	secure := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case key == "security.protocol":
		case withSASL && strings.HasPrefix(key, "sasl."):
			if _, err := sasl.Check(key, all[key]); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
		case strings.HasPrefix(key, "ssl."):
			secure[key] = all[key]
		case strings.HasPrefix(key, "sasl."), strings.HasPrefix(key, "security."):
			return fmt.Errorf("%s has no effect; remove it, or correct security.protocol", key)
		}
	}
	if protocol != "" && !slices.Contains(plan.SecurityProtocols[:], protocol) {
		return fmt.Errorf("security.protocol=%s does not exist; use SASL_SSL, SSL or PLAINTEXT", protocol)
	}
	if withSASL {
		login, err := sasl.NewLogin(all)
		if err != nil {
			return fmt.Errorf("the login with sasl.mechanism=%s: %w", all["sasl.mechanism"], err)
		}
		c.Login = &login
	}
	if withTLS {
		c.TLS, err = ssl.New(secure, ssl.Client)
	} else if len(secure) > 0 {
		err = errors.New("the keys for TLS have no effect; add security.protocol=SSL or SASL_SSL")
	}
	return err
}
