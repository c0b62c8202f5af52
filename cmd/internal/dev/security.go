package dev

// This file has the settings of brokers that demand a login.

import (
	"fmt"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/wire/sasl"
)

// Security describes the logins of a cluster. The zero value demands none.
type Security struct {
	// User and Password are the account with which brokers and controllers log in to each other, by PLAIN. The controllers
	// must accept it. Clients use SCRAM.
	User     string `json:"user"`
	Password string `json:"password"`
	// SuperUsers turns on the authorizer, and must then include User.
	SuperUsers []string `json:"superUsers"`
}

func (s Security) demandsLogin() bool { return s.User != "" }

// protocol returns the security protocol of all listeners. It is also the name of the brokers' listener.
func (s Security) protocol() string {
	if s.demandsLogin() {
		return "SASL_PLAINTEXT"
	}
	return config.Plaintext
}

// loginModule returns a sasl.jaas.config that both sends and accepts the account.
func (s Security) loginModule() string {
	return fmt.Sprintf("org.apache.kafka.common.security.plain.PlainLoginModule required username=%[1]q password=%[2]q user_%[1]s=%[2]q;",
		s.User, s.Password)
}

func (s Security) brokerProperties() map[string]string {
	if !s.demandsLogin() {
		return nil
	}
	const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
	properties := map[string]string{
		"sasl.enabled.mechanisms":              strings.Join([]string{sasl.ScramSHA512, sasl.ScramSHA256, sasl.Plain}, ","),
		"sasl.mechanism.inter.broker.protocol": sasl.Plain,
		"sasl.mechanism.controller.protocol":   sasl.Plain,

		"listener.name.controller.plain.sasl.jaas.config":             s.loginModule(),
		"listener.name.sasl_plaintext.plain.sasl.jaas.config":         s.loginModule(),
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": scramModule,
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": scramModule,
	}
	if len(s.SuperUsers) > 0 {
		properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
		properties["super.users"] = "User:" + strings.Join(s.SuperUsers, ";User:")
	}
	return properties
}

// clientProperties returns the file with which the controllers log in to the brokers. Without it they could not compare the
// replicas' logs after an outage.
func (s Security) clientProperties() map[string]string {
	return map[string]string{"security.protocol": s.protocol(), "sasl.mechanism": sasl.Plain, "sasl.jaas.config": s.loginModule()}
}

// controllerProperties returns the properties that make a controller use that file.
func (s Security) controllerProperties(clientFile string) map[string]string {
	if !s.demandsLogin() {
		return map[string]string{}
	}
	return map[string]string{
		config.BrokerClientConfigKey:          clientFile,
		config.BrokerClientListenerKey:        s.protocol(),
		"yakt.broker.client.allow.unverified": "true", // The password does not leave this machine.
	}
}
