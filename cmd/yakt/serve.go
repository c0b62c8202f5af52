package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// shutdownTimeout is how long requests in progress may take after a signal.
const shutdownTimeout = 5 * time.Second

// serverCmd runs a controller. A flag that is nil was not given; the properties file or the default
// then applies.
type serverCmd struct {
	NodeID          *int32   `short:"i" placeholder:"ID" help:"${node_id_help}"`
	Addr            *string  `short:"a" placeholder:"HOST:PORT" help:"${addr_help}"`
	Advertise       *string  `placeholder:"HOST:PORT" help:"${advertise_help}"`
	ListenerName    *string  `placeholder:"NAME" help:"${listener_name_help}"`
	Peers           *string  `short:"e" placeholder:"ID/HOST:PORT,…" help:"${peers_help}"`
	Wait            bool     `help:"${wait_help}"`
	DataDir         *string  `short:"d" placeholder:"DIR" help:"${data_dir_help}"`
	ClusterID       *string  `placeholder:"UUID" help:"${cluster_id_help}"`
	MetadataVersion *string  `placeholder:"VERSION" help:"${metadata_version_help}"`
	AddScram        []string `sep:"none" placeholder:"ENTRY|@FILE" help:"${add_scram_help}"`
	Config          string   `placeholder:"FILE" help:"${config_help}"`
	HTTP            *string  `placeholder:"off|read|full" help:"${http_help}"`
	Health          *string  `placeholder:"HOST:PORT|off" help:"${health_help}"`
	ListController  *bool    `placeholder:"BOOL" help:"${list_controller_help}"`
	LogLevel        string   `placeholder:"LEVEL" default:"info" enum:"debug,info,warn,error" help:"${log_level_help}"`

	AllowLessSecurity bool `help:"Start although this turns off TLS, authentication or the authorizer of the cluster."`
}

// Run implements the command for kong.
func (c *serverCmd) Run() error {
	settings, err := c.settings()
	if err != nil {
		return err
	}
	logger := newLogger(os.Stderr, c.LogLevel)
	keepHeapFloor()
	if len(settings.Ignored) > 0 {
		logger.Warn("unsupported or unknown properties ignored",
			"file", c.Config, "keys", strings.Join(settings.Ignored, ","))
	}
	ctx, stop := untilSignal(logger)
	defer stop()
	return serve(ctx, settings, logger, os.Stdout)
}

// serve runs a node until ctx ends or the node fails.
func serve(ctx context.Context, s Settings, logger *slog.Logger, stdout io.Writer) error {
	isNew, err := inspectDataDir(s.DataDir)
	if err != nil {
		return err
	}
	if isNew {
		err = s.checkFirstStart()
	} else {
		err = cmp.Or(checkNoOlderCluster(s.DataDir), s.checkProtection(logger))
	}
	if err != nil {
		return err
	}
	if !isNew && s.missingUsers != nil {
		logger.Warn("--add-scram ignored; the file is missing", "err", s.missingUsers)
	}
	l, err := listen(s.Addr)
	if err != nil {
		return err
	}
	if err := s.openFurther(); err != nil {
		return errors.Join(err, l.Close())
	}
	s.healthPort, err = s.listenHealth(l.Addr(), logger)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	s.logRisks(l.Addr(), logger)
	advertise := s.advertised(l)
	n, err := startNode(ctx, s, l, advertise, logger)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) { // any other error has another cause
		logger.Info("stopped before joining the quorum")
		return nil
	}
	if err != nil {
		return err
	}
	s.rememberProtection(logger)
	healthAddr := ""
	if s.healthPort != nil {
		healthAddr = s.healthPort.Addr().String()
	}
	err = banner{
		nodeID:       s.NodeID,
		listen:       l.Addr().String(),
		advertise:    advertise,
		health:       healthAddr,
		listenerName: s.ListenerName,
		clusterID:    n.log.ClusterID(),
		dataDir:      s.DataDir,
		newDir:       isNew,
		level:        s.MetadataVersion,
		http:         s.HTTP,
		security:     s.protocolName(),
		further:      s.Further,
	}.write(stdout)
	if err != nil {
		logger.Warn("cannot write to standard output", "err", err)
	}
	err = n.wait(ctx)
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	err = errors.Join(err, n.stop(deadline))
	if err == nil {
		logger.Info("stopped")
	}
	return err
}

// listen opens the port of this node.
func listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("the address %s is in use; stop the other process, "+
			"or choose another address with -a", addr)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; choose another address with -a", err)
	}
	return l, nil
}
