package dev

// This file has the text with which `yakt dev` presents a cluster that is ready.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
)

// banner returns that text. Scripts wait for the line `bootstrap`.
func banner(brokers *Brokers, quorum *controllers, took time.Duration) string {
	dir, security := brokers.options.Dir, brokers.options.Security
	lines := []string{fmt.Sprintf("The cluster is ready after %.1f s. Ctrl-C stops it.", took.Seconds())}
	add := func(name, value string) { lines = append(lines, fmt.Sprintf("  %-12s%s", name, value)) }

	add("bootstrap", strings.Join(brokers.Addrs(), ","))
	if advertised := brokers.external.advertised; len(advertised) > 0 {
		add("external", strings.Join(advertised, ","))
	}
	add("controller", strings.Join(quorum.Addrs, ","))
	scheme := "http"
	if security.TLS != NoTLS {
		scheme = "https"
	}
	add("web page", scheme+"://"+quorum.Addrs[0]+"/")
	add("open to", brokers.describeReach())
	add("security", brokers.describeSecurity())
	add("data", dir)

	if security.protocol() != config.Plaintext {
		add("for Java", filepath.Join(dir, javaClientFile))
		forKcat := filepath.Join(dir, librdkafkaFile)
		if len(brokers.options.plainUsers()) < len(brokers.options.Users) {
			forKcat += " (with Kafka 4, librdkafka before 2.6.1 needs --tls server)"
		}
		add("for kcat", forKcat)
	}

	var pids []string
	for _, p := range append(brokers.processes(), quorum.processes...) {
		pids = append(pids, fmt.Sprintf("%s (pid %d)", p.name, p.cmd.Process.Pid))
	}
	add("processes", strings.Join(pids, ", "))
	add("try next", brokers.commandFlags(quorum).CompleteCommand("yakt status"))
	return strings.Join(lines, "\n")
}

// commandFlags returns the flags with which a command reaches the cluster.
func (bs *Brokers) commandFlags(quorum *controllers) client.Flags {
	flags := client.Flags{Server: quorum.Addrs[0]}
	// YAKT_COMMAND_CONFIG may name the file for another cluster.
	if bs.options.Security.protocol() != config.Plaintext || os.Getenv("YAKT_COMMAND_CONFIG") != "" {
		flags.CommandConfig = filepath.Join(bs.options.Dir, javaClientFile)
	}
	return flags
}

// describeReach says who can open a connection.
func (bs *Brokers) describeReach() string {
	bound := strings.Join(bs.external.bound, ",")
	switch {
	case bs.options.leavesLoopback():
		return "every host that can reach " + bound + "; the other ports only to this machine"
	case bound != "":
		return "all users of this machine, and no other host; forward the external addresses to " + bound
	}
	return "all users of this machine, and no other host"
}

// describeSecurity says what those need, and what they may do then.
func (bs *Brokers) describeSecurity() string {
	security := bs.options.Security
	needs := "no login"
	switch {
	case security.demandsLogin() && security.TLS == MutualTLS:
		needs = "a user's password and a client certificate"
	case security.demandsLogin():
		needs = "a user's password"
	case security.TLS == MutualTLS:
		needs = "a client certificate"
	}
	rights := "may read, write and delete everything"
	if bs.options.Properties[authorizerKey] != "" {
		rights = "may do what the ACLs allow, or everything as super users"
	}
	traffic := "not encrypted"
	if security.TLS != NoTLS {
		traffic = "encrypted with TLS"
	}
	return fmt.Sprintf("clients need %s, and %s; traffic is %s", needs, rights, traffic)
}
