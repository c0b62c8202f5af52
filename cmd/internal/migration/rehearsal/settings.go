package rehearsal

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/security"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/raftlog/migrate"
)

// Settings is the properties file of an Apache controller, as YAKt would use it.
type Settings struct {
	file    string
	applied config.Settings
	refusal error // the reasons for which YAKt would not start with the file
}

// Accepted returns the settings with which a node has started.
func Accepted(s config.Settings) *Settings {
	return &Settings{file: "the properties file", applied: s}
}

// ReadSettings reads the properties as a first start would.
func ReadSettings(f config.Flags) (*Settings, error) {
	if f.Config != "" {
		if _, err := os.Stat(f.Config); err != nil {
			return nil, err
		}
	}
	f.BrokersToo = true
	s := &Settings{file: cmp.Or(f.Config, "the environment")}
	if s.applied, s.refusal = config.Load(f); s.refusal == nil {
		_, err := security.Load(s.applied)
		_, unusable := client.NewBrokerClient(s.applied)
		s.refusal = errors.Join(err, unusable, checkFirstStart(f))
	}
	return s, nil
}

// checkFirstStart checks the file for a controller that joins after the migration. Its directory
// is empty, unlike the one in the file.
func checkFirstStart(f config.Flags) error {
	empty := filepath.Join(os.TempDir(), "yakt-"+rand.Text()) // it is not created
	f.Override = append(slices.Clone(f.Override), "metadata.log.dir="+empty)
	s, err := config.Load(f)
	if err != nil {
		return err
	}
	return s.Mask(s.CheckFirstStart())
}

// keysForFlags rewrites the advice for a server, because the check does not have its flags.
var keysForFlags = strings.NewReplacer(
	"--advertise HOST:PORT (advertised.listeners)", "advertised.listeners=NAME://HOST:PORT",
	"--advertise (advertised.listeners)", "advertised.listeners",
	"-a (listeners)", "listeners",
	"choose another id with -i", "node.id",
)

// checkSettings compares the file with the cluster. Some data needs a setting that no log has.
func (r *Report) checkSettings() {
	var acls, tokens bool
	if r.image != nil {
		acls = datadir.HasACLs(r.image)
		for range r.image.DelegationTokens() {
			tokens = true
			break
		}
	}
	s := r.settings
	if s != nil {
		for _, warning := range s.applied.Values.Warnings {
			r.addNote("%s.", warning)
		}
		if dir := s.applied.ApacheDir; s.refusal == nil && s.applied.Beside == nil {
			if _, _, err := migrate.ReadIdentity(dir); err != nil {
				r.addNote("This machine has no readable directory of a controller in %s, where --take-over would look. "+
					"On the controller's own machine, correct log.dirs or mount its volume.", dir)
			}
		}
	}
	switch {
	case s == nil && (acls || tokens):
		r.addProblem("the cluster has ACLs or delegation tokens, which need settings of the old controllers; " +
			"repeat the check with --config")
	case s == nil:
		r.addNote("No log has the session timeout, the defaults of topics and the rules of listeners. " +
			"Check them with --config.")
	case s.refusal != nil:
		for line := range strings.Lines(s.refusal.Error()) {
			r.addProblem("%s", keysForFlags.Replace(strings.TrimSpace(line)))
		}
	case acls && s.applied.Authorizer == nil:
		r.addProblem("the cluster has ACLs, but %s has no authorizer.class.name, so they would have no effect; "+
			"add authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", s.file)
	case tokens && len(s.applied.TokenKey) == 0:
		r.addProblem("the cluster has delegation tokens, but %s has no %s; they would stop working; "+
			"add that key with the brokers' value", s.file, config.TokenKey)
	}
}

// listApplied lists the settings that YAKt takes over, without secrets.
func (s *Settings) listApplied() (list []string) {
	for _, v := range s.applied.Values.All {
		key, value := v.Key, v.Text
		switch {
		case value == "", slices.Contains(s.applied.Ignored, key):
			continue
		case s.applied.Beside != nil && (key == "node.id" || key == "process.roles" || s.applied.Properties[key] == ""):
			continue
		case v.Secret, config.IsSecret(key):
			value = "(hidden)"
		}
		list = append(list, key+"="+value)
	}
	return list
}

// checkDynamicConfigs reports the dynamic configs of Apache's controllers that YAKt would not
// apply. Stores prevent the migration, because the file may name one that has long expired.
func (r *Report) checkDynamicConfigs() {
	if r.image == nil {
		return
	}
	for _, voter := range r.quorum.Voters() {
		listeners := []string{"CONTROLLER"}
		for c := range r.image.Controllers() {
			for _, e := range c.EndPoints {
				listeners = append(listeners, e.Name)
			}
		}
		var file map[string]string
		otherNode := r.settings != nil &&
			strings.TrimSpace(r.settings.applied.Properties["node.id"]) != strconv.Itoa(int(voter.ID))
		if r.settings != nil && !otherNode {
			file = r.settings.applied.Properties
		}
		var stores, others []string
		for _, key := range slices.Sorted(maps.Keys(config.DynamicOf(r.image, voter.ID, listeners, file).Ignored)) {
			if strings.Contains(key, "ssl.key") || strings.Contains(key, "ssl.truststore") {
				stores = append(stores, key)
			} else {
				others = append(others, key)
			}
		}
		report := r.addProblem
		if otherNode { // one check sees one file
			report = r.addNote
		}
		if len(stores) > 0 {
			report("controller %d has replaced its key store or trust store at run time (%s), but YAKt uses the one "+
				"in the properties file; put the same values there, and repeat the check with that file as --config",
				voter.ID, strings.Join(stores, ", "))
		}
		if len(others) > 0 {
			r.addNote("These dynamic configs will have no effect on controller %d: %s.",
				voter.ID, strings.Join(others, ", "))
		}
	}
}

// checkOldKeys reports stored keys that Kafka 4 has removed, or that YAKt does not know. They block
// nothing.
func (r *Report) checkOldKeys() {
	if r.image == nil {
		return
	}
	for _, kind := range []struct {
		resource int8
		entities string // as kafka-configs.sh names them
		find     func(key string) (*configs.Def, bool)
	}{
		{image.ConfigTopic, "topics", configs.Topic},
		{image.ConfigGroup, "groups", configs.Group},
		{image.ConfigClientMetrics, "client-metrics", configs.ClientMetrics},
	} {
		owners := map[string][]string{}
		for name := range r.image.ConfigResources(kind.resource) {
			for key := range r.image.Configs(kind.resource, name) {
				if _, known := kind.find(key); !known {
					owners[key] = append(owners[key], name)
				}
			}
		}
		for _, key := range slices.Sorted(maps.Keys(owners)) {
			r.addNote("Kafka 4 has no config %q, which %d of the %s have. YAKt keeps it, and cannot set it. To delete "+
				"it: kafka-configs.sh --bootstrap-server BROKER --alter --entity-type %[3]s --entity-name %s "+
				"--delete-config %s",
				key, len(owners[key]), kind.entities, query.ShellWord(owners[key][0]), query.ShellWord(key))
		}
	}
}

// checkDifferences reports what a node will do differently with a file that it accepts.
func (r *Report) checkDifferences() {
	if r.settings == nil || r.settings.refusal != nil {
		return
	}
	s := r.settings.applied
	var defaults []string
	for _, d := range []struct {
		key   string
		value int64
	}{
		{"max.connections", int64(s.MaxConnections)},
		{"socket.request.max.bytes", int64(s.MaxFrameBytes)},
		{"metadata.max.idle.interval.ms", s.MaxIdleInterval.Milliseconds()},
	} {
		if _, set := s.Properties[d.key]; !set {
			defaults = append(defaults, fmt.Sprintf("%s=%d", d.key, d.value))
		}
	}
	if len(defaults) > 0 {
		r.addNote("These defaults differ from Kafka's: %s.", strings.Join(defaults, ", "))
	}
	if node, err := security.Load(s); err == nil { // else checkVoters reports it
		for _, risk := range node.Risks((*security.Listener).OnLoopback) {
			r.addNote("YAKt will warn: %s. To end that, %s.", risk.Warning, risk.Advice)
		}
	}
}
