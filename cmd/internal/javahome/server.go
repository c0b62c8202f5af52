package javahome

// This file is `kafka-server-start.sh` for a dedicated controller. It turns the call into the settings of
// `yakt server`, so the node has all guards of that command. The directory decides between two kinds of start:
//
//   - After YAKt's own format, the node starts as on an empty disk, with the options of that format.
//   - In any other case it starts with --take-over. It then runs on its data, continues Apache's log or joins a
//     quorum, but never begins a cluster.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records/sleep"
)

const (
	// optsVariable has further flags of `yakt server`, as for the service of the package.
	optsVariable = "YAKT_OPTS"

	// exporterVariable is how Strimzi turns on Prometheus' JMX exporter, which then listens at exporterAddr.
	exporterVariable = "KAFKA_JMX_EXPORTER_ENABLED"
	exporterAddr     = ":9404"
	// reporterKey has the URL at which Strimzi's metrics reporter listens.
	reporterKey = "prometheus.metrics.reporter.listener"

	// askTimeout limits the question whether other controllers are in a migration. It delays only a first start.
	askTimeout = 3 * time.Second
	// firstRecordsInterval is the pause between two looks whether a new node has the first records of its cluster.
	firstRecordsInterval = 100 * time.Millisecond
)

// A Server is a call of kafka.Kafka for a dedicated controller.
type Server struct {
	// File has the controller's properties.
	File string

	process   process
	overrides []string
	// dir is the controller's directory. Load sets it.
	dir string
}

// Load returns the settings of the node. Like config.Load, it returns what it could read even with an error.
func (s *Server) Load(ctx context.Context) (config.Settings, error) {
	located, err := s.process.locate(s.File, s.overrides)
	if err != nil {
		return located, err
	}
	s.dir = located.ApacheDir
	if _, err := located.CheckOtherDirs(); err != nil {
		return located, err
	}
	if err := checkDirectory(s.dir); err != nil {
		return located, err
	}

	hasLogElsewhere := slices.ContainsFunc(located.OtherLogs(), func(d datadir.Directory) bool { return d.HasLog })
	settings, err := s.loadForDirectory(ctx, hasLogElsewhere)
	if err != nil {
		return settings, err
	}
	settings.ByKafkaScripts = true

	warnings := droppedOptionWarnings(source.JavaOptions(s.process.environWithOptions()))
	if err := completeMarker(s.dir); err != nil {
		warnings = append(warnings, "cannot add the cluster id to meta.properties, so scripts that read it there may fail: "+err.Error())
	}
	settings.Values.Warnings = append(settings.Values.Warnings, warnings...)

	err = s.useMetricsAddr(&settings)
	return settings, err
}

// checkDirectory refuses a directory on which no node may start in this way.
func checkDirectory(dir string) error {
	formatted, err := isFormatted(dir)
	if err != nil {
		return err
	}

	// As in Kafka, a volume that is not mounted must not pass for the disk of a new node.
	if !formatted {
		return fmt.Errorf("%s is not formatted; mount its volume, or run `kafka-storage.sh format` with this JAVA_HOME", dir)
	}

	// Such a directory has a valid identity and no seal, so Apache's controller would start on it.
	if migrate.BelongsToYakt(dir) {
		return fmt.Errorf("%s is a data directory for `yakt server`, and Kafka's scripts could start Apache's controller on it "+
			"by mistake; start it with `yakt server`. To use Kafka's scripts instead, as after `yakt restore`, "+
			"move its files elsewhere, "+
			"run `kafka-storage.sh format` with this JAVA_HOME and the same cluster id, and move the files into a new folder %s",
			dir, filepath.Join(dir, migrate.InnerFolder))
	}
	return nil
}

// loadForDirectory returns the settings for the kind of start that the directory calls for.
func (s *Server) loadForDirectory(ctx context.Context, hasLogElsewhere bool) (config.Settings, error) {
	first, err := readFirstStart(s.dir)
	if err != nil {
		return config.Default(), err
	}

	if first != nil {
		settings, err := s.loadFirstStart(*first)
		isEmpty := !datadir.Exists(settings.DataDir, store.MetaFile)
		if err != nil || !isEmpty {
			return settings, err
		}
		if !hasLogElsewhere && !othersAreMigrating(ctx, settings) {
			return settings, nil
		}

		// The cluster exists, so this node has lost or changed its volume. As a take-over it only joins, and tells the
		// operator what it waits for.
		if err := removeFirstStart(s.dir); err != nil {
			return settings, err
		}
	}

	settings, err := s.process.load(s.File, s.overrides, s.dir, []string{"--take-over"})
	if err == nil && isOnlyFormattedByApache(s.dir) {
		err = s.refuseOrWarnOfApacheFormat(&settings)
	}
	return settings, err
}

// loadFirstStart returns the settings of a node that has not belonged to a cluster since its format.
func (s *Server) loadFirstStart(first firstStart) (config.Settings, error) {
	// The format may have been killed in the middle of its seal.
	if err := migrate.Seal(s.dir); err != nil {
		return config.Default(), err
	}
	id, _, err := migrate.ReadIdentity(s.dir)
	if err != nil {
		return config.Default(), err
	}

	flags := append(first.flags(), "--cluster-id="+config.ClusterIDArgument(id.Cluster))
	settings, err := s.process.load(s.File, s.overrides, s.dir, flags)
	if err != nil {
		return settings, err
	}
	if id.Node != settings.NodeID {
		return settings, fmt.Errorf("%s belongs to node %d, but node.id is %d; use the file of that controller",
			s.dir, id.Node, settings.NodeID)
	}

	settings.FirstUsers = append(settings.FirstUsers, first.Users...)
	return settings, first.check(settings)
}

// othersAreMigrating reports whether another controller runs Apache Kafka, or waits to take over from it. If none
// answers, the node is still safe: it begins no cluster until all listed voters have agreed, or as --standalone does.
func othersAreMigrating(ctx context.Context, settings config.Settings) bool {
	secure, err := security.Load(settings)
	if err != nil {
		return false // The start reports this.
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := peers.All(settings.ControllerAddrs(), func(addr string) bool {
		const hasNews = false
		status, err := takeover.Ask(ctx, secure.Newcomer(), addr, hasNews)
		return err == nil && (status.Role == takeover.Apache || status.Role == takeover.Waiting)
	})
	return slices.Contains(answers, true)
}

// isOnlyFormattedByApache reports whether Kafka's own tool has formatted a directory, and no controller has run there.
func isOnlyFormattedByApache(dir string) bool {
	found := datadir.InspectLayout(dir)
	return found.Kind == datadir.Apache && !found.HasLog
}

// refuseOrWarnOfApacheFormat tells the operator why a node on such a directory begins no cluster.
func (s *Server) refuseOrWarnOfApacheFormat(settings *config.Settings) error {
	text := fmt.Sprintf("%s was formatted by Apache Kafka, not YAKt, and has no log, so this node can only join other controllers; "+
		"to start a new cluster, move the directory's files elsewhere and run `kafka-storage.sh format` with this JAVA_HOME", s.dir)
	if len(settings.ControllerAddrs()) == 0 {
		return errors.New(text)
	}
	settings.Values.Warnings = append(settings.Values.Warnings, text)
	return nil
}

// useMetricsAddr serves the metrics where Strimzi's exporter or reporter would, unless the operator has chosen an address.
func (s *Server) useMetricsAddr(settings *config.Settings) error {
	if settings.Health != "" {
		return nil
	}
	if variable(s.process.environ, exporterVariable) == "true" {
		settings.Health = exporterAddr
		return nil
	}

	listener := settings.Properties[reporterKey]
	isTurnedOff := strings.EqualFold(settings.Properties[reporterKey+".enable"], "false")
	if listener == "" || isTurnedOff {
		return nil
	}
	address, err := url.Parse(listener)
	if err != nil || address.Scheme != "http" || address.Port() == "" {
		return fmt.Errorf("%s: YAKt serves metrics without TLS; write http://HOST:PORT, or remove the key", reporterKey)
	}

	settings.Health = net.JoinHostPort(address.Hostname(), address.Port())
	settings.Ignored = slices.DeleteFunc(settings.Ignored, func(key string) bool {
		return strings.HasPrefix(key, reporterKey)
	})
	return nil
}

// EndFirstStart waits until the node has the first records of a cluster, or ctx ends. It then removes the options of the
// format. So a node that loses only its folder yakt cannot begin a second cluster with them.
func (s *Server) EndFirstStart(ctx context.Context, current func() *image.Image, logger *slog.Logger) {
	for current().MetadataVersion() == 0 {
		if !sleep.For(ctx, firstRecordsInterval) {
			return
		}
	}
	if err := removeFirstStart(s.dir); err != nil {
		logger.Warn("cannot delete the file with the options of kafka-storage.sh format", "err", err,
			"advice", "delete that file; with it, this node could start a second cluster if it loses its log")
	}
}

// locate returns settings that show the node's id and its directory, before it is known how the node starts.
func (p process) locate(file string, overrides []string, flags ...string) (config.Settings, error) {
	parsed, err := p.parseFlags(file, overrides, append(flags, "--take-over"))
	if err != nil {
		return config.Default(), err
	}
	return config.LoadRunning(parsed)
}

// load returns the settings of `yakt server` with some flags, for a node whose properties name the directory dir.
func (p process) load(file string, overrides []string, dir string, flags []string) (config.Settings, error) {
	parsed, err := p.parseFlags(file, overrides, append(flags, "--data-dir="+filepath.Join(dir, migrate.InnerFolder)))
	if err != nil {
		return config.Default(), err
	}
	return config.Load(parsed)
}

// parseFlags returns the flags of `yakt server` for a call. The operator's own come first, so that they cannot override
// those on which the guards of this package depend.
func (p process) parseFlags(file string, overrides, flags []string) (config.Flags, error) {
	args := strings.Fields(variable(p.environ, optsVariable))
	for _, override := range overrides {
		args = append(args, "--override="+override)
	}

	// Kafka's scripts have many variables KAFKA_*, none of which is a property.
	args = append(args, "--config="+file, "--environment=false")
	args = append(args, flags...)

	parsed := config.NewFlags()
	parser, err := kong.New(&parsed, kong.NoDefaultHelp())
	if err != nil {
		return parsed, err
	}
	if _, err := parser.Parse(args); err != nil {
		return parsed, fmt.Errorf("%s: %w", optsVariable, err)
	}

	parsed.Environ = p.environWithOptions()
	return parsed, nil
}

// environWithOptions returns the variables, with the options of the command line as KAFKA_OPTS. The scripts collect those
// from several variables.
func (p process) environWithOptions() []string {
	return append(withoutVariable(p.environ, "KAFKA_OPTS"), "KAFKA_OPTS="+strings.Join(p.line.options, " "))
}
