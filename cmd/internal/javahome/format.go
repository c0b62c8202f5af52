package javahome

// This file is `kafka-storage.sh format` for a dedicated controller. YAKt itself needs no format. But the script is
// the only place that names the cluster id and the first records, so the format keeps them for the first start.

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// format prepares an empty directory. It never changes one that has been formatted, whoever has done that.
func (p process) format(options formatOptions, stdout io.Writer) error {
	if options.clusterID == "" {
		return errors.New("format: --cluster-id is missing")
	}
	located, err := p.locate(options.file, nil, "--cluster-id="+options.clusterID)
	if err != nil {
		return err
	}
	dir := located.ApacheDir

	formatted, err := isFormatted(dir)
	if err != nil {
		return err
	}
	if formatted {
		return acceptFormatted(located, options.ignoreFormatted, stdout)
	}

	if _, err := located.CheckOtherDirs(); err != nil {
		return err
	}
	first, err := p.firstStartOf(options, located)
	if err != nil {
		return fmt.Errorf("format: %w", err)
	}

	// Whatever would stop the first start stops the format, before it has changed anything.
	flags := append(first.flags(), "--cluster-id="+options.clusterID)
	for _, user := range options.users {
		flags = append(flags, "--add-scram="+user)
	}
	settings, err := p.load(options.file, nil, dir, flags)
	if err != nil {
		return err
	}
	if err := first.check(settings); err != nil {
		return err
	}

	first.Users = settings.FirstUsers
	if err := writeFormat(dir, settings.ClusterID, settings.NodeID, first); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "Formatting metadata directory %s for YAKt with metadata.version %v.\n", dir, settings.MetadataVersion)
	if options.releaseVersion == "" && p.findServerJar() == "" {
		fmt.Fprintln(stdout, "Cannot detect the Kafka release from the class path. Check that the brokers support this metadata.version.")
	}
	return nil
}

// acceptFormatted ends the format of a directory that has had one. As in Kafka, that is an error without
// --ignore-formatted, or if the directory belongs to another cluster or node.
func acceptFormatted(s config.Settings, ignoreFormatted bool, stdout io.Writer) error {
	dir := s.ApacheDir

	// In the middle of a rollback the directory has no identity. The server finishes that, and reports other causes.
	id, _, err := migrate.ReadIdentity(dir)
	hasIdentity := err == nil
	if hasIdentity && (id.Cluster != s.ClusterID || id.Node != s.NodeID) {
		return fmt.Errorf("%s belongs to node %d of cluster %s, not to node %d of cluster %s; mount the right volume, "+
			"or correct the ids", dir, id.Node, id.Cluster, s.NodeID, s.ClusterID)
	}

	// Scripts look for the words "already formatted".
	if !ignoreFormatted {
		return fmt.Errorf("the log directory %s is already formatted; add --ignore-formatted to leave it as it is", dir)
	}
	fmt.Fprintln(stdout, "All of the log directories are already formatted.")
	return nil
}

// firstStartOf translates the options of a format, apart from its users. s has the settings of the file.
func (p process) firstStartOf(options formatOptions, s config.Settings) (first firstStart, err error) {
	first.MetadataVersion = options.releaseVersion
	for _, feature := range options.features {
		name, level, _ := strings.Cut(feature, "=")
		if strings.TrimSpace(name) != records.FeatureMetadataVersion {
			first.Features = append(first.Features, feature)
			continue
		}
		if first.MetadataVersion != "" {
			return first, errors.New("metadata.version is given twice, in --feature or --release-version; keep only --release-version")
		}
		first.MetadataVersion = strings.TrimSpace(level)
	}
	if first.MetadataVersion == "" {
		version, err := p.defaultMetadataVersion()
		if err != nil {
			return first, err
		}
		first.MetadataVersion = version.String()
	}

	// The settings check this too, but their error would name a flag of YAKt that nobody has typed.
	version, err := records.ParseMetadataVersion(first.MetadataVersion)
	if err != nil || version > records.LatestMetadataVersion {
		return first, fmt.Errorf("the release version %q is not supported; use %v to %v",
			first.MetadataVersion, records.MinMetadataVersion, records.LatestMetadataVersion)
	}

	hasStaticVoters := s.Properties[votersKey] != ""
	if err := checkQuorumOptions(options, hasStaticVoters); err != nil {
		return first, err
	}
	first.Standalone = options.standalone
	first.OnlyJoins = options.noInitialControllers && !hasStaticVoters
	if options.initialControllers != "" {
		err = first.useInitialControllers(options.initialControllers, s.NodeID)
	}
	return first, err
}

// errNoVoters means that nothing says how the quorum begins.
var errNoVoters = errors.New("the file has no " + votersKey)

// checkQuorumOptions applies Kafka's rule that exactly one place says how the quorum begins.
func checkQuorumOptions(options formatOptions, hasStaticVoters bool) error {
	given := 0
	for _, isGiven := range []bool{options.standalone, options.initialControllers != "", options.noInitialControllers} {
		if isGiven {
			given++
		}
	}

	const choices = "--standalone, --initial-controllers and --no-initial-controllers"
	switch {
	case given > 1:
		return errors.New("give only one of " + choices)
	case given == 0 && !hasStaticVoters:
		return fmt.Errorf("%w; give one of %s", errNoVoters, choices)
	case given == 1 && hasStaticVoters && !options.noInitialControllers:
		return errors.New("--standalone and --initial-controllers cannot be combined with " + votersKey +
			"; remove the flag or the property")
	}
	return nil
}

// useInitialControllers takes the voters from a list of ID@HOST:PORT:DIRECTORY. It drops the directory ids, because a
// node of YAKt gives each empty directory a new one. So a lost volume never votes under the id of the old one.
func (f *firstStart) useInitialControllers(list string, node int32) error {
	var voters []string
	for _, entry := range config.SplitList(list) {
		colon := strings.LastIndexByte(entry, ':')
		if _, err := records.ParseUUID(entry[colon+1:]); err != nil || colon < 0 {
			return fmt.Errorf("--initial-controllers: %q does not end with a directory id; write ID@HOST:PORT:DIRECTORY", entry)
		}
		voters = append(voters, entry[:colon])
	}

	listsNode := false
	for _, voter := range voters {
		if strings.HasPrefix(voter, strconv.Itoa(int(node))+"@") {
			listsNode = true
		}
	}

	switch {
	case !listsNode:
		f.OnlyJoins = true
	case len(voters) == 1:
		f.Standalone = true // Unlike a list with one voter, this first asks whether the bootstrap servers have a cluster.
	default:
		f.Voters = strings.Join(voters, ",")
	}
	return nil
}
