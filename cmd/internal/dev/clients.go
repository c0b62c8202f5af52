package dev

// This file gives the clients of `yakt dev` their users, and the files with which they connect.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/dialer"
	"yakt/httpapi/api"
	"yakt/wire/sasl"
)

const (
	// NodeUser is the account of the nodes.
	NodeUser = "yakt-dev"

	javaClientFile = "client.properties"
	librdkafkaFile = "librdkafka.properties"

	// maxPasswordBytes keeps a line of the librdkafkaFile within what kcat reads.
	maxPasswordBytes = 255
	// userTimeout ends the attempts to store a user. It is generous, because machines stall.
	userTimeout = time.Minute
)

// A User logs in with SCRAM, or as one of the plainUsers.
type User struct{ Name, Password string }

// userName matches the names that all clients can send, and that fit into super.users.
var userName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\w[\w.@+-]{0,254}$`) })

// ParseUser reads NAME=PASSWORD. Its errors quote nothing, because the text may be only a password.
func ParseUser(text string) (User, error) {
	name, password, _ := strings.Cut(text, "=")
	switch {
	case password == "":
		return User{}, errors.New("the password is missing; write NAME=PASSWORD")
	case !userName().MatchString(name):
		return User{}, errors.New("the name must begin with a letter or digit of ASCII, and may continue with those and _ . @ + -")
	case name == NodeUser:
		return User{}, fmt.Errorf("the name %s is reserved for the nodes; choose another", NodeUser)
	case len(password) > maxPasswordBytes:
		return User{}, fmt.Errorf("the password is longer than %d bytes; choose a shorter one", maxPasswordBytes)
	case password != strings.TrimSpace(password), strings.ContainsFunc(password, unicode.IsControl), !utf8.ValidString(password):
		return User{}, errors.New("the password has a space at an end, or a character that a client's file cannot hold; choose another")
	}
	return User{Name: name, Password: password}, nil
}

// storeUsers creates some users, or replaces their passwords.
func storeUsers(ctx context.Context, users []User, controllers []string, d dialer.Dialer) error {
	quorum := &client.Client{Servers: slices.Clone(controllers), Timeout: userTimeout, TLS: d.TLS, Login: d.Login}
	for _, user := range users {
		body := api.PutUserRequest{Password: &user.Password}
		if err := quorum.Change(ctx, "PUT", "/v1/users/"+url.PathEscape(user.Name), body, new(api.ChangedUser)); err != nil {
			return fmt.Errorf("cannot store the user %s: %w", user.Name, err)
		}
	}
	return nil
}

// plainUsers returns the users who may also log in with PLAIN. librdkafka before 2.6.1, which many distributions have, cannot use
// SCRAM with Kafka 4. There are none if a password could cross a network in the clear.
func (o Options) plainUsers() []User {
	if o.Listen.IsValid() && o.Security.TLS == NoTLS {
		return nil
	}
	return o.Users
}

// writeClientFiles writes the javaClientFile and the librdkafkaFile, which log in as the first user.
func (bs *Brokers) writeClientFiles() error {
	dir, security := bs.options.Dir, bs.options.Security
	java := map[string]string{"bootstrap.servers": strings.Join(bs.Addrs(), ","), dialer.ProtocolKey: security.protocol()}
	librdkafka := maps.Clone(java)

	if len(bs.options.Users) > 0 {
		user := bs.options.Users[0]
		java["sasl.mechanism"] = sasl.ScramSHA512
		java["sasl.jaas.config"] = loginModule(sasl.ScramSHA512, user)
		librdkafka["sasl.mechanism"] = sasl.ScramSHA512
		if len(bs.options.plainUsers()) > 0 {
			librdkafka["sasl.mechanism"] = sasl.Plain
		}
		librdkafka["sasl.username"] = user.Name
		librdkafka["sasl.password"] = user.Password
	}

	caPath, credentialPath := security.ClientFiles(dir)
	if caPath != "" {
		ca, err := readAuthority(dir)
		if err != nil {
			return err
		}
		maps.Copy(java, ca.trustStore())
		librdkafka["ssl.ca.location"] = caPath
	}
	if credentialPath != "" {
		own, err := readCredential(credentialPath)
		if err != nil {
			return err
		}
		maps.Copy(java, own.keyStore())
		librdkafka["ssl.certificate.location"] = credentialPath
		librdkafka["ssl.key.location"] = credentialPath
	}

	// The programs that use librdkafka know no escapes.
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(librdkafka)) {
		fmt.Fprintf(&text, "%s=%s\n", key, librdkafka[key])
	}
	return errors.Join(
		writeProperties(filepath.Join(dir, javaClientFile), java),
		os.WriteFile(filepath.Join(dir, librdkafkaFile), []byte(text.String()), 0o600),
	)
}
