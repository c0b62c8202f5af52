package install

// This file installs the chart in the rig's Kubernetes. It watches the pods, cuts them off, and changes the metadata through them.

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/harness"
)

const (
	clusterID = "4L6g3nShT-eMCtK--X86sw"
	podDomain = ".yakt.kafka.svc.cluster.local"
	upgrade   = "helm upgrade yakt docs/deploy/chart --reuse-values --set "

	// apiProxy is where `kubectl proxy` serves the API. A request there costs far less than a call of kubectl.
	apiProxy = "http://localhost:8001"
)

// cluster is a Kubernetes cluster in which an operator follows docs/install/kubernetes.md.
type cluster struct {
	*operator
	nodes  int
	scheme string // of the controllers' port

	mu       sync.Mutex
	topics   []string // whose creation was acknowledged
	attempts int
}

// startCluster starts Kubernetes. Its nodes have the release as local/yakt:1 and local/yakt:2.
func startCluster(t *testing.T, nodes int) *cluster {
	t.Helper()
	c := &cluster{operator: newOperator(t), nodes: nodes, scheme: "http"}
	c.buildImage()
	c.startKubernetes()
	c.sh(`docker tag yakt local/yakt:1
		docker tag yakt local/yakt:2`)
	c.rig.Load(t, "local/yakt:1", "local/yakt:2")
	return c
}

// startKubernetes starts the nodes, without an image of YAKt.
func (c *cluster) startKubernetes() {
	c.t.Helper()
	c.rig.StartKubernetes(c.t, c.nodes)
	c.sh("kubectl config set-context --current --namespace kafka")

	harness.StartProcess(c.t, "kubectl proxy", c.rig.Command("kubectl", "proxy"))
	c.showOnFailure(`kubectl get pods,pvc -o wide
		kubectl get events --sort-by .lastTimestamp | tail -20
		for pod in $(kubectl get pods -o name); do echo == $pod; kubectl logs --tail 30 $pod || true; done`)
}

// commands returns a block of commands of docs/install/kubernetes.md; see manual.
func (c *cluster) commands(heading string, block int, places ...string) string {
	c.t.Helper()
	return manual(c.t, "install/kubernetes.md", heading, block, places...)
}

// follow runs those commands.
func (c *cluster) follow(heading string, block int, places ...string) string {
	c.t.Helper()
	return c.sh(c.commands(heading, block, places...))
}

// installChart installs the chart with further values, and returns Helm's notes when all pods are ready. Unless those
// values turn on TLS, the cluster is open.
func (c *cluster) installChart(values string, places ...string) string {
	c.t.Helper()
	if !strings.Contains(values, "tls.secretName=") {
		places = append(places, "tls.secretName=SECRET", "insecure=true")
	}
	command := c.commands("Kubernetes", 0, append(places, "REGISTRY", "local", "TAG", "1", "=ID", "="+clusterID)...)
	if values != "" {
		command += " --set " + values
	}
	if c.nodes < 3 {
		command += " --set spreadOverNodes=ScheduleAnyway"
	}

	notes := c.sh(command)
	c.waitFor(state, "Ready Ready Ready")
	return notes
}

// install is installChart, followed by a broker without a process and some topics.
func (c *cluster) install(values string, places ...string) string {
	c.t.Helper()
	notes := c.installChart(values, places...)
	c.register(101)
	for range 20 {
		c.commit()
	}
	return notes
}

// pod has the fields of a pod that the tests read.
type pod struct {
	Metadata struct {
		Name, UID         string
		DeletionTimestamp string
	}
	Spec struct {
		NodeName   string
		Containers []struct{ Image string }
	}
	Status struct {
		Phase, PodIP string
		Conditions   []podCondition
	}
}

type podCondition struct{ Type, Status string }

// state returns Ready, Terminating or else the phase. So a pod that is Running is not ready.
func state(p pod) string {
	switch {
	case p.Metadata.DeletionTimestamp != "":
		return "Terminating"
	case slices.Contains(p.Status.Conditions, podCondition{"Ready", "True"}):
		return "Ready"
	}
	return p.Status.Phase
}

func image(p pod) string { return p.Spec.Containers[0].Image }

// pods returns the controllers' pods in the order of their names.
func (c *cluster) pods() ([]pod, error) {
	body, err := c.get(apiProxy + "/api/v1/namespaces/kafka/pods?labelSelector=app.kubernetes.io/name=yakt")
	if err != nil {
		return nil, err
	}
	var list struct{ Items []pod }
	err = json.Unmarshal(body, &list)
	return list.Items, err
}

// pod returns the pod of a controller.
func (c *cluster) pod(name string) pod {
	c.t.Helper()
	pods, err := c.pods()
	i := slices.IndexFunc(pods, func(p pod) bool { return p.Metadata.Name == name })
	if i < 0 {
		c.t.Fatalf("there is no pod %s: %v", name, err)
	}
	return pods[i]
}

// waitFor waits until the pods have some values of a property, which are separated by spaces.
func (c *cluster) waitFor(property func(pod) string, want string) {
	c.t.Helper()
	await(c.t, "the pods are "+want, func() error {
		pods, err := c.pods()
		var values []string
		for _, p := range pods {
			values = append(values, property(p))
		}
		if got := strings.Join(values, " "); got != want {
			return errors.Join(fmt.Errorf("they are %s", got), err)
		}
		return nil
	})
}

// cutOff drops all packets of a pod, until the pod is deleted or reconnect is called.
func (c *cluster) cutOff(name string) {
	c.t.Helper()
	c.inNetworkOf(name, "iptables -A INPUT -i eth0 -j DROP; iptables -A OUTPUT -o eth0 -j DROP")
}

func (c *cluster) reconnect(name string) {
	c.t.Helper()
	c.inNetworkOf(name, "iptables -F")
}

// inNetworkOf runs a script with the node's programs in the network namespace of a pod.
func (c *cluster) inNetworkOf(name, script string) {
	c.t.Helper()
	c.t.Logf("in the network of %s: %s", name, script)
	const enter = `for space in /run/netns/*; do
			if nsenter --net=$space ip address | grep -qF "inet $0/"; then exec nsenter --net=$space sh -ec "$1"; fi
		done
		exit 1`
	p := c.pod(name)
	if _, stderr, err := capture(c.t.Context(), c.rig.NodeCommand(c.nodeOf(p), "sh", "-c", enter, p.Status.PodIP, script)); err != nil {
		c.t.Fatalf("%v: %s", err, stderr)
	}
}

// nodeOf returns the number of a pod's node.
func (c *cluster) nodeOf(p pod) int {
	c.t.Helper()
	node, err := strconv.Atoi(strings.TrimPrefix(p.Spec.NodeName, "node"))
	if err != nil {
		c.t.Fatal(err)
	}
	return node
}

// url returns the address of a pod's controller. It has the IP address, because DNS may still have that of a deleted pod.
func (c *cluster) url(p pod) string { return c.scheme + "://" + p.Status.PodIP + ":9093" }

// post sends a change to one ready pod after the other, until one takes it.
func (c *cluster) post(path, body string) error {
	pods, err := c.pods()
	failures := errors.Join(errors.New("no ready pod takes the change"), err)
	for _, p := range pods {
		if state(p) != "Ready" {
			continue
		}
		response, err := c.client.Post(c.url(p)+path, "application/json", strings.NewReader(body))
		if err == nil {
			response.Body.Close()
			if response.StatusCode < http.StatusMultipleChoices {
				return nil
			}
			err = errors.New(response.Status)
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// register adds a broker that has no process.
func (c *cluster) register(broker int) {
	c.t.Helper()
	body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": 9%[1]d}`, broker)
	await(c.t, "a broker registers", func() error { return c.post("/register_broker", body) })
}

func (c *cluster) createTopic() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts++
	name := fmt.Sprint("topic-", c.attempts)
	if err := c.post("/create_topic", fmt.Sprintf(`{"name": %q}`, name)); err != nil {
		return err
	}
	c.topics = append(c.topics, name)
	return nil
}

func (c *cluster) acknowledged() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.topics)
}

// commit waits until the quorum has taken a change.
func (c *cluster) commit() {
	c.t.Helper()
	harness.Eventually(c.t, waitTimeout, "a change commits", c.createTopic)
}

// keepChanging creates topics until check is called, which fails if a majority was not always ready.
func (c *cluster) keepChanging() (check func()) {
	const interval = 500 * time.Millisecond
	stop := make(chan struct{})
	var running sync.WaitGroup
	repeat := func(f func()) {
		running.Go(func() {
			for {
				f()
				select {
				case <-stop:
					return
				case <-c.t.Context().Done():
					return
				case <-time.After(interval):
				}
			}
		})
	}
	c.t.Cleanup(running.Wait)

	repeat(func() { c.createTopic() }) // Only those that succeed count.
	fewest := math.MaxInt
	repeat(func() {
		if pods, err := c.pods(); err == nil {
			ready := slices.DeleteFunc(pods, func(p pod) bool { return state(p) != "Ready" })
			fewest = min(fewest, len(ready))
		}
	})

	return func() {
		c.t.Helper()
		close(stop)
		running.Wait()
		if fewest < 2 {
			c.t.Errorf("at one time, %d controllers were ready", fewest)
		}
	}
}

// checkQuorum waits until n pods are ready voters with all topics, and take another.
func (c *cluster) checkQuorum(n int) {
	c.t.Helper()
	c.waitFor(state, strings.TrimSpace(strings.Repeat("Ready ", n)))
	c.commit()

	topics := c.acknowledged()
	await(c.t, "each pod has all voters and topics", func() error {
		pods, err := c.pods()
		if err != nil || len(pods) != n {
			return fmt.Errorf("there are %d pods: %v", len(pods), err)
		}
		for _, p := range pods {
			if err := c.compareMetadata(c.url(p), n, topics); err != nil {
				return fmt.Errorf("%s: %w", p.Metadata.Name, err)
			}
		}
		return nil
	})
	c.t.Logf("%d voters have all %d topics", n, len(topics))
}

// useTLS creates the Secret tls like cert-manager's, with a certificate for all pods. The test uses that certificate too.
func (c *cluster) useTLS() {
	c.t.Helper()
	certificate, key := selfSigned(c.t, "*"+podDomain)
	files := map[string]string{"ca.crt": certificate, "tls.crt": certificate, "tls.key": key, "both.pem": key + certificate}
	create := "kubectl create namespace kafka; kubectl create secret generic tls"
	for name, text := range files {
		write(c.t, filepath.Join(c.dir, name), text)
		create += " --from-file=" + name
	}
	c.sh(create)

	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	c.scheme = "https"
	c.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{
		RootCAs: roots, Certificates: []tls.Certificate{pair}, ServerName: "yakt-1" + podDomain,
	}
}

// selfSigned returns a certificate for a host that is its own CA, and its key. Both are in PEM.
func selfSigned(t *testing.T, host string) (certificate, key string) {
	t.Helper()
	private, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "yakt"}, DNSNames: []string{host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), // `yakt status` warns of a near end
		IsCA: true, BasicConstraintsValid: true,
	}
	certificateDER, certificateErr := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	keyDER, keyErr := x509.MarshalECPrivateKey(private)
	if err := errors.Join(certificateErr, keyErr); err != nil {
		t.Fatal(err)
	}

	certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificateDER}))
	key = string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}))
	return certificate, key
}
