package dev

// This file runs the controllers of `yakt dev`. Each is a process of this program, so a user can kill one as a test does.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/dialer"
	"yakt/records"
)

const (
	// MaxControllers is the size of the largest quorum.
	MaxControllers = 5

	controllerListener = "CONTROLLER"
	controllerLogFile  = "controller.log"
	// controllerFile has the properties of all controllers. On a command line, other users could read the nodes' password.
	controllerFile = "controller.properties"

	// controllerEndpoints asks DescribeCluster for the controllers instead of the brokers (KIP-919).
	controllerEndpoints = 2
)

// controllers is a quorum, whose node ids count from 1.
type controllers struct {
	Quorum
	// isNew says that no controller has the cluster yet, so the first one creates it.
	isNew           bool
	dialer          dialer.Dialer
	metadataVersion records.MetadataVersion
	processes       []*process
}

// start starts a controller at each of the addresses, with some flags, and returns when all have joined the quorum.
func (c *controllers) start(ctx context.Context, dir string, args []string, report func(string)) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}

	var targets []*target
	for i, addr := range c.Addrs {
		id := i + 1
		folder := nodeDir(dir, "controller", id)
		own := []string{"server", "--node-id", fmt.Sprint(id), "--addr", addr, "--data-dir", filepath.Join(folder, dataFolder)}
		if peers := c.peersOf(id); peers != "" && (id > 1 || !c.isNew) {
			own = append(own, "--peers", peers)
		}
		cmd := exec.Command(program, append(own, args...)...)
		cmd.Env = slices.DeleteFunc(os.Environ(), controllerVariable.MatchString)

		log := filepath.Join(folder, controllerLogFile)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return err
		}
		if err := os.Remove(log); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		p, err := startProcess(fmt.Sprintf("controller %d", id), log, cmd)
		if err != nil {
			return err
		}
		c.processes = append(c.processes, p)
		targets = append(targets, &target{name: p.name, addr: addr, dialer: c.dialer})
	}
	return await(ctx, targets, c.processes, c.readCluster, report)
}

// peersOf returns the value of --peers for a controller.
func (c *controllers) peersOf(id int) string {
	var peers []string
	for i, addr := range c.Addrs {
		if i+1 != id {
			peers = append(peers, fmt.Sprintf("%d/%s", i+1, addr))
		}
	}
	return strings.Join(peers, ",")
}

// readCluster is the check that passes when a controller knows all others and the active one. It stores the cluster's id and
// metadata.version.
func (c *controllers) readCluster(ctx context.Context, conn net.Conn) error {
	request := &kmsg.DescribeClusterRequest{Version: 1, EndpointType: controllerEndpoints}
	cluster, err := ask[*kmsg.DescribeClusterResponse](ctx, conn, request)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(cluster.ErrorCode); err != nil {
		return err
	}
	if cluster.ControllerID < 0 || len(cluster.Brokers) < len(c.Addrs) {
		return errors.New("the quorum is not complete yet")
	}
	c.ClusterID = cluster.ClusterID

	versionsRequest := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: clientID, ClientSoftwareVersion: "1"}
	versions, err := ask[*kmsg.ApiVersionsResponse](ctx, conn, versionsRequest)
	if err != nil {
		return err
	}
	for _, feature := range versions.FinalizedFeatures {
		if feature.Name == records.FeatureMetadataVersion {
			c.metadataVersion = records.MetadataVersion(feature.MaxVersionLevel)
			return nil
		}
	}
	return errors.New("the cluster has no metadata.version yet")
}

// hasMajority reports whether enough controllers run to elect a leader.
func (c *controllers) hasMajority() bool {
	running := slices.DeleteFunc(slices.Clone(c.processes), (*process).hasExited)
	return 2*len(running) > len(c.processes)
}
