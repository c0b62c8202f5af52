package node

// Each connection and each open file uses a file descriptor. If Pebble, which stores the metadata log, cannot open a
// file, the process ends. This file therefore limits the connections of clients to the descriptors that remain.

import (
	"log/slog"

	"yakt/cmd/internal/config"
)

const (
	// reservedDescriptors are kept for the store (100 files, logs, snapshots), raft's connections and
	// the process itself.
	reservedDescriptors = 256
	// maxDescriptors caps the limit of open files, so that "unlimited" fits an int.
	maxDescriptors = 1 << 30
	// minConnections is the least value of each limit. It applies even if the limit of open files is very low.
	minConnections = 16

	// maxUnidentified limits connections that have not sent their first bytes yet.
	maxUnidentified = 1024
	// unidentifiedDivisor gives such connections at most an eighth of the available descriptors.
	unidentifiedDivisor = 8
	// servedShares is the number of equal shares of the rest. One is for Kafka connections, and one for HTTP
	// connections. The third is for forwarded HTTP requests, because each may need a connection to the leader.
	servedShares = 3
)

// connectionLimits divides the file descriptors of the process between connections.
type connectionLimits struct {
	// served limits Kafka connections and, separately, HTTP connections.
	served int
	// unidentified limits connections that have not sent their first bytes yet, so that their protocol is unknown.
	unidentified int
}

// limitsFor returns the limits for a process that may open the given number of files. Zero files
// means that the number is unknown. wanted is the value of max.connections, which the result never exceeds.
func limitsFor(files uint64, wanted int) connectionLimits {
	if files == 0 {
		return connectionLimits{served: wanted, unidentified: maxUnidentified}
	}
	available := int(min(files, maxDescriptors)) - reservedDescriptors

	unidentified := min(available/unidentifiedDivisor, maxUnidentified)
	unidentified = max(unidentified, minConnections)

	served := (available - unidentified) / servedShares
	served = max(served, minConnections)

	return connectionLimits{served: min(wanted, served), unidentified: unidentified}
}

// limitConnections lowers settings.MaxConnections if the process may not open enough files. It returns the
// limit of connections that have not sent their first bytes yet.
func limitConnections(settings *config.Settings, files uint64, logger *slog.Logger) (unidentified int) {
	limits := limitsFor(files, settings.MaxConnections)
	if limits.served < settings.MaxConnections {
		logger.Warn("open file limit too low for max.connections",
			"files", files, "configured", settings.MaxConnections, "allowed", limits.served,
			"advice", "this node accepts fewer connections; raise the limit with ulimit -n, or LimitNOFILE under systemd")
		settings.MaxConnections = limits.served
	}
	return limits.unidentified
}
