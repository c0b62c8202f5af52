package install

// This file runs .ci/publish against a registry on the rig's loopback, and uses what arrives there.

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	registry       = "127.0.0.1:5000"
	publishedImage = registry + "/owner/project"
	sourceURL      = "https://example.com/Owner/Project"

	// publisherEntry is the line of an htpasswd file for the user "publisher" with the password "secret".
	publisherEntry = "publisher:$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"
)

// registryCommand returns the command of a registry on loopback that keeps its data in the operator's directory.
func (o *operator) registryCommand(variables ...string) []string {
	config := filepath.Join(o.dir, "registry.yaml")
	write(o.t, config, fmt.Sprintf("{version: 0.1, http: {addr: %q}, storage: {filesystem: {rootdirectory: %q}}}", registry, o.dir+"/registry"))
	return append(append([]string{"env", "REGISTRY_LOG_LEVEL=warn"}, variables...), "docker-registry", "serve", config)
}

// startRegistry starts a registry that demands a login, and logs in as the workflow does.
func (o *operator) startRegistry() {
	o.t.Helper()
	users := filepath.Join(o.dir, "htpasswd")
	write(o.t, users, publisherEntry)
	words := o.registryCommand("REGISTRY_AUTH_HTPASSWD_REALM=rig", "REGISTRY_AUTH_HTPASSWD_PATH="+users)
	harness.StartProcess(o.t, "registry", o.rig.Command(words...))
	o.retry("echo secret | docker login --username publisher --password-stdin " + registry)
}

// publish runs .ci/publish in the clone with the release, and returns what it prints.
func (o *operator) publish() string {
	o.t.Helper()
	// The rig hides the machine's PATH, and the policy in /etc without which buildah copies no image.
	return o.sh(fmt.Sprintf(`mkdir -p ~/.config/containers
		echo '{"default": [{"type": "insecureAcceptAnything"}]}' >~/.config/containers/policy.json
		PATH=$PATH:'%s' %s/.ci/publish %s/Owner/Project %s`, os.Getenv("PATH"), release(o.t), registry, sourceURL))
}

// manifest returns a manifest in the registry, and its digest.
func (o *operator) manifest(repository, tag string) (text, digest string) {
	o.t.Helper()
	const types = "application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.oci.image.manifest.v1+json"
	o.sh(fmt.Sprintf("curl -fsS -u publisher:secret -H 'Accept: %s' -o manifest http://%s/v2/%s/manifests/%s", types, registry, repository, tag))
	text = read(o.t, filepath.Join(o.dir, "manifest"))
	return text, fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text)))
}

func releaseVersion(t *testing.T) string {
	t.Helper()
	var metadata struct{ Version string }
	if err := json.Unmarshal([]byte(read(t, filepath.Join(release(t), "dist", "metadata.json"))), &metadata); err != nil {
		t.Fatal(err)
	}
	return metadata.Version
}

func TestPublishedImagePassesTheSmokeTest(t *testing.T) {
	tier.Soak(t, "publishing")
	version := releaseVersion(t)
	image := publishedImage + ":" + version
	published := filepath.Join(release(t), "dist", "published")
	o := newOperator(t)
	o.startRegistry()
	printed := o.publish()

	// The workflow attests these digests.
	_, imageDigest := o.manifest("owner/project", version)
	chartManifest, chartDigest := o.manifest("owner/project/charts/yakt", version)
	want := fmt.Sprintf("image=%[1]s\nimage-digest=%[2]s\nchart=%[1]s/charts/yakt\nchart-digest=%[3]s", publishedImage, imageDigest, chartDigest)
	if printed != want {
		t.Errorf("the script prints\n%s\nwant\n%s", printed, want)
	}
	mustContain(t, chartManifest, sourceURL)
	mustContain(t, read(t, filepath.Join(published, "combined.compose.yaml")), "image: "+image+"\n")

	for _, architecture := range []string{"amd64", "arm64"} {
		o.sh("docker pull --platform linux/" + architecture + " " + image)
		mustContain(t, o.sh("docker inspect "+image), `"Architecture": "`+architecture+`"`, `"Healthcheck"`, sourceURL)
		o.sh(fmt.Sprintf(`docker create --name copy --platform linux/%[1]s %[2]s
			docker cp copy:/usr/bin/yakt program
			cmp program %[3]s/dist/yakt_linux_%[1]s_*/yakt
			docker rm --volumes copy
			docker rmi %[2]s`, architecture, image, release(t)))
		sbom := read(t, filepath.Join(published, "yakt_linux_"+architecture+".spdx.json"))
		mustContain(t, sbom, `"spdxVersion"`, "pkg:golang/github.com/twmb/franz-go", "pkg:golang/stdlib")
	}

	o.buildKafka()
	run(t, "", "cp", filepath.Join(published, "compose.yaml"), o.dir)
	override := filepath.Join(o.dir, "compose.override.yaml")
	smoke := release(t) + "/.ci/smoke ."
	// On a busy machine, a JVM needs longer than compose.yaml allows.
	write(t, override, "services: {broker-1: {healthcheck: {start_period: 10m}}}")
	mustContain(t, o.sh(smoke), "yakt "+version+", commit")

	write(t, override, "services: {controller-2: {restart: 'no', environment: {KAFKA_PROCESS_ROLES: broker}}}")
	o.refused(smoke, "dependency failed to start")
	if left := o.sh("docker ps --all --quiet; docker volume ls --quiet"); left != "" {
		t.Errorf("the smoke test has left containers or volumes:\n%s", left)
	}
}

func TestPublishedChartServesAMessage(t *testing.T) {
	tier.Soak(t, "publishing")
	version := releaseVersion(t)
	c := &cluster{operator: newOperator(t), nodes: 1, scheme: "http"}
	c.startRegistry()
	c.publish()
	c.startKubernetes()
	// The node has a loopback of its own. It pulls from a second registry with the same data, which is public.
	harness.StartProcess(t, "node's registry", c.rig.NodeCommand(1, c.registryCommand()...))

	install := manual(t, "install/package.md", "From a published release", 1, "ghcr.io/OWNER/REPOSITORY", publishedImage, "VERSION", version, "=ID", "="+clusterID,
		"tls.secretName=SECRET", "insecure=true")
	c.sh(install + " --plain-http --set spreadOverNodes=ScheduleAnyway")
	c.buildKafka()
	c.rig.Load(t, kafkaImage)
	c.waitFor(state, "Ready Ready Ready")
	c.waitFor(image, strings.TrimSpace(strings.Repeat(publishedImage+":"+version+" ", 3)))

	write(t, filepath.Join(c.dir, "broker.yaml"), brokerPod)
	c.sh("kubectl create -f broker.yaml")
	c.waitForBroker(false)
	broker := c.sh("kubectl get pod broker -o jsonpath={.status.podIP}") + ":9092"
	c.fillTopic(broker, "hello", 1)
	c.checkTopics(broker, "hello")
}

// The script runs in a folder without a release, so that it cannot publish anything even if it accepts a name.
func TestPublishingHasNoDefaultRegistry(t *testing.T) {
	dir := harness.TempDir(t)
	run(t, "../..", "cp", "--parents", ".ci/publish", ".ci/install.sh", dir)
	for arguments, advice := range map[string]string{
		"":                                       "usage",
		"project URL":                            "is not HOST/PATH",
		"owner/project URL":                      "is not HOST/PATH",
		registry + " URL":                        "is not HOST/PATH",
		"http://" + publishedImage + " URL":      "is not HOST/PATH",
		publishedImage + ":1.0.0 URL":            "is not HOST/PATH",
		registry + "/Owner/Project " + sourceURL: "run make release",
	} {
		_, stderr, err := try(t, dir, append([]string{".ci/publish"}, strings.Fields(arguments)...)...)
		if err == nil || !strings.Contains(stderr, advice) {
			t.Errorf(".ci/publish %s returns %v and prints %q, want %q", arguments, err, stderr, advice)
		}
	}
}
