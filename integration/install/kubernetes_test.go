package install

import (
	"fmt"
	"net"
	"path/filepath"
	"testing"

	"yakt/integration/harness"
)

// startKubernetes starts an API server without nodes, and points kubectl and helm at it.
func startKubernetes(t *testing.T) {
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
		"--feature-gates", "WatchList=false"))
	write(t, config, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": "https://%s", "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": "test"}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "kafka"}}]}`,
		server, filepath.Join(ca.Dir, "ca.pem")))
	t.Setenv("KUBECONFIG", config)
	t.Setenv("KUBECACHEDIR", dir)
	harness.Eventually(t, patience, "the API server is ready", func() error {
		_, _, err := try(t, "", "kubectl", "get", "--raw", "/readyz")
		return err
	})
}

func TestKubernetesAcceptsTheChart(t *testing.T) {
	onDemand(t)
	startKubernetes(t)
	run(t, "", "kubectl", "create", "namespace", "kafka")
	run(t, "", "kubectl", "label", "namespace", "kafka", "pod-security.kubernetes.io/warn=restricted")
	file := filepath.Join(harness.TempDir(t), "objects.yaml")
	for _, values := range []string{
		"replicas=1",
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
