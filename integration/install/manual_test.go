package install

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// cluster is a Kubernetes cluster in which a test follows docs/kubernetes.md.
type cluster struct {
	*kubelet
	work   string // the operator's directory
	scheme string
	client *http.Client

	topicsMu sync.Mutex
	topics   []string // whose creation was acknowledged
	attempts int
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	onDemand(t)
	needRoot(t)
	current := podImage{program: harness.Binary(t), command: []string{"yakt"}}
	images := map[string]podImage{
		"local/yakt:1": current,
		"local/yakt:2": current,
		// It runs, but opens no port.
		"local/yakt:broken": {folders: map[string]string{"/usr": "/usr"}, command: []string{"sh", "-c", "exec sleep 1d"}},
		"busybox":           {folders: map[string]string{"/usr": "/usr"}},
	}
	a := startKubernetes(t)
	common := []string{"--kubeconfig", os.Getenv("KUBECONFIG"), "--leader-elect=false", "--secure-port=0"}
	harness.StartProcess(t, "kube-scheduler", command(append([]string{"kube-scheduler"}, common...)...))
	harness.StartProcess(t, "kube-controller-manager", command(append([]string{
		"kube-controller-manager", "--feature-gates", "WatchListClient=false", "--pvclaimbinder-sync-period=1s",
		"--node-monitor-grace-period=1h", // the nodes send no heartbeats
		"--flex-volume-plugin-dir", harness.TempDir(t), "--controllers",
		"statefulset,disruption,job,cronjob,serviceaccount,persistentvolume-binder,pvc-protection,nodelifecycle",
	}, common...)...))
	c := &cluster{
		kubelet: startKubelet(t, a, images), work: harness.TempDir(t),
		scheme: "http", client: &http.Client{Timeout: 10 * time.Second},
	}
	docs, _ := filepath.Abs("../../docs")
	c.sh("ln -s " + docs + " docs; kubectl create namespace kafka")
	return c
}

func (c *cluster) sh(script string) string {
	c.t.Helper()
	c.t.Log("$", script)
	return run(c.t, c.work, "sh", "-ec", script)
}

// refused checks that a script fails with some words.
func (c *cluster) refused(script string, words ...string) {
	c.t.Helper()
	stdout, stderr, err := try(c.t, c.work, "sh", "-ec", script)
	c.t.Logf("$ %s\n%s%s", script, stdout, stderr)
	if err == nil {
		c.t.Fatal("the script was not refused")
	}
	mustContain(c.t, stdout+stderr, words...)
}

// manual returns a block of commands in a section of the manual, counted from 0. places has pairs
// of a placeholder and its value.
func manual(t *testing.T, heading string, block int, places ...string) string {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "../../docs/kubernetes.md"), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
	if block >= len(blocks) {
		t.Fatalf("the section %q has %d blocks of commands", heading, len(blocks))
	}
	return strings.NewReplacer(places...).Replace(blocks[block])
}

func (c *cluster) follow(heading string, block int, places ...string) string {
	c.t.Helper()
	return c.sh(manual(c.t, heading, block, places...))
}

const upgrade = "helm upgrade yakt docs/deploy/chart --reuse-values --set "

// install installs the chart, and creates a broker and some topics.
func (c *cluster) install(places ...string) {
	c.t.Helper()
	c.follow("Kubernetes", 0, append(places, "REGISTRY", "local", "TAG", "1", "=ID", "=4L6g3nShT-eMCtK--X86sw")...)
	c.waitForPods("True True True")
	c.register(101)
	for range 20 {
		c.commit()
	}
}

func (c *cluster) register(broker int) {
	c.t.Helper()
	body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": 9%[1]d}`, broker)
	await(c.t, "a broker registers", func() error { return c.post("/register_broker", body) })
}

// useTLS creates the Secret tls, and lets the test use its certificate.
func (c *cluster) useTLS() {
	secret := tlsSecret(c.t)
	for name, text := range secret {
		write(c.t, filepath.Join(c.work, name), text)
	}
	c.sh("kubectl create secret generic tls --from-file=ca.crt --from-file=tls.crt --from-file=tls.key")
	pair, err := tls.X509KeyPair([]byte(secret["tls.crt"]), []byte(secret["tls.key"]))
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	c.scheme, c.client.Transport = "https", &http.Transport{TLSClientConfig: &tls.Config{
		RootCAs: roots, Certificates: []tls.Certificate{pair}, ServerName: "yakt-1" + podDomain,
	}}
}

const readyField = `.status.conditions[?(@.type=="Ready")].status`

// pods returns a field of each controller's pod.
func (c *cluster) pods(field string) string {
	c.t.Helper()
	return run(c.t, "", "kubectl", "get", "pods", "-l", "app.kubernetes.io/name=yakt", "-o", "jsonpath={.items[*]"+field+"}")
}

func (c *cluster) waitFor(field, want string) {
	c.t.Helper()
	await(c.t, field+" is "+want, func() error {
		if got := c.pods(field); got != want {
			return errors.New(got)
		}
		return nil
	})
}

func (c *cluster) waitForPods(ready string) {
	c.t.Helper()
	c.waitFor(readyField, ready)
}

func (c *cluster) url(i int, path string) string {
	host, _ := c.network.Node(i)
	return c.scheme + "://" + host + ":9093" + path
}

// post sends a change to one pod after the other.
func (c *cluster) post(path, body string) (failures error) {
	for i := range 3 {
		response, err := c.client.Post(c.url(i, path), "application/json", strings.NewReader(body))
		if err == nil {
			if response.Body.Close(); response.StatusCode < 300 {
				return nil
			}
			err = errors.New(response.Status)
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

func (c *cluster) createTopic() error {
	c.topicsMu.Lock()
	defer c.topicsMu.Unlock()
	c.attempts++
	name := fmt.Sprint("topic-", c.attempts)
	err := c.post("/create_topic", fmt.Sprintf(`{"name": %q}`, name))
	if err == nil {
		c.topics = append(c.topics, name)
	}
	return err
}

func (c *cluster) commit() {
	c.t.Helper()
	harness.Eventually(c.t, patience, "a change commits", c.createTopic)
}

// keepChanging creates topics until check is called, which fails if a majority was not always ready.
func (c *cluster) keepChanging() (check func()) {
	c.mu.Lock()
	c.fewest = maxPods
	c.mu.Unlock()
	stop, began := make(chan struct{}), len(c.topics)
	var pause time.Duration
	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	running.Go(func() {
		for last := time.Now(); ; {
			if c.createTopic() == nil {
				pause, last = max(pause, time.Since(last)), time.Now()
			}
			select {
			case <-stop:
				return
			case <-c.t.Context().Done():
				return
			case <-time.After(250 * time.Millisecond):
			}
		}
	})
	return func() {
		c.t.Helper()
		close(stop)
		running.Wait()
		c.t.Logf("%d changes, at most %v apart", len(c.topics)-began, pause)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.fewest < 2 {
			c.t.Errorf("at one time, %d controllers were ready", c.fewest)
		}
	}
}

// checkQuorum waits until n pods are ready voters with all topics, and take another.
func (c *cluster) checkQuorum(n int) {
	c.t.Helper()
	c.waitForPods(strings.TrimSpace(strings.Repeat("True ", n)))
	c.commit()
	c.topicsMu.Lock()
	topics := slices.Clone(c.topics)
	c.topicsMu.Unlock()
	for i := range n {
		await(c.t, fmt.Sprintf("yakt-%d has all voters and topics", i+1), func() error {
			response, err := c.client.Get(c.url(i, "/get_metadata"))
			if err != nil {
				return err
			}
			defer response.Body.Close()
			var m harness.Metadata
			if err := json.NewDecoder(response.Body).Decode(&m); err != nil || len(m.Voters) != n {
				return fmt.Errorf("%d voters: %v", len(m.Voters), err)
			}
			for _, name := range topics {
				if _, ok := m.Topic(name); !ok {
					return errors.New(name + " is missing")
				}
			}
			return nil
		})
	}
	c.t.Logf("%d voters have all %d topics", n, len(topics))
}

func (c *cluster) drain(pod string) string {
	return "kubectl drain --delete-emptydir-data --timeout=8s " + c.sh("kubectl get pod "+pod+" -o jsonpath={.spec.nodeName}")
}

const imageField = ".spec.containers[0].image"

func TestRolloutsKeepTheMajority(t *testing.T) {
	c := startCluster(t)
	c.images["local/yakt:first"] = podImage{program: harness.BinaryOf(t, firstRelease), command: []string{"yakt"}}
	c.install("docs/deploy/chart", firstChart(t), "TAG", "first")
	defer c.keepChanging()()

	c.setDown("yakt-1", true)
	c.waitForPods("False True True")
	c.refused(manual(t, "Upgrade", 0, "TAG", "1"), "until these pods are ready: yakt-1")
	c.commit()
	c.setDown("yakt-1", false)
	c.waitForPods("True True True")
	c.follow("Upgrade", 0, "TAG", "1")
	c.waitFor(imageField, "local/yakt:1 local/yakt:1 local/yakt:1")
	c.checkQuorum(3)

	c.sh(upgrade + "image.tag=broken")
	c.waitFor(imageField, "local/yakt:1 local/yakt:1 local/yakt:broken")
	c.refused("kubectl rollout status statefulset/yakt --timeout=15s", "timed out")
	c.refused(c.drain("yakt-1"), "disruption budget")
	c.sh("kubectl uncordon node-1 node-2 node-3")
	c.commit()
	c.follow("Upgrade", 0, "TAG", "1")
	c.checkQuorum(3)

	c.setDown("yakt-1", true) // and it needs the new image
	c.waitForPods("False True True")
	c.sh(upgrade + "backup.schedule=@yearly") // this restarts no pod
	c.sh(upgrade + "image.tag=2,updateStrategy=OnDelete; kubectl delete pod yakt-1")
	c.waitFor(imageField, "local/yakt:2 local/yakt:1 local/yakt:1")
	c.refused(manual(t, "Restart the pods yourself", 0), "NO")
	c.commit()
	c.setDown("yakt-1", false)
	c.checkQuorum(3)
	await(t, "yakt-3 can stop", func() error {
		_, _, err := try(t, c.work, "sh", "-ec", manual(t, "Restart the pods yourself", 0))
		return err
	})
	c.checkQuorum(3)
	c.sh(upgrade + "updateStrategy=RollingUpdate")
	c.waitFor(imageField, "local/yakt:2 local/yakt:2 local/yakt:2")
	c.checkQuorum(3)
}

func TestDrainsAndScalingKeepTheMajority(t *testing.T) {
	c := startCluster(t)
	c.install()
	c.follow("Kubernetes", 1)
	check := c.keepChanging()

	c.sh(strings.Replace(c.drain("yakt-1"), "8s", "2m", 1))
	c.waitFor(`.status.conditions[?(@.type=="PodScheduled")].reason`, "Unschedulable")
	c.refused(c.drain("yakt-2"), "disruption budget")
	c.commit()
	c.sh("kubectl uncordon node-1 node-2 node-3")
	c.checkQuorum(3)

	c.follow("Grow and shrink", 0)
	c.checkQuorum(5)
	c.refused(upgrade+"replicas=3,shrinkFrom=5", "yakt quorum remove 5")
	c.follow("Grow and shrink", 1)
	c.checkQuorum(3)
	check()

	c.sh("kubectl exec yakt-1 -- yakt quorum remove 3")
	c.waitForPods("True True False")
	c.sh(upgrade + "replicas=2,shrinkFrom=3")
	c.checkQuorum(2)
	c.refused(c.drain("yakt-2"), "disruption budget")
	c.setDown("yakt-2", true)
	c.waitForPods("False False")
	c.sh(strings.Replace(c.drain("yakt-2"), "8s", "2m", 1))
}

func TestQuorumSurvivesTheLossOfItsVolumes(t *testing.T) {
	c := startCluster(t)
	c.useTLS()
	c.install("clusterId", "tls.secretName=tls,clusterId")
	c.follow("Replace a lost volume", 0)
	c.checkQuorum(3)

	c.setDown("yakt-1", true)
	c.setDown("yakt-3", true)
	c.waitForPods("False False False")
	const section = "Recover from one surviving node"
	c.follow(section, 0)
	c.setDown("yakt-1", false)
	c.setDown("yakt-3", false)
	c.waitFor(".status.phase", "Running Running Running")
	mustContain(t, c.follow(section, 1), "Nothing has changed")
	c.follow(section, 2)
	c.checkQuorum(3)

	restore := func() {
		t.Helper()
		c.follow("Restore a backup", 0)
		c.waitFor(".status.phase", "Running Running Running")
		c.sh("head -c 3000 metadata.backup > cut.backup")
		c.refused(manual(t, "Restore a backup", 1, "metadata.backup", "cut.backup"), "its end is missing")
		c.follow("Restore a backup", 1)
		c.checkQuorum(3)
	}
	c.follow("Back up", 0)
	restore()

	c.follow("Back up", 1, "keep=14", "keep=2")
	const wait = "kubectl wait --for=condition=Complete --timeout=2m job --all; "
	c.sh(wait + "kubectl create job second --from=cronjob/yakt-backups; " + wait)
	c.commit()
	c.sh("kubectl create job third --from=cronjob/yakt-backups; " + wait)
	files := regexp.MustCompile(`\S+\.backup`).FindAllString(c.follow("Back up", 2), -1)
	if len(files) != 2 {
		t.Fatalf("the volume has %v", files)
	}
	c.follow("Back up", 3, "FILE", files[1])
	restore()
}

// apacheImage does what the start script of apache/kafka does.
func apacheImage(t *testing.T) podImage {
	const script = `java="java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp /opt/kafka/libs/*"; set -f
		result=$($java kafka.docker.KafkaDockerWrapper setup --default-configs-dir /opt/kafka/none \
			--mounted-configs-dir /mnt/shared/config --final-configs-dir /tmp 2>&1) ||
			echo "$result" | grep -i 'already formatted' || { echo "$result"; exit 1; }
		exec $java kafka.Kafka /tmp/server.properties`
	folders := map[string]string{"/usr": "/usr", "/opt/kafka/libs": filepath.Dir(apache.Classpath(t))}
	settings, _ := filepath.Glob("/etc/java*")
	for _, folder := range append(settings, "/etc/alternatives") {
		folders[folder] = folder
	}
	return podImage{folders: folders, command: []string{"sh", "-c", script}}
}

func TestChartHandsBackAndUndoesASeal(t *testing.T) {
	c := startCluster(t)
	const kafka = "apache/kafka:" + apache.Current
	c.images[kafka] = apacheImage(t)
	c.install()
	checkApache := func() {
		t.Helper()
		c.waitFor(imageField, kafka+" "+kafka+" "+kafka)
		c.waitForPods("True True True")
		await(t, "Apache's quorum serves all topics", func() error {
			stdout, stderr, err := try(t, "", "kubectl", "exec", "tool", "--", "yakt", "backup", "/tmp/backup",
				"--server", "yakt-3"+podDomain+":9093")
			if !strings.Contains(stdout, fmt.Sprintf("\n%d topics", len(c.topics))) {
				return fmt.Errorf("%s%s%v", stdout, stderr, err)
			}
			return nil
		})
	}
	c.sh(`echo '{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "tool"}, "spec": {"containers": [{"name": "tool",
		"image": "local/yakt:1", "args": ["idle"], "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}]}],
		"volumes": [{"name": "tmp"}], "automountServiceAccountToken": false}}' | kubectl create -f -`)
	c.refused(upgrade+"apacheImage="+kafka, "yakt migrate out")
	c.follow("Hand back to Apache", 0)
	checkApache()

	c.follow("Hand back to Apache", 1, "takeOver=true", "takeOver=true,updateStrategy=OnDelete") // to stop in the middle
	c.sh("kubectl delete pod yakt-3")
	c.waitFor(imageField, kafka+" "+kafka+" local/yakt:1")
	c.waitForPods("True True True")
	c.follow("Undo a seal", 0)
	c.waitFor(".status.phase", "Running Running Running")
	mustContain(t, c.follow("Undo a seal", 1), "a controller can start on it again")
	checkApache()

	c.follow("Hand back to Apache", 1, "takeOver=true", "takeOver=true,updateStrategy=")
	c.waitFor(imageField, "local/yakt:1 local/yakt:1 local/yakt:1")
	c.register(102) // Apache has fenced the first one, which sends no heartbeats
	c.checkQuorum(3)
}
