package install

// This file tests single containers of the image under Docker.

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"yakt/integration/harness/tier"
)

const dataDir = "/var/lib/kafka/data"

// startDocker returns an operator who has built the image.
func startDocker(t *testing.T) *operator {
	t.Helper()
	o := newOperator(t)
	o.showOnFailure("docker ps --all; for c in $(docker ps -aq); do echo == $c; docker logs --tail 30 $c 2>&1; done")
	o.buildImage()
	return o
}

// waitHealthy waits until Docker reports a container as healthy.
func (o *operator) waitHealthy(container string) {
	o.t.Helper()
	o.retry("docker inspect --format '{{.State.Health.Status}}' " + container + " | grep -x healthy")
}

func TestImageIsSmallAndLikeApaches(t *testing.T) {
	tier.Soak(t, "containers")
	o := startDocker(t)
	checkVersion(t, o.sh("docker run --name version --entrypoint /etc/kafka/docker/run yakt --version"))

	const want = "1000:1000 /etc/kafka/secrets /mnt/shared/config " + dataDir
	got := o.sh("docker inspect --format '{{.Config.User}}{{range $path, $_ := .Config.Volumes}} {{$path}}{{end}}' yakt")
	if got != want {
		t.Errorf("the user and the volumes are %s, want %s", got, want)
	}

	size, err := strconv.Atoi(o.sh("docker save -o image.tar yakt; gzip <image.tar | wc -c"))
	if err != nil || size >= 20e6 {
		t.Errorf("the compressed image must stay below 20 MB, and has %d bytes: %v", size, err)
	}

	o.sh("docker cp version:/etc/ssl/certs/ca-certificates.crt roots.pem")
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(read(t, filepath.Join(o.dir, "roots.pem")))) {
		t.Error("the image has no CA certificates")
	}
}

func TestContainerWithoutSettingsRunsWithinItsMemoryLimit(t *testing.T) {
	tier.Soak(t, "containers")
	o := startDocker(t)
	// A service may repeat the command of apache/kafka.
	o.sh("docker run --detach --name alone --memory 500m --publish 127.0.0.1:9093:9093 yakt /etc/kafka/docker/run")
	o.waitHealthy("alone")

	mustContain(t, o.page("http://localhost:9093/get_metadata"), "5L6g3nShT-eMCtK--X86sw") // the default of apache/kafka
	const goLimit = 0.8 * (500 << 20)
	mustContain(t, o.page("http://localhost:9093/metrics"), fmt.Sprintf("\ngo_gc_gomemlimit_bytes %g\n", goLimit))
}

func TestContainerRefusesBrokersAndUnusableVolumes(t *testing.T) {
	tier.Soak(t, "containers")
	o := startDocker(t)
	o.copyComposeFile()
	controller := func(flags string) string { return "docker compose run --rm -T " + flags + " controller-1" }
	withFolder := controller("--volume $PWD/data:" + dataDir)

	o.refused(controller("--env KAFKA_PROCESS_ROLES=broker,controller"),
		"\n  services:\n", "image: apache/kafka", "KAFKA_PROCESS_ROLES: broker\n")
	o.refused(withFolder, "permission denied", "chown -R 1000") // Docker creates the folder for root.

	o.sh(`cd data
		printf '%s\n' version=1 node.id=1 cluster.id=5L6g3nShT-eMCtK--X86sw >meta.properties
		mkdir __cluster_metadata-0
		echo '{}' >__cluster_metadata-0/quorum-state
		chown -R 1000 .`)
	const list = `find data -printf '%p %T@\n'`
	before := o.sh(list)
	o.refused(withFolder, "belongs to Apache Kafka", "YAKT_TAKE_OVER=true")
	if after := o.sh(list); after != before {
		t.Errorf("the volume had\n%s\nand has\n%s", before, after)
	}
}
