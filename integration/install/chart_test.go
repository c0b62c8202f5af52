package install

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

const (
	chart     = "../../docs/deploy/chart"
	podDomain = ".yakt.kafka.svc.cluster.local"
)

// object has the fields of the chart's objects that decide what a pod runs.
type object struct {
	Kind     string
	Data     map[string]string
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		Selector struct {
			Labels map[string]string `yaml:"matchLabels"`
		}
		Endpoints []endpoint
		Ports     []struct {
			Name   string
			Target string `yaml:"targetPort"`
		}
		Ordinals     struct{ Start int }
		Policy       string `yaml:"podManagementPolicy"`
		PublishEarly bool   `yaml:"publishNotReadyAddresses"`
		Template     struct {
			Metadata struct{ Annotations map[string]string }
			Spec     struct{ Containers []podContainer }
		}
	}
}

type podContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        struct {
			Field struct {
				Path string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Name   string
		Number string `yaml:"containerPort"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Liveness  probe `yaml:"livenessProbe"`
	Readiness probe `yaml:"readinessProbe"`
}

type probe struct {
	Get endpoint `yaml:"httpGet"`
}

type endpoint struct{ Path, Port string }

// manifests has the objects of a rendered chart by their kind.
type manifests map[string]object

func render(t *testing.T, values string) manifests {
	t.Helper()
	m := manifests{}
	text := run(t, "", "helm", "template", "yakt", chart, "--namespace", "kafka", "--set", values)
	for document := range strings.SplitSeq(text, "\n---\n") {
		o := parseYAML[object](t, document)
		m[o.Kind] = o
	}
	return m
}

func (m manifests) container() podContainer { return m["StatefulSet"].Spec.Template.Spec.Containers[0] }

// startPod starts the i-th pod of the StatefulSet in a container, as a kubelet would.
func (m manifests) startPod(t *testing.T, c *container, i int, secret map[string]string) {
	t.Helper()
	index := strconv.Itoa(m["StatefulSet"].Spec.Ordinals.Start + i)
	fields := map[string]string{
		"metadata.name": "yakt-" + index, "metadata.labels['apps.kubernetes.io/pod-index']": index,
	}
	var references []string
	for _, e := range m.container().Env {
		c.env[e.Name] = e.Value + fields[e.From.Field.Path]
		references = append(references, "$("+e.Name+")", c.env[e.Name])
	}
	c.args = nil
	for _, arg := range m.container().Args {
		c.args = append(c.args, strings.NewReplacer(references...).Replace(arg))
	}
	for _, mount := range m.container().Mounts {
		switch mount.Name {
		case "config":
			c.mountFiles(t, mount.Path, m["ConfigMap"].Data)
		case "tls":
			c.mountFiles(t, mount.Path, secret)
		case "data": // fsGroup makes a volume of root writable
			run(t, c.mounts[mount.Path], "sh", "-ec", "mkdir -p lost+found; chown 0:1000 .; chmod 2775 .")
		}
	}
	c.start(t)
}

// waitForProbe waits until a probe of a pod gets a status.
func (m manifests) waitForProbe(t *testing.T, c *container, p probe, status int) {
	t.Helper()
	for _, port := range m.container().Ports {
		if port.Name == p.Get.Port {
			c.waitForStatus(t, port.Number, p.Get.Path, status)
			return
		}
	}
	t.Fatalf("the container has no port %q", p.Get.Port)
}

func (c *container) waitForStatus(t *testing.T, port, path string, status int) {
	t.Helper()
	addr := c.host + ":" + port
	harness.Eventually(t, patience, "GET "+addr+path, func() error {
		c.checkUp(t)
		response, err := (&harness.Yakt{Addr: addr}).Do(http.MethodGet, path, nil)
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != status {
			return errors.New(response.Status)
		}
		return nil
	})
}

// newPods returns containers that know each other by the names of the headless Service.
func newPods(t *testing.T, n int) []*container {
	t.Helper()
	pods, hosts := newContainers(t, n), "127.0.0.1 localhost\n"
	for i, c := range pods {
		hosts += fmt.Sprintf("%s yakt-%d%s\n", c.host, i+1, podDomain)
	}
	for _, c := range pods {
		write(t, filepath.Join(c.root, "etc/hosts"), hosts)
	}
	return pods
}

// quorumCommand returns `yakt quorum` with the flags that the chart's notes give.
func quorumCommand(t *testing.T, values string, words ...string) []string {
	t.Helper()
	notes := run(t, "", "helm", "install", "yakt", chart, "--namespace", "kafka", "--dry-run=client", "--set", values)
	flags := regexp.MustCompile(`yakt-1 -- yakt quorum status (.*)`).FindStringSubmatch(notes)
	if flags == nil {
		t.Fatalf("the notes have no command:\n%s", notes)
	}
	return slices.Concat([]string{"yakt", "quorum"}, words, strings.Fields(flags[1]))
}

func waitForVoters(t *testing.T, c *container, values string, n int) {
	t.Helper()
	line := c.line(quorumCommand(t, values, "status", "--json")...)
	harness.Eventually(t, patience, fmt.Sprint(n, " voters"), func() error {
		c.checkUp(t)
		stdout, stderr, err := try(t, "", line...)
		type member struct{ Votes bool }
		var status struct{ Members []member }
		if err != nil || json.Unmarshal([]byte(stdout), &status) != nil ||
			!slices.Equal(status.Members, slices.Repeat([]member{{Votes: true}}, n)) {
			return fmt.Errorf("%v: %s%s", err, stdout, stderr)
		}
		return nil
	})
}

// tlsSecret returns a Secret like cert-manager's, with a certificate for all pods.
func tlsSecret(t *testing.T) map[string]string {
	t.Helper()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "yakt"}, DNSNames: []string{"*" + podDomain},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true,
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	der, keyErr := x509.MarshalECPrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}
	certPEM := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	keyPEM := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
	return map[string]string{"ca.crt": certPEM, "tls.crt": certPEM, "tls.key": keyPEM, "both.pem": keyPEM + certPEM}
}

func TestChartPassesLintAndRefusesMistakes(t *testing.T) {
	inCI(t)
	run(t, "", "helm", "lint", "--strict", chart)
	for values, advice := range map[string]string{
		"tls.secret=x":               "secret",
		"tls.combinedKey=x":          "tls.secretName",
		"resources.limit.memory=1Gi": "limit",
		"replicas=5,shrinkFrom=5":    "shrinkFrom=0",
		"port=8080":                  "healthPort",
		"backup.keep=0":              "keep",
	} {
		_, stderr, _ := try(t, "", "helm", "template", chart, "--set", values)
		mustContain(t, stderr, advice)
	}
}

func TestRenderedChartStartsNoRolloutAndTakesANumericTag(t *testing.T) {
	inCI(t)
	file := filepath.Join(harness.TempDir(t), "values.yaml")
	write(t, file, "image: {tag: 20261226}")
	for _, values := range []string{"--values=" + file, "--set=image.tag=20261226"} {
		mustContain(t, run(t, "", "helm", "template", chart, values), `"yakt:20261226"`, "type: OnDelete")
	}
}

// checkScrape follows the ServiceMonitor through the Service to the metrics of a pod.
func (m manifests) checkScrape(t *testing.T, c *container) {
	t.Helper()
	monitor, service := m["ServiceMonitor"].Spec, m["Service"]
	if len(monitor.Selector.Labels) == 0 || len(monitor.Endpoints) != 1 {
		t.Fatalf("the ServiceMonitor has %+v", monitor)
	}
	for name, value := range monitor.Selector.Labels {
		if service.Metadata.Labels[name] != value {
			t.Errorf("the Service lacks the label %s=%s", name, value)
		}
	}
	scrape := probe{Get: endpoint{Path: monitor.Endpoints[0].Path}}
	for _, port := range service.Spec.Ports {
		if port.Name == monitor.Endpoints[0].Port {
			scrape.Get.Port = port.Target
		}
	}
	m.waitForProbe(t, c, scrape, http.StatusOK)
}

func TestPodsOfTheChartFormAQuorum(t *testing.T) {
	inCI(t)
	for name, values := range map[string]string{
		"PlainText":   "logFormat=json,clusterId=4L6g3nShT-eMCtK--X86sw,metadataVersion=4.0-IV3",
		"TLS":         "tls.secretName=tls",
		"CombinedPEM": "tls.secretName=tls,tls.combinedKey=both.pem",
	} {
		t.Run(name, func(t *testing.T) {
			m, pods, secret := render(t, values+",serviceMonitor.enabled=true"), newPods(t, 3), tlsSecret(t)
			if m["StatefulSet"].Spec.Policy != "Parallel" || !m["Service"].Spec.PublishEarly {
				t.Error("pods that are not ready cannot find each other")
			}
			m.startPod(t, pods[0], 0, secret)
			m.waitForProbe(t, pods[0], m.container().Liveness, http.StatusOK)
			m.waitForProbe(t, pods[0], m.container().Readiness, http.StatusServiceUnavailable)
			m.startPod(t, pods[1], 1, secret)
			m.startPod(t, pods[2], 2, secret)
			for _, c := range pods {
				m.waitForProbe(t, c, m.container().Readiness, http.StatusOK)
			}
			waitForVoters(t, pods[0], values, 3)
			m.checkScrape(t, pods[0])

			pods[1].process.Kill()
			pods[2].process.Kill()
			m.waitForProbe(t, pods[0], m.container().Readiness, http.StatusServiceUnavailable)
			m.waitForProbe(t, pods[0], m.container().Liveness, http.StatusOK)
		})
	}
}

func TestQuorumOfTheChartGrowsAndShrinks(t *testing.T) {
	inCI(t)
	const values = "replicas=3"
	one, three, pods := render(t, "replicas=1"), render(t, values), newPods(t, 3)
	if a, b := one["StatefulSet"].Spec.Template, three["StatefulSet"].Spec.Template; fmt.Sprint(a) != fmt.Sprint(b) {
		t.Errorf("more replicas restart the pods:\n%v\n%v", a, b)
	}
	one.startPod(t, pods[0], 0, nil)
	waitForVoters(t, pods[0], values, 1)
	three.startPod(t, pods[1], 1, nil)
	three.startPod(t, pods[2], 2, nil)
	waitForVoters(t, pods[0], values, 3)
	for _, i := range []int{2, 1} {
		run(t, "", pods[0].line(quorumCommand(t, values, "remove", strconv.Itoa(i+1))...)...)
		pods[i].process.Kill()
	}
	waitForVoters(t, pods[0], values, 1)
	one.waitForProbe(t, pods[0], one.container().Readiness, http.StatusOK)
}
