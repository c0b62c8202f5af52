package install

import (
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

type service struct {
	Environment map[string]string
	Ports       []string
	Healthcheck struct{ Test []string }
}

func composeService(t *testing.T, name string) service {
	t.Helper()
	type file struct{ Services map[string]service }
	return parseYAML[file](t, read(t, filepath.Join(release(t), "compose.yaml"))).Services[name]
}

// composeVariables returns the variables of a service, as compose resolves them.
func composeVariables(t *testing.T, service string) map[string]string {
	t.Helper()
	variables := composeService(t, service).Environment
	for name, value := range variables {
		variables[name] = os.Expand(value, func(reference string) string {
			_, fallback, _ := strings.Cut(reference, ":-")
			return fallback
		})
	}
	return variables
}

// checkComposeBroker runs the first broker of compose.yaml outside a container. hosts has pairs of a
// controller's name and address.
func checkComposeBroker(t *testing.T, y *harness.Yakt, hosts []string) {
	t.Helper()
	internal, published := harness.FreeAddr(t), harness.FreeAddr(t)
	places := strings.NewReplacer(append(hosts, "//:9092", "//"+internal, "broker-1:9092", internal,
		"//:9094", "//"+published, "localhost:19092", published, dataDir, harness.TempDir(t))...)
	var properties []string
	for name, value := range composeVariables(t, "broker-1") {
		if key, ok := strings.CutPrefix(strings.ToLower(name), "kafka_"); ok {
			properties = append(properties, strings.ReplaceAll(key, "_", ".")+"="+places.Replace(value))
		} else if value != y.ClusterID {
			t.Errorf("the broker has %s=%s, and the controllers the cluster id %s", name, value, y.ClusterID)
		}
	}
	b := apache.StartBroker(t, apache.Current, 101, y, "", properties...)
	b.Addr = published
	health := composeService(t, "broker-1").Healthcheck.Test[1:]
	health[len(health)-1] = strings.Replace(health[len(health)-1], "127.0.0.1/9092", strings.Replace(internal, ":", "/", 1), 1)
	await(t, "the broker is healthy", func() error {
		_, _, err := try(t, "", health...)
		return err
	})
	response, err := y.Do(http.MethodPost, "/create_topic", strings.NewReader(`{"name": "hello", "replicationFactor": 1}`))
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode == http.StatusBadRequest { // an election would give another status
		t.Error("a healthy broker takes no topic")
	}
	b.WaitRunning(t)
	b.Kill()
}

func TestImageIsSmallAndLikeApaches(t *testing.T) {
	inCI(t)
	config := image(t)
	volumes := slices.Sorted(maps.Keys(config.Volumes))
	want := []string{"/etc/kafka/secrets", "/mnt/shared/config", dataDir}
	if config.User != "1000:1000" || !slices.Equal(volumes, want) {
		t.Errorf("the image has the user %q and the volumes %v", config.User, volumes)
	}
	archive := filepath.Join(harness.TempDir(t), "image.tar")
	run(t, "", buildah("push", "--compression-format", "gzip", "yakt", "oci-archive:"+archive)...)
	size := len(read(t, archive))
	t.Logf("the compressed image has %d bytes", size)
	if size >= 20e6 {
		t.Error("the image must stay below 20 MB")
	}
	c := newContainers(t, 1)[0]
	checkVersion(t, run(t, "", c.line("/etc/kafka/docker/run", "--version")...))
	roots := read(t, filepath.Join(c.root, "etc/ssl/certs/ca-certificates.crt"))
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(roots)) {
		t.Error("the image has no CA certificates")
	}
}

func TestControllersOfComposeServeABrokerAndReplaceAVolume(t *testing.T) {
	inCI(t)
	containers := newContainers(t, 3)
	var hosts []string
	for i, c := range containers {
		hosts = append(hosts, "controller-"+strconv.Itoa(i+1), c.host)
	}
	for i, c := range containers {
		for name, value := range composeVariables(t, hosts[2*i]) {
			c.env[name] = strings.NewReplacer(hosts...).Replace(value)
		}
		c.start(t)
		if i == 0 {
			c.waitForStatus(t, "9093", "/livez", 200)
			if err := c.health(t); err == nil || !strings.Contains(err.Error(), containers[1].host) {
				t.Errorf("alone, the health check must name the missing nodes: %v", err)
			}
		}
	}
	var q harness.Quorum
	for _, c := range containers {
		c.waitHealthy(t)
		q.Nodes = append(q.Nodes, harness.Attach(t, c.process, c.host+":9093", dataDir))
	}
	q.WaitVoters(t, 3)
	page := strings.Split(composeService(t, "controller-1").Ports[0], ":")
	containers[0].waitForStatus(t, page[len(page)-1], "/", http.StatusOK)
	await(t, "yakt status finds its own node", func() error {
		stdout, stderr, err := try(t, "", containers[1].line("yakt", "status", "--json")...)
		if !strings.Contains(stdout, `"nodeId": 2`) {
			return fmt.Errorf("%v: %s%s", err, stdout, stderr)
		}
		return nil
	})
	checkComposeBroker(t, q.Nodes[0], hosts)

	first := containers[0] // it has started the cluster, and must not start another
	first.process.Kill()
	first.emptyVolume(t)
	first.start(t)
	first.waitHealthy(t)
	q.Nodes[0] = harness.Attach(t, first.process, first.host+":9093", dataDir)
	mustContain(t, first.process.Output().String(), dataDir+" (new)")
	q.WaitVoters(t, 3)
	if _, ok := q.Nodes[0].MustMetadata(t).Topic("served-by-101"); !ok {
		t.Error("the node has returned without the topic")
	}
}

func TestContainerWithoutSettingsRunsWithinItsMemoryLimit(t *testing.T) {
	inCI(t)
	c := newContainers(t, 1)[0]
	// buildah has no control groups of its own, so the container sees a copy, of version 2 and 1.
	const limit = `mount -t tmpfs tmpfs /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory
		echo 500000000 | tee memory.max >memory/memory.limit_in_bytes; exec "$@"`
	c.prefix = append(c.prefix, "unshare", "--mount", "--propagation", "private", "sh", "-ec", limit, "sh")
	c.args = []string{"/etc/kafka/docker/run"} // a service may repeat the command of apache/kafka
	c.start(t)
	c.waitHealthy(t)
	y := harness.Attach(t, c.process, c.host+":9093", "")
	if y.ClusterID != "5L6g3nShT-eMCtK--X86sw" {
		t.Errorf("the cluster id %s is not the default of apache/kafka", y.ClusterID)
	}
	metrics, err := y.Get("/metrics")
	if err != nil || !strings.Contains(string(metrics), "\ngo_gc_gomemlimit_bytes 4e+08\n") {
		t.Errorf("Go's memory limit is not 80%% of the container's: %v", err)
	}
}

func TestContainerRefusesBrokersAndUnusableVolumes(t *testing.T) {
	inCI(t)
	c := newContainers(t, 1)[0]
	c.env = composeVariables(t, "controller-1")
	c.env["KAFKA_PROCESS_ROLES"] = "broker,controller"
	mustContain(t, c.refusal(t), "\n  services:\n", "image: apache/kafka", "KAFKA_PROCESS_ROLES: broker\n")

	c.env["KAFKA_PROCESS_ROLES"] = "controller"
	c.mountFiles(t, dataDir, nil) // as Docker creates a folder of the host
	mustContain(t, c.refusal(t), "permission denied", "chown -R 1000")

	c.mountFiles(t, dataDir, map[string]string{
		"meta.properties":                   "version=1\nnode.id=1\ncluster.id=" + c.env["CLUSTER_ID"] + "\n",
		"__cluster_metadata-0/quorum-state": "{}",
	})
	run(t, "", "chown", "-R", "1000", c.mounts[dataDir])
	before := run(t, c.mounts[dataDir], "find", "-printf", "%p %T@\n")
	mustContain(t, c.refusal(t), "belongs to Apache Kafka", "YAKT_TAKE_OVER=true")
	if after := run(t, c.mounts[dataDir], "find", "-printf", "%p %T@\n"); after != before {
		t.Errorf("the volume had\n%s\nand has\n%s", before, after)
	}
}

func TestComposeAcceptsItsFile(t *testing.T) {
	onDemand(t)
	services := run(t, release(t), "docker-compose", "config", "--services")
	mustContain(t, services, "controller-1", "controller-2", "controller-3", "broker-1", "broker-2", "broker-3")
}
