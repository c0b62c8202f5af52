package config

// With --take-over, a node continues the log of Apache's controllers, and starts from the properties of one of them. This
// file adapts the settings to the two cases:
//
//   - The properties are those of a controller, which the node replaces. The node takes its id and its ports, and keeps
//     its own data in a folder inside that controller's directory.
//   - They are those of a broker, usually a combined node, which keeps running. The node starts beside it, with an id, a
//     port and a directory of its own. Settings.Beside is set only in this case.

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"yakt/raftlog/migrate"
)

// Beside describes the broker whose properties a node runs with. That broker is usually a controller too.
type Beside struct {
	// NodeID is the id of the broker.
	NodeID int32
	// Servers has the addresses of Apache's controllers, sorted and each once.
	Servers []string
	// Listeners has the lines listeners and advertised.listeners as the broker needs them once it is no controller, which
	// is without the controller listeners. A line that would not change is left out.
	Listeners []string
}

// hasBrokerRole reports whether process.roles includes broker.
func hasBrokerRole(properties map[string]string) bool {
	return slices.Contains(SplitList(properties["process.roles"]), "broker")
}

// leaveOutBroker sets Beside if the properties are a broker's, and removes from them what belongs to the Kafka process:
// its role, its ports and its directories. This node shares only the security and the settings of the controller.
func (s *Settings) leaveOutBroker() {
	if !hasBrokerRole(s.Properties) {
		return
	}
	controllerListeners := SplitList(strings.ToUpper(s.Properties["controller.listener.names"]))
	s.Beside = &Beside{Listeners: brokerListenerLines(s.Properties, controllerListeners)}

	for _, key := range []string{"listeners", "advertised.listeners", "metadata.log.dir", "log.dirs", "log.dir"} {
		delete(s.Properties, key)
	}
	s.Properties["process.roles"] = "controller"

	// Only the first listener can get an address from the flags.
	if len(controllerListeners) > 1 {
		s.Properties["controller.listener.names"] = controllerListeners[0]
	}
}

// brokerListenerLines returns the lines for Beside.Listeners. The names of the controller listeners are in upper case.
func brokerListenerLines(properties map[string]string, controllerListeners []string) (lines []string) {
	for _, key := range []string{"listeners", "advertised.listeners"} {
		entries := SplitList(properties[key])

		var ofBroker []string
		for _, entry := range entries {
			name, _, _ := strings.Cut(entry, "://")
			if !slices.Contains(controllerListeners, strings.ToUpper(name)) {
				ofBroker = append(ofBroker, entry)
			}
		}

		if len(ofBroker) < len(entries) {
			lines = append(lines, key+"="+strings.Join(ofBroker, ","))
		}
	}
	return lines
}

// moveQuorumToBeside moves the controllers that a broker's properties list into Beside. They are Apache's, and must not
// count as peers of the node beside them. It runs before the flags, while NodeID is still the broker's.
func (s *Settings) moveQuorumToBeside() {
	if s.Beside == nil {
		return
	}
	s.Beside.NodeID = s.NodeID

	var servers []string
	for _, voter := range s.inputs.listedVoters {
		servers = append(servers, voter.Addr)
	}
	servers = append(servers, s.inputs.bootstrapServers...)
	slices.Sort(servers)
	s.Beside.Servers = slices.Compact(servers)

	s.inputs.listedVoters = nil
	s.inputs.bootstrapServers = nil
}

// checkBeside checks the settings of a node that takes over beside a broker.
func (s *Settings) checkBeside() error {
	missing := s.missingBesideBroker()
	switch {
	case len(missing) > 0:
		return fmt.Errorf("node %d is also a broker, so it keeps running, and YAKt must run as a separate node. Give YAKt %s; "+
			"see docs/migrate/combined-nodes.md", s.Beside.NodeID, strings.Join(missing, ", and "))
	case len(s.Beside.Servers) == 0:
		return errors.New("the properties list no controller; add controller.quorum.bootstrap.servers")
	case s.Standalone || s.Wait:
		return errors.New("--standalone and --wait cannot be used when migrating from a combined node; remove them")
	}
	return nil
}

// missingBesideBroker names what the operator still has to give this node: an id, a port and a directory that differ
// from the broker's. In YAKt's container image, the defaults for the port and the directory will do.
func (s *Settings) missingBesideBroker() (missing []string) {
	if s.NodeID == s.Beside.NodeID {
		missing = append(missing, "a new id (-i 11)")
	}

	hasOwnPort := s.inputs.givenFlags["addr"] || s.Addr == imageAddr
	if !hasOwnPort {
		missing = append(missing, "another port (-a HOST:9094)")
	}

	hasOwnDir := s.inputs.givenFlags["data-dir"] || s.DataDir == imageVolume
	if !hasOwnDir {
		missing = append(missing, "a directory of its own (-d /var/lib/yakt)")
	}
	return missing
}

// useApacheDir applies --take-over and --accept-loss, and records the directory of Apache's controller. It must run before
// the flags, while DataDir is still the directory that the properties name, and not that of -d.
func (s *Settings) useApacheDir(flags Flags) error {
	s.TakeOver = bool(flags.TakeOver)
	s.AcceptLoss = bool(flags.AcceptLoss)
	if flags.HasProperties() && s.Beside == nil {
		s.ApacheDir = cmp.Or(s.DataDir, kafkaDataDir)
	}

	if err := s.checkAcceptLoss(); err != nil {
		return err
	}

	replacesController := s.TakeOver && s.Beside == nil
	if !replacesController {
		return nil
	}
	if s.ApacheDir == "" {
		return errors.New("--take-over needs the settings of Apache's controller; add --config with its file")
	}

	if migrate.BelongsToYakt(s.ApacheDir) {
		s.DataDir = s.ApacheDir // There is nothing to take over, because the directory has YAKt's own data.
	} else {
		s.DataDir = filepath.Join(s.ApacheDir, migrate.InnerFolder)
	}
	return nil
}

// checkAcceptLoss refuses --accept-loss wherever it has no effect.
func (s *Settings) checkAcceptLoss() error {
	if !s.AcceptLoss {
		return nil
	}
	if !s.TakeOver {
		return errors.New("--accept-loss only applies to a take-over; add --take-over, or remove it")
	}
	if s.Beside != nil {
		return errors.New("--accept-loss has no effect when migrating from combined nodes, " +
			"because they keep running and vote only for a log with all committed records; remove it")
	}
	return nil
}
