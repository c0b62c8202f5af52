package rehearsal

// YAKt runs with the properties file of the Apache controller that it replaces. This file has the part of a rehearsal
// that checks that file against the cluster's metadata, and lists the configs with which YAKt will behave differently.
// A problem prevents the migration, and a note does not.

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

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records/text/shell"
)

// Settings is the properties file of an Apache controller, as YAKt would use it.
type Settings struct {
	// file names the source of the properties in messages.
	file string
	// applied are the settings that follow from the properties.
	applied config.Settings
	// refusal has the reasons for which YAKt would not start with the file, or is nil.
	refusal error
}

// Accepted returns the settings with which a node has started.
func Accepted(s config.Settings) *Settings {
	return &Settings{file: "the properties file", applied: s}
}

// ReadSettings reads the properties as a first start would. It only fails if it cannot find the file. Mistakes in that
// become problems in the report.
func ReadSettings(flags config.Flags) (*Settings, error) {
	if flags.Config != "" {
		if _, err := os.Stat(flags.Config); err != nil {
			return nil, err
		}
	}

	flags.BrokersToo = true // The file may be that of a combined node.
	s := &Settings{file: cmp.Or(flags.Config, "the environment")}
	s.applied, s.refusal = config.Load(flags)
	if s.refusal != nil {
		return s, nil
	}

	secure, securityErr := security.Load(s.applied)
	if securityErr == nil {
		securityErr = secure.CheckControllers()
	}
	_, brokerClientErr := brokerclient.New(s.applied)
	s.refusal = errors.Join(securityErr, brokerClientErr, checkFirstStart(flags))
	return s, nil
}

// checkFirstStart checks the file for a controller that joins after the migration. Its directory
// is empty, unlike the one in the file.
func checkFirstStart(flags config.Flags) error {
	emptyDir := filepath.Join(os.TempDir(), "yakt-"+rand.Text()) // It is never created.
	flags.Override = append(slices.Clone(flags.Override), "metadata.log.dir="+emptyDir)

	s, err := config.Load(flags)
	if err != nil {
		return err
	}
	return s.Mask(s.CheckFirstStart())
}

// listApplied lists the settings that YAKt takes over as key=value, without secrets.
func (s *Settings) listApplied() (list []string) {
	for _, setting := range s.applied.Values.All {
		if setting.Text == "" || !s.takes(setting.Key) {
			continue
		}

		value := setting.Text
		if setting.Secret || config.IsSecret(setting.Key) {
			value = "(hidden)"
		}
		list = append(list, setting.Key+"="+value)
	}
	return list
}

// takes reports whether YAKt uses the file's value for a key.
func (s *Settings) takes(key string) bool {
	if slices.Contains(s.applied.Ignored, key) {
		return false
	}
	if s.applied.Beside == nil {
		return true
	}

	// A node beside a combined node has an id and a role of its own, and takes only a part of that node's properties.
	isIdentity := key == "node.id" || key == "process.roles"
	return !isIdentity && s.applied.Properties[key] != ""
}

// hasUsableSettings reports whether the operator has named settings, and YAKt would start with them.
func (r *Report) hasUsableSettings() bool { return r.settings != nil && r.settings.refusal == nil }

// keysForFlags rewrites the advice for a server, because the check does not have its flags.
var keysForFlags = strings.NewReplacer(
	"--advertise HOST:PORT (advertised.listeners)", "advertised.listeners=NAME://HOST:PORT",
	"--advertise (advertised.listeners)", "advertised.listeners",
	"-a (listeners)", "listeners",
	"choose another id with -i", "node.id",
)

// checkSettings compares the file with the cluster. ACLs and delegation tokens are in the log, but only work with a
// setting that no log has. Without it, the ACLs would protect nothing after the migration, and the tokens would fail.
func (r *Report) checkSettings() {
	hasACLs := r.image != nil && r.image.HasACLs()
	hasTokens := r.image != nil && hasDelegationTokens(r.image)

	s := r.settings
	if s != nil {
		for _, warning := range s.applied.Values.Warnings {
			r.addNote("%s.", warning)
		}
		r.checkApacheDir()
	}

	switch {
	case s == nil && (hasACLs || hasTokens):
		r.addProblem("the cluster has ACLs or delegation tokens, which need settings of the old controllers; " +
			"repeat the check with --config")
	case s == nil:
		r.addNote("The metadata log does not contain the session timeout, topic defaults or listener settings. Check them with --config.")
	case s.refusal != nil:
		for line := range strings.Lines(s.refusal.Error()) {
			r.addProblem("%s", keysForFlags.Replace(strings.TrimSpace(line)))
		}
	case hasACLs && s.applied.Authorizer == nil:
		r.addProblem("the cluster has ACLs, but %s has no authorizer.class.name, so they would have no effect; "+
			"add %s=%s", s.file, authorizerKey, standardAuthorizer)
	case hasTokens && len(s.applied.TokenKey) == 0:
		r.addProblem("the cluster has delegation tokens, but %s has no %s; they would stop working; "+
			"add that key with the brokers' value", s.file, config.TokenKey)
	}
}

func hasDelegationTokens(img *image.Image) bool {
	for range img.DelegationTokens() {
		return true
	}
	return false
}

// checkApacheDir looks for the directory that a take-over would continue. A missing one is only a note, because the
// check may run on another machine. Beside combined nodes, YAKt needs none.
func (r *Report) checkApacheDir() {
	if !r.hasUsableSettings() || r.settings.applied.Beside != nil {
		return
	}

	dir := r.settings.applied.ApacheDir
	if _, _, err := migrate.ReadIdentity(dir); err != nil {
		r.addNote("This machine has no readable directory of a controller in %s, where --take-over would look. "+
			"That is expected on any other machine. On the controller's own machine, correct log.dirs or mount its volume.", dir)
	}
}

// checkDynamicConfigs reports the dynamic configs of Apache's controllers that YAKt would not apply.
func (r *Report) checkDynamicConfigs() {
	if r.image == nil {
		return
	}
	for _, voter := range r.quorum.Voters() {
		r.checkDynamicConfigsOf(voter.ID)
	}
}

// checkDynamicConfigsOf is checkDynamicConfigs for one controller. A key store or trust store that was replaced at run
// time prevents the migration, because the file may name one that has long expired.
func (r *Report) checkDynamicConfigsOf(id int32) {
	// A dynamic config is no difference if the controller's file has the same value. But one check sees one file.
	var properties map[string]string
	isFileOfOtherNode := false
	if r.settings != nil {
		idInFile := strings.TrimSpace(r.settings.applied.Properties["node.id"])
		isFileOfOtherNode = idInFile != strconv.Itoa(int(id))
		if !isFileOfOtherNode {
			properties = r.settings.applied.Properties
		}
	}

	ignored := config.DynamicOf(r.image, id, controllerListeners(r.image), properties).Ignored
	var stores, others []string
	for _, key := range slices.Sorted(maps.Keys(ignored)) {
		if strings.Contains(key, "ssl.key") || strings.Contains(key, "ssl.truststore") {
			stores = append(stores, key)
		} else {
			others = append(others, key)
		}
	}

	if len(stores) > 0 {
		finding := fmt.Sprintf("controller %d has replaced its key store or trust store at run time (%s), but YAKt uses the one "+
			"in the properties file; put the same values there, and repeat the check with that file as --config",
			id, strings.Join(stores, ", "))
		if isFileOfOtherNode {
			r.Notes = append(r.Notes, finding) // That controller's own file may have the values already.
		} else {
			r.Problems = append(r.Problems, finding)
		}
	}
	if len(others) > 0 {
		r.addNote("These dynamic configs will have no effect on controller %d: %s.", id, strings.Join(others, ", "))
	}
}

// controllerListeners returns the usual name of the controllers' listener, and all names that they have registered.
func controllerListeners(img *image.Image) []string {
	names := []string{"CONTROLLER"}
	for controller := range img.Controllers() {
		for _, endpoint := range controller.EndPoints {
			names = append(names, endpoint.Name)
		}
	}
	return names
}

// A resourceKind is a kind of thing that has configs.
type resourceKind struct {
	// resourceType is its number in the metadata records.
	resourceType int8
	// entityType is its name in kafka-configs.sh.
	entityType string
	// lookUp returns the definition of a key, if YAKt has one.
	lookUp func(key string) (*configs.Def, bool)
}

// checkOldKeys notes stored keys that YAKt does not know. checkKafka39Configs has those that only Kafka 3.9 has.
func (r *Report) checkOldKeys() {
	if r.image == nil {
		return
	}
	ofTopics := func(key string) (*configs.Def, bool) {
		if def, known := configs.TopicInKafka39(key); known {
			return def, true
		}
		return configs.Topic(key)
	}
	r.checkOldKeysOf(resourceKind{image.ConfigTopic, "topics", ofTopics})
	r.checkOldKeysOf(resourceKind{image.ConfigGroup, "groups", configs.Group})
	r.checkOldKeysOf(resourceKind{image.ConfigClientMetrics, "client-metrics", configs.ClientMetrics})
}

// checkOldKeysOf adds one note for each unknown key, with the command that deletes it from one of its owners.
func (r *Report) checkOldKeysOf(kind resourceKind) {
	ownersByKey := map[string][]string{}
	for name := range r.image.ConfigResources(kind.resourceType) {
		for key := range r.image.Configs(kind.resourceType, name) {
			if _, known := kind.lookUp(key); !known {
				ownersByKey[key] = append(ownersByKey[key], name)
			}
		}
	}

	for _, key := range slices.Sorted(maps.Keys(ownersByKey)) {
		owners := ownersByKey[key]
		r.addNote("Kafka 4 has no config %q, but it is set on %d of the %s. YAKt keeps the value, but you cannot change it. "+
			"To delete it: kafka-configs.sh --bootstrap-server BROKER --alter --entity-type %[3]s --entity-name %s --delete-config %s",
			key, len(owners), kind.entityType, shell.Word(owners[0]), shell.Word(key))
	}
}

// checkDifferences records what a node will do differently with a file that it accepts.
func (r *Report) checkDifferences() {
	if !r.hasUsableSettings() {
		return
	}
	s := r.settings.applied

	defaults := differingDefaults(s)
	if len(defaults) > 0 {
		r.addNote("These settings are not configured, and YAKt's defaults differ from Kafka's: %s.", strings.Join(defaults, ", "))
	}

	node, err := security.Load(s)
	if err != nil {
		return // checkVoters reports it.
	}
	for _, risk := range node.Risks((*security.Listener).OnLoopback) {
		r.addNote("YAKt will warn: %s. To clear the warning, %s.", risk.Warning, risk.Advice)
	}
}

// differingDefaults lists as key=value the keys whose default is not Kafka's, unless the file sets them.
func differingDefaults(s config.Settings) (list []string) {
	addUnlessSet := func(key string, value int64) {
		if _, isSet := s.Properties[key]; !isSet {
			list = append(list, fmt.Sprintf("%s=%d", key, value))
		}
	}

	addUnlessSet("max.connections", int64(s.MaxConnections))
	addUnlessSet("socket.request.max.bytes", int64(s.MaxFrameBytes))
	addUnlessSet("metadata.max.idle.interval.ms", s.MaxIdleInterval.Milliseconds())
	return list
}
