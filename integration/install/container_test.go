package install

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
)

const dataDir = "/var/lib/kafka/data"

// buildah returns a command line of buildah. It needs neither a daemon nor a container runtime.
func buildah(words ...string) []string {
	return append([]string{"buildah", "--storage-driver", "vfs",
		"--root", filepath.Join(shared, "images"), "--runroot", filepath.Join(shared, "run")}, words...)
}

// buildImage builds the image from the release in a clone, and returns the digests of its layers.
// The id of the image would include the random name of buildah's container.
func buildImage(t *testing.T, dir, name string) string {
	t.Helper()
	run(t, dir, buildah("build", "--isolation", "chroot", "--format", "docker", "--timestamp", "0", "-t", name, ".")...)
	return run(t, "", buildah("inspect", "--type", "image", "--format", "{{.OCIv1.RootFS.DiffIDs}}", name)...)
}

// imageConfig is what an image tells a container engine.
type imageConfig struct {
	User        string
	Entrypoint  []string
	Volumes     map[string]struct{}
	Healthcheck struct{ Test []string }
}

var builtImage *imageConfig

// image builds the image "yakt" once.
func image(t *testing.T) imageConfig {
	t.Helper()
	needRoot(t)
	if builtImage == nil {
		buildImage(t, release(t), "yakt")
		var found struct{ Docker struct{ Config imageConfig } }
		text := run(t, "", buildah("inspect", "--type", "image", "yakt")...)
		if err := json.Unmarshal([]byte(text), &found); err != nil {
			t.Fatal(err)
		}
		builtImage = &found.Docker.Config
	}
	return *builtImage
}

// container is a container of the image, in a network namespace of its own.
type container struct {
	name, host string
	root       string // its files on this machine
	network    *harness.Network
	prefix     []string
	env        map[string]string
	mounts     map[string]string // the folder or file on this machine for each path
	args       []string
	process    *harness.Process
}

// newContainers creates containers that can reach each other. Each has a volume for its data.
func newContainers(t *testing.T, n int) []*container {
	t.Helper()
	image(t)
	network, err := harness.StartNetwork(t, n)
	if err != nil {
		t.Fatal(err)
	}
	var all []*container
	for i := range n {
		c := &container{network: network, env: map[string]string{}, mounts: map[string]string{}}
		c.host, c.prefix = network.Node(i)
		// buildah's default limits can be above those of this process.
		c.name = run(t, "", buildah("from", "--pull-never", "--dns", "none",
			"--ulimit", "nofile=4096:4096", "--ulimit", "nproc=4096:4096", "yakt")...)
		c.root = run(t, "", buildah("mount", c.name)...)
		t.Cleanup(func() { command(buildah("rm", c.name)...).Run() })
		for path := range image(t).Volumes { // buildah may mount its own over those of the test
			run(t, "", buildah("config", "--volume", path+"-", c.name)...)
		}
		c.emptyVolume(t)
		all = append(all, c)
	}
	return all
}

// emptyVolume gives the container a new volume. Like Docker, it takes the owner from the image.
func (c *container) emptyVolume(t *testing.T) {
	t.Helper()
	volume := filepath.Join(harness.TempDir(t), "data")
	run(t, "", "cp", "-a", filepath.Join(c.root, dataDir), volume)
	c.mounts[dataDir] = volume
}

// line returns the command line that runs a program in the container.
func (c *container) line(words ...string) []string {
	line := slices.Concat(c.prefix, buildah("run", "--isolation", "chroot", "--no-hosts"))
	for name, value := range c.env {
		line = append(line, "--env", name+"="+value)
	}
	for path, source := range c.mounts {
		line = append(line, "--volume", source+":"+path)
	}
	return slices.Concat(line, []string{c.name, "--"}, words)
}

func (c *container) start(t *testing.T) {
	t.Helper()
	c.process = harness.StartProcess(t, c.name, command(c.line(slices.Concat(image(t).Entrypoint, c.args)...)...))
}

// refusal returns the output of a start that must fail.
func (c *container) refusal(t *testing.T) string {
	t.Helper()
	c.start(t)
	if err := c.process.Wait(patience); err == nil || strings.Contains(err.Error(), "did not end") {
		t.Fatalf("the container was not refused: %v", err)
	}
	return c.process.Output().String()
}

// health runs the health check of the image.
func (c *container) health(t *testing.T) error {
	if _, stderr, err := try(t, "", c.line(image(t).Healthcheck.Test[1:]...)...); err != nil {
		return fmt.Errorf("%w: %s", err, stderr)
	}
	return nil
}

func (c *container) checkUp(t *testing.T) {
	t.Helper()
	select {
	case <-c.process.Exited():
		t.Fatalf("%s has ended", c.name)
	default:
	}
}

func (c *container) waitHealthy(t *testing.T) {
	t.Helper()
	harness.Eventually(t, patience, c.name+" is healthy", func() error {
		c.checkUp(t)
		return c.health(t)
	})
}

// mountFiles mounts a folder with some files.
func (c *container) mountFiles(t *testing.T, path string, files map[string]string) {
	t.Helper()
	c.mounts[path] = openDir(t)
	for name, text := range files {
		file := filepath.Join(c.mounts[path], name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		write(t, file, text)
	}
}
