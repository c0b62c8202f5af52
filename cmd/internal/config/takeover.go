package config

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
	NodeID    int32
	Servers   []string // the addresses of Apache's controllers
	Listeners []string // the lines of the broker's listeners, without those of its controller
}

// leaveOutBroker removes what belongs to the Kafka process if the properties are a broker's: its role, its
// ports and its directories. This node shares only the security and the settings of the controller.
func (s *Settings) leaveOutBroker() {
	p := s.Properties
	if !slices.Contains(SplitList(p["process.roles"]), "broker") {
		return
	}
	s.Beside = new(Beside)
	names := SplitList(strings.ToUpper(p["controller.listener.names"]))
	for _, key := range []string{"listeners", "advertised.listeners"} {
		all := SplitList(p[key])
		own := slices.DeleteFunc(slices.Clone(all), func(listener string) bool {
			name, _, _ := strings.Cut(listener, "://")
			return slices.Contains(names, strings.ToUpper(name))
		})
		if len(own) < len(all) {
			s.Beside.Listeners = append(s.Beside.Listeners, key+"="+strings.Join(own, ","))
		}
	}
	for _, key := range []string{"listeners", "advertised.listeners", "metadata.log.dir", "log.dirs", "log.dir"} {
		delete(p, key)
	}
	p["process.roles"] = "controller"
	if len(names) > 1 {
		p["controller.listener.names"] = names[0]
	}
}

// moveQuorumToBeside keeps Apache's controllers from counting as peers of a node beside them.
func (s *Settings) moveQuorumToBeside() {
	if s.Beside == nil {
		return
	}
	s.Beside.NodeID = s.NodeID
	for _, v := range s.listedVoters {
		s.Beside.Servers = append(s.Beside.Servers, v.Addr)
	}
	s.Beside.Servers = slices.Compact(slices.Sorted(slices.Values(append(s.Beside.Servers, s.bootstrapServers...))))
	s.listedVoters, s.bootstrapServers = nil, nil
}

// checkBeside requires an id, a port and a directory that differ from the broker's.
func (s *Settings) checkBeside() error {
	var missing []string
	if s.NodeID == s.Beside.NodeID {
		missing = append(missing, "a new id (-i 11)")
	}
	if !s.givenFlags["addr"] && s.Addr != imageAddr {
		missing = append(missing, "another port (-a HOST:9094)")
	}
	if !s.givenFlags["data-dir"] && s.DataDir != imageVolume {
		missing = append(missing, "a directory of its own (-d /var/lib/yakt)")
	}
	switch {
	case missing != nil:
		return fmt.Errorf("node %d is also a broker, so it keeps running, and YAKt starts beside it. Give YAKt %s; "+
			"see docs/migration-combined.md", s.Beside.NodeID, strings.Join(missing, ", and "))
	case len(s.Beside.Servers) == 0:
		return errors.New("the properties name no controller; add controller.quorum.bootstrap.servers")
	case s.Standalone || s.Wait:
		return errors.New("--standalone and --wait do not go with the file of a combined node; remove them")
	}
	return nil
}

// useApacheDir notes the directory that the properties name. It runs before -d can replace it.
func (s *Settings) useApacheDir(f Flags) error {
	s.TakeOver, s.AcceptLoss = bool(f.TakeOver), bool(f.AcceptLoss)
	if f.HasProperties() && s.Beside == nil {
		s.ApacheDir = cmp.Or(s.DataDir, kafkaDataDir)
	}
	switch {
	case !s.TakeOver && s.AcceptLoss:
		return errors.New("--accept-loss only overrides a veto during a take-over; add --take-over, or remove it")
	case s.Beside != nil && s.AcceptLoss:
		return errors.New("--accept-loss has no effect beside combined nodes, whose votes prove the log; remove it")
	case !s.TakeOver, s.Beside != nil:
	case s.ApacheDir == "":
		return errors.New("--take-over needs the settings of Apache's controller; add --config with its file")
	case migrate.BelongsToYakt(s.ApacheDir): // there is nothing to take over
		s.DataDir = s.ApacheDir
	default:
		s.DataDir = filepath.Join(s.ApacheDir, migrate.InnerFolder)
	}
	return nil
}
