package rig

// This file builds the images of YAKt and Kafka in the rig's Docker. For any other image, run `docker build` there.

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// BuildYakt builds an image with the Dockerfile of this checkout, around a program such as harness.Binary. It needs no
// release.
func (r *Rig) BuildYakt(t testing.TB, image, program string) {
	t.Helper()
	dir, err := os.MkdirTemp(r.state, "context-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)

	root := filepath.Dir(output(t, exec.Command("go", "env", "GOMOD")))
	output(t, exec.Command("go", "-C", root, "run", "./cmd/internal/release", filepath.Join(dir, "dist")))
	output(t, exec.Command("cp", filepath.Join(root, "Dockerfile"), dir))
	r.call(t, "build_yakt", image, dir, program)
}

// BuildKafka builds a stand-in for the image apache/kafka, from a folder of jars and the java on the PATH. It starts as
// Apache's image does, but lacks Apache's scripts. In a container, `kafka CLASS ARG...` runs a tool. Java is in
// /opt/java, and the jars are in /opt/kafka/libs.
func (r *Rig) BuildKafka(t testing.TB, image, jars string) {
	t.Helper()
	java, err := exec.LookPath("java")
	if err != nil {
		t.Fatal(err)
	}
	java, err = filepath.EvalSymlinks(java)
	if err != nil {
		t.Fatal(err)
	}

	// Inside the rig, a Java in /opt would be hidden, and so would the files that Debian's Java has in /etc.
	tree := filepath.Join(r.state, "build", "kafka")
	output(t, r.script("_call", "kafka_tree", tree, jars, filepath.Dir(filepath.Dir(java))))
	r.call(t, "import_kafka", tree, image)
}

// Load copies images from Docker to the nodes of Kubernetes. Avoid the tag latest, for which a pod asks a registry.
func (r *Rig) Load(t testing.TB, images ...string) {
	t.Helper()
	r.call(t, "load", images...)
}
