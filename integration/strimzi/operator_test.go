// Package strimzi follows docs/install/strimzi.md with Strimzi's real operator, in the Kubernetes cluster of package rig.
//
//	operator_test.go  builds and starts the operator, and runs the manual's examples
//	cluster_test.go   waits for the operator, and looks at the pods
//	load_test.go      a producer and an admin client, and what was acknowledged to them
//	new_test.go       the life of a cluster that begins with YAKt
//	storage_test.go   controllers on ephemeral storage
//	move_test.go      a cluster of Apache's controllers moves to YAKt and back
//
// Each test takes many minutes. They are the parts strimzi and strimzi_migration of the soak:
//
//	YAKT_TIER=soak YAKT_STRIMZI=CHECKOUT YAKT_STRIMZI_JDK=JDK go test -timeout 2h -v ./integration/strimzi
//
// CHECKOUT has the source of strimzi-kafka-operator 1.2.0, and JDK is the home of a JDK 21, for the operator. They also
// need Maven, python3, curl, and all that package rig needs.
package strimzi

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/rig"
)

// These names are those of the manual's examples.
const (
	kafkaVersion = "4.3.0"
	strimziImage = "quay.io/strimzi/kafka:1.2.0-kafka-" + kafkaVersion
	derivedImage = "registry.example.com/kafka-yakt:1"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// cluster is a Kubernetes cluster with Strimzi's resources and images, in which a test follows the manual.
type cluster struct {
	rig *rig.Rig
	// dir is the working directory of the manual's commands.
	dir string
	// jdk is the home of the JDK that runs the operator.
	jdk string
	// build is the folder that testdata/build.sh has filled.
	build string
	// operator is nil until startOperator.
	operator *harness.Process
}

// newCluster prepares everything but the Kafka resource and the operator. It skips the test without a checkout.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	source := os.Getenv("YAKT_STRIMZI")
	jdk := os.Getenv("YAKT_STRIMZI_JDK")
	if source == "" || jdk == "" {
		tier.Lacks(t, tier.Feature,
			"set YAKT_STRIMZI to a checkout of strimzi-kafka-operator 1.2.0, and YAKT_STRIMZI_JDK to the home of a JDK 21")
	}
	rig.Need(t)

	jars, err := apache.Libs(kafkaVersion)
	if err != nil {
		t.Fatal(err)
	}
	source = absolute(t, source)
	c := &cluster{dir: harness.TempDir(t), jdk: absolute(t, jdk)}
	c.buildStrimzi(t, source, jars)

	c.rig = rig.Start(t)
	c.rig.BuildYakt(t, "yakt", harness.Binary(t))
	c.rig.BuildKafka(t, "apache/kafka", jars)
	c.rig.Run(t, "docker", "build", "-q", "-t", strimziImage, "-f", absolute(t, "testdata/Dockerfile"), c.build+"/image")
	c.write(t, "Dockerfile", example(t, "FROM quay.io"))
	c.follow(t, "docker build")

	c.rig.StartKubernetes(t, 1)
	c.rig.Load(t, strimziImage, derivedImage)
	c.kubectl(t, "create", "namespace", "kafka")
	c.shell(t, fmt.Sprintf("for file in %q/install/cluster-operator/*-{Crd,ClusterRole}-*; do cat $file; echo ---; done |"+
		"kubectl create --validate=false -f -", source))
	c.kubectl(t, "wait", "--for", "condition=Established", "--timeout", "5m", "crd", "--all")

	t.Cleanup(func() {
		if t.Failed() {
			c.logPods(t)
		}
	})
	return c
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// buildStrimzi runs testdata/build.sh. Its result stays in the user's cache, for this checkout and this script.
func (c *cluster) buildStrimzi(t *testing.T, source, jars string) {
	t.Helper()
	const script = "testdata/build.sh"
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	key := crc32.ChecksumIEEE([]byte(source + read(t, script) + read(t, filepath.Join(source, "pom.xml"))))
	c.build = filepath.Join(cache, "yakt", "tools", fmt.Sprintf("strimzi-%08x", key))

	output, err := exec.Command("bash", script, source, c.jdk, jars, kafkaVersion, c.build).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, output)
	}
}

// startOperator lets the operator create the cluster that the resources describe, and waits until that is ready.
func (c *cluster) startOperator(t *testing.T) {
	t.Helper()

	// On a busy machine a JVM starts slowly, which must not make the kubelet restart it.
	c.patchKafka(t, `{"livenessProbe": {"timeoutSeconds": 60, "periodSeconds": 60, "failureThreshold": 10},
		"readinessProbe": {"timeoutSeconds": 60, "periodSeconds": 3, "initialDelaySeconds": 1}}`)

	// The operator wants an image for each version that it supports.
	var images string
	for _, version := range []string{"4.2.0", "4.2.1", "4.3.0", "4.3.1"} {
		images += version + "=" + strimziImage + "\n"
	}

	// The file lets somebody follow the operator while the test runs.
	logFile := filepath.Join(c.dir, "operator.log")
	t.Logf("the operator logs to %s", logFile)

	cmd := c.rig.Command("env", "STRIMZI_NAMESPACE=kafka", "STRIMZI_OPERATOR_NAMESPACE=kafka",
		"STRIMZI_IMAGE_PULL_POLICY=Never", "STRIMZI_FULL_RECONCILIATION_INTERVAL_MS=15000",
		"STRIMZI_KAFKA_IMAGES="+images, "STRIMZI_KAFKA_CONNECT_IMAGES="+images, "STRIMZI_KAFKA_MIRROR_MAKER_2_IMAGES="+images,
		"bash", "-c", `exec "$@" > >(tee "$0") 2>&1`, logFile,
		c.jdk+"/bin/java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "classes:libs/*",
		"io.strimzi.operator.cluster.Main")
	cmd.Dir = c.build
	c.operator = harness.StartProcess(t, "Strimzi's operator", cmd)
	c.settle(t)
}

// codeBlock matches a fenced block of Markdown. Its group is the content.
var codeBlock = regexp.MustCompile("(?s)```[a-z]+\n(.*?)```")

// example returns the only block of the manual that has a fragment.
func example(t *testing.T, fragment string) string {
	t.Helper()
	var found []string
	for _, groups := range codeBlock.FindAllStringSubmatch(read(t, "../../docs/install/strimzi.md"), -1) {
		if strings.Contains(groups[1], fragment) {
			found = append(found, groups[1])
		}
	}
	if len(found) != 1 {
		t.Fatalf("the manual has %d examples with %q, want one", len(found), fragment)
	}
	return found[0]
}

// follow runs the example with a fragment as it is written, and returns its output.
func (c *cluster) follow(t *testing.T, fragment string) string {
	t.Helper()
	return c.shell(t, example(t, fragment))
}

// shell runs commands that must succeed, and returns their output.
func (c *cluster) shell(t *testing.T, script string) string {
	t.Helper()
	output, err := c.try(t, script)
	if err != nil {
		t.Fatal(err)
	}
	return output
}

// try runs commands up to the first one that fails. The error has the output too.
func (c *cluster) try(t *testing.T, script string) (string, error) {
	var output strings.Builder
	cmd := c.rig.Command("bash", "-e", "-c", script)
	cmd.Dir = c.dir
	cmd.Stdout = &output
	cmd.Stderr = &output
	if err := harness.RunProcess(t.Context(), cmd); err != nil {
		return output.String(), fmt.Errorf("%s: %w\n%s", strings.TrimSpace(script), err, &output)
	}
	return output.String(), nil
}

func (c *cluster) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return c.rig.Run(t, append([]string{"kubectl", "-n", "kafka"}, args...)...)
}

// patchKafka merges a JSON object into spec.kafka.
func (c *cluster) patchKafka(t *testing.T, object string) {
	t.Helper()
	c.kubectl(t, "patch", "kafka", "my-cluster", "--type", "merge", "-p", `{"spec": {"kafka": `+object+`}}`)
}

// write creates a file for the manual's commands.
func (c *cluster) write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
