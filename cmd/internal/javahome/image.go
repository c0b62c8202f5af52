package javahome

// Before each start, the image apache/kafka runs one class that writes server.properties from the container's variables
// and then formats. Kafka's format fails on a sealed directory, and on a new one it would leave YAKt unable to begin a
// cluster. So this file leaves only the first half to that class.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

// clusterIDVariable has the cluster id in a container.
const clusterIDVariable = "CLUSTER_ID"

// setUpImage is `KafkaDockerWrapper setup`. It returns false if the real Java is to carry out the whole command.
func (p process) setUpImage(stdout io.Writer) (isOurs bool, err error) {
	configDir, _ := p.line.findValue("-F", "--final-configs-dir")
	clusterID := variable(p.environ, clusterIDVariable)
	isBroker := strings.Contains(variable(p.environ, "KAFKA_PROCESS_ROLES"), "broker")
	if configDir == "" || clusterID == "" || isBroker {
		return false, nil
	}

	if err := p.writeImageConfigs(); err != nil {
		return false, err
	}
	file := filepath.Join(configDir, "server.properties")
	if isOurs, err := p.isDedicatedController(file, nil); !isOurs {
		return false, err
	}

	err = p.format(formatOptions{file: file, clusterID: clusterID, ignoreFormatted: true}, stdout)
	if errors.Is(err, errNoVoters) { // The operator cannot give this format any option.
		return true, fmt.Errorf("%w; set KAFKA_CONTROLLER_QUORUM_VOTERS, or run `kafka-storage.sh format` first", errNoVoters)
	}
	return true, err
}

// writeImageConfigs runs Kafka's class without a cluster id. It then writes its files, and fails just before the format.
func (p process) writeImageConfigs() error {
	cmd, err := realJavaCommand(p.line.all, withoutVariable(p.environ, clusterIDVariable))
	if err != nil {
		return err
	}

	// After any other end, server.properties may be an old one.
	output, err := cmd.CombinedOutput()
	if !bytes.Contains(output, []byte(clusterIDVariable+" environment variable is not set")) {
		return errors.Join(fmt.Errorf("%s did not generate the properties file:\n%s", imageClass, bytes.TrimSpace(output)), err)
	}
	return nil
}
