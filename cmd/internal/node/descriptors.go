package node

import (
	"log/slog"

	"yakt/cmd/internal/config"
)

// Each connection and each open file uses a file descriptor. If Pebble cannot open a file, the
// process ends. Client connections are therefore limited to the descriptors that remain.
const (
	// reservedDescriptors are for the store (100 files, logs, snapshots), raft's connections and
	// the process itself.
	reservedDescriptors = 256
	// minConnections applies even if the limit of open files is very low.
	minConnections = 16
	// maxUnidentified limits connections that have not sent their first bytes yet.
	maxUnidentified = 1024
)

// connectionLimits divides the file descriptors of the process between connections.
type connectionLimits struct {
	// served limits Kafka connections and, separately, HTTP connections. A third share is for
	// forwarded HTTP requests, because each may need a connection to the leader.
	served       int
	unidentified int // limits connections that have not sent their first bytes yet
}

// limitsFor returns the limits for a process that may open the given number of files. Zero files
// means that the number is unknown.
func limitsFor(files uint64, wanted int) connectionLimits {
	if files == 0 {
		return connectionLimits{served: wanted, unidentified: maxUnidentified}
	}
	available := int(min(files, 1<<30)) - reservedDescriptors
	unidentified := max(minConnections, min(available/8, maxUnidentified))
	served := max(minConnections, (available-unidentified)/3)
	return connectionLimits{served: min(wanted, served), unidentified: unidentified}
}

// limitConnections lowers MaxConnections if the process may not open enough files. It returns the
// limit of connections that have not sent their first bytes yet.
func limitConnections(s *config.Settings, files uint64, logger *slog.Logger) (unidentified int) {
	limits := limitsFor(files, s.MaxConnections)
	if limits.served < s.MaxConnections {
		logger.Warn("open file limit too low for max.connections",
			"files", files, "configured", s.MaxConnections, "allowed", limits.served)
		s.MaxConnections = limits.served
	}
	return limits.unidentified
}
