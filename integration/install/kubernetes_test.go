package install

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// api is a client of a Kubernetes API server.
type api struct {
	url    string
	client *http.Client
}

// call sends a request with JSON, and decodes the response into result unless that is nil.
func (a api) call(method, path, body string, result any) error {
	request, err := http.NewRequest(method, a.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer test")
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err == nil && response.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s", method, path, text)
	case err == nil && result != nil:
		return json.Unmarshal(text, result)
	}
	return err
}

// startKubernetes starts an API server without nodes, and points kubectl and helm at it.
func startKubernetes(t *testing.T) api {
	t.Helper()
	dir := harness.TempDir(t)
	etcd, peer, server := "http://"+harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)
	harness.StartProcess(t, "etcd", command("etcd", "--data-dir", filepath.Join(dir, "etcd"),
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd, "--listen-peer-urls", "http://"+peer))
	ca := harness.NewCA(t)
	key, tokens, config := ca.Issue(t, "server"), filepath.Join(dir, "tokens"), filepath.Join(dir, "config")
	write(t, tokens, "test,admin,admin,system:masters\n")
	host, port, _ := net.SplitHostPort(server)
	harness.StartProcess(t, "kube-apiserver", command("kube-apiserver", "--etcd-servers", etcd,
		"--bind-address", host, "--advertise-address", host, "--secure-port", port, "--endpoint-reconciler-type=none",
		"--tls-cert-file", key, "--tls-private-key-file", key, "--token-auth-file", tokens,
		"--service-account-key-file", key, "--service-account-signing-key-file", key,
		"--service-account-issuer", "https://"+server, "--service-cluster-ip-range", "10.0.0.0/24",
		"--feature-gates", "WatchList=false", "--disable-admission-plugins", "TaintNodesByCondition"))
	write(t, config, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": "https://%s", "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": "test"}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "kafka"}}]}`,
		server, filepath.Join(ca.Dir, "ca.pem")))
	t.Setenv("KUBECONFIG", config)
	t.Setenv("KUBECACHEDIR", dir)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, filepath.Join(ca.Dir, "ca.pem"))))
	a := api{"https://" + server, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	await(t, "the API server is ready", func() error { return a.call(http.MethodGet, "/readyz", "", nil) })
	return a
}

// await is harness.Eventually at a pace that leaves the processors to the programs under test.
func await(t *testing.T, name string, f func() error) {
	t.Helper()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	harness.Eventually(t, patience, name, func() error {
		<-tick.C
		return f()
	})
}

func TestKubernetesAcceptsTheChart(t *testing.T) {
	onDemand(t)
	startKubernetes(t)
	run(t, "", "kubectl", "create", "namespace", "kafka")
	run(t, "", "kubectl", "label", "namespace", "kafka", "pod-security.kubernetes.io/warn=restricted")
	file := filepath.Join(harness.TempDir(t), "objects.yaml")
	for _, values := range []string{
		"replicas=1,image.tag=20261226,spreadOverNodes=ScheduleAnyway,backup.schedule=@daily,backup.className=slow",
		"maintenance=true",
		"apacheImage=apache/kafka:4.4.0,updateStrategy=RollingUpdate",
		"tls.secretName=tls,clusterId=abc,metadataVersion=4.0-IV3,storage.className=fast,priorityClassName=high," +
			"podLabels.a=b,podAnnotations.a=b,nodeSelector.a=b,env[0].name=A,env[0].value=b,properties=a=b",
	} {
		write(t, file, run(t, "", "helm", "template", "yakt", chart, "--set", values))
		run(t, "", "kubectl", "apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", file)
	}

	run(t, "", "helm", "install", "yakt", chart)
	run(t, "", "helm", "upgrade", "yakt", chart, "--set", "replicas=5")
	for values, advice := range map[string]string{
		"replicas=3":               "yakt quorum remove 5",
		"replicas=3,shrinkFrom=4":  "shrinkFrom=5",
		"replicas=5,firstNodeId=7": "firstNodeId cannot change",
	} {
		_, stderr, _ := try(t, "", "helm", "upgrade", "yakt", chart, "--set", values)
		mustContain(t, stderr, advice)
	}
	run(t, "", "helm", "upgrade", "yakt", chart, "--set", "replicas=3,shrinkFrom=5")
}

// The first chart has left its update strategy to Kubernetes, whose defaults contradict OnDelete.
func TestEachToolTurnsOffTheRolloutsOfTheFirstChart(t *testing.T) {
	onDemand(t)
	startKubernetes(t)
	run(t, "", "kubectl", "create", "namespace", "kafka")
	const (
		maintenance = "helm upgrade $0 $2 --reuse-values --set maintenance=true"
		apply       = "helm template $0 $2 | kubectl apply -f -"
		applyFirst  = "helm template $0 $1 | kubectl apply -f -"
	)
	for name, script := range map[string][]string{
		"helm-later":   {"helm install $0 $1", "helm upgrade $0 $2 --reuse-values", maintenance},
		"helm-at-once": {"helm install $0 $1", maintenance + " --server-side=false"},
		"helm-client":  {"helm install $0 $1 --server-side=false", maintenance},
		"client":       {applyFirst, apply},
		"server":       {applyFirst + " --server-side", apply, apply + " --server-side"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, "", "sh", "-ec", strings.Join(script, "\n"), "yakt-"+name, firstChart(t), chart)
			mustContain(t, run(t, "", "kubectl", "get", "statefulset", "yakt-"+name, "-o", "yaml"), "type: OnDelete")
		})
	}
}

// firstRelease is the first commit with a chart.
const firstRelease = "d1c5545"

func firstChart(t *testing.T) string {
	return filepath.Join(harness.KeptSourceOf(t, firstRelease), "docs/deploy/chart")
}
