package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
)

const (
	inNamespace = "/api/v1/namespaces/kafka/"
	maxPods     = 5 // of the StatefulSet; all other pods share one more address
)

// kubelet plays the kubelets of all nodes, and the provisioner of their volumes. A pod is a process
// in a network namespace and a root directory of its own. It runs no liveness probes.
type kubelet struct {
	t       *testing.T
	api     api
	dir     string
	network *harness.Network

	mu     sync.Mutex
	images map[string]podImage
	pods   map[string]*localPod
	down   map[string]bool // pods that cannot run
	fewest int             // the fewest controllers that were ready at one time
}

// podImage stands for a container image. One with a program has no shell.
type podImage struct {
	program string            // becomes /usr/bin/yakt
	folders map[string]string // the folder of this machine for each path
	command []string
}

type pod struct {
	Metadata struct {
		Name, UID         string
		Labels            map[string]string
		DeletionTimestamp *string
	}
	Spec struct {
		NodeName, RestartPolicy string
		Containers              []struct {
			Name, Image   string
			Command, Args []string
			Env           []struct {
				Name, Value string
				ValueFrom   struct{ FieldRef struct{ FieldPath string } }
			}
			Ports []struct {
				Name          string
				ContainerPort int
			}
			VolumeMounts   []struct{ Name, MountPath string }
			ReadinessProbe struct{ HTTPGet, TCPSocket endpoint }
		}
		Volumes []struct {
			Name                  string
			ConfigMap             struct{ Name string }
			Secret                struct{ SecretName string }
			PersistentVolumeClaim struct{ ClaimName string }
		}
	}
	Status struct{ Phase string }
}

type claim struct {
	Metadata struct{ Name, UID string }
	Status   struct{ Phase string }
}

type localPod struct {
	pod
	host     string
	process  *harness.Process
	started  time.Time
	stopping bool
	failures int // of the readiness probe, in a row
	ready    bool
	reported string
}

func startKubelet(t *testing.T, a api, images map[string]podImage) *kubelet {
	t.Helper()
	network, err := harness.StartNetwork(t, maxPods+1)
	if err != nil {
		t.Fatal(err)
	}
	k := &kubelet{
		t: t, api: a, dir: openDir(t), network: network, images: images,
		pods: map[string]*localPod{}, down: map[string]bool{},
	}
	for i := range 3 {
		node := fmt.Sprintf(`{"metadata": {"name": "node-%d", "labels": {"kubernetes.io/hostname": "node-%[1]d"}},
			"status": {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "100"},
			"conditions": [{"type": "Ready", "status": "True"}]}}`, i+1)
		if err := a.call(http.MethodPost, "/api/v1/nodes", node, nil); err != nil {
			t.Fatal(err)
		}
	}
	// Without a real kubelet, `kubectl exec` runs the script that has started the pod.
	write(t, filepath.Join(k.dir, "kubectl"), `#!/bin/sh
		[ "$1" = exec ] || exec `+run(t, "", "which", "kubectl")+` "$@"
		if [ "$2" = -i ]; then shift; else exec </dev/null; fi
		pod=$2; shift 3; exec sh `+k.dir+`/$pod.sh "$@"`)
	run(t, k.dir, "chmod", "+x", "kubectl")
	t.Setenv("PATH", k.dir+":"+os.Getenv("PATH"))

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		tick := time.NewTicker(300 * time.Millisecond)
		defer tick.Stop()
		for ctx := t.Context(); ctx.Err() == nil; <-tick.C {
			if err := k.sync(ctx); err != nil && ctx.Err() == nil {
				t.Log("kubelet:", err) // objects change meanwhile, and the next round catches up
			}
		}
	})
	return k
}

func (k *kubelet) sync(ctx context.Context) error {
	var claims struct{ Items []claim }
	var pods struct{ Items []pod }
	err := errors.Join(k.api.call(http.MethodGet, inNamespace+"persistentvolumeclaims", "", &claims),
		k.api.call(http.MethodGet, inNamespace+"pods", "", &pods))
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range claims.Items {
		if _, missing := os.Stat(k.volume(c)); missing != nil {
			err = errors.Join(err, k.provision(c))
		}
	}
	for _, p := range pods.Items {
		if p.Spec.NodeName != "" && ctx.Err() == nil {
			err = errors.Join(err, k.syncPod(p))
		}
	}
	ready := 0
	for _, p := range k.pods {
		if p.ready && p.Metadata.Labels["app.kubernetes.io/component"] == "controller" {
			ready++
		}
	}
	k.fewest = min(k.fewest, ready)
	return err
}

func (k *kubelet) volume(c claim) string { return filepath.Join(k.dir, c.Metadata.UID) }

// provision creates a volume as fsGroup leaves it.
func (k *kubelet) provision(c claim) error {
	err := k.api.call(http.MethodPost, "/api/v1/persistentvolumes", fmt.Sprintf(`{"metadata": {"name": %q},
		"spec": {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": %q},
		"claimRef": {"namespace": "kafka", "name": %q, "uid": %[1]q}}}`, c.Metadata.UID, k.volume(c), c.Metadata.Name), nil)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(filepath.Join(k.volume(c), "lost+found"), 0o700),
		os.Chown(k.volume(c), 0, 1000), os.Chmod(k.volume(c), os.ModeSetgid|0o775))
}

func (p *localPod) runs() bool {
	if p.process == nil {
		return false
	}
	select {
	case <-p.process.Exited():
		return false
	default:
		return true
	}
}

func (k *kubelet) syncPod(spec pod) error {
	name := spec.Metadata.Name
	p := k.pods[name]
	if p == nil || p.Metadata.UID != spec.Metadata.UID {
		p = &localPod{pod: spec}
		k.pods[name] = p
	}
	phase := "Running"
	switch {
	case spec.Metadata.DeletionTimestamp != nil && p.runs():
		if !p.stopping { // a second signal would end it at once
			p.process.Signal(syscall.SIGTERM)
			time.AfterFunc(30*time.Second, p.process.Kill)
		}
		p.stopping = true
	case spec.Metadata.DeletionTimestamp != nil:
		delete(k.pods, name)
		if p.process != nil {
			p.process.Kill() // its output is of no interest
		}
		os.Remove(filepath.Join(k.dir, name+".sh"))
		return k.api.call(http.MethodDelete, inNamespace+"pods/"+name,
			fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, p.Metadata.UID), nil)
	case p.runs(), k.down[name]:
	case p.process != nil && p.Spec.RestartPolicy == "Never":
		if phase = "Succeeded"; p.process.Wait(patience) != nil {
			phase = "Failed"
		}
	case time.Since(p.started) > 5*time.Second:
		if err := k.start(p); err != nil {
			return err
		}
	}
	if !p.runs() || p.stopping {
		p.ready = false
	} else if p.probe() {
		p.ready, p.failures = true, 0
	} else if p.failures++; p.failures >= 10 { // an election makes no pod unready
		p.ready = false
	}
	ready := map[bool]string{true: "True", false: "False"}[p.ready]
	if p.reported == phase+ready {
		return nil
	}
	k.t.Logf("%s %s on %s with %s: %s, ready: %s", time.Now().Format(time.TimeOnly), name, p.Spec.NodeName,
		p.Spec.Containers[0].Image, phase, ready)
	err := k.api.call(http.MethodPatch, inNamespace+"pods/"+name+"/status", fmt.Sprintf(`{"metadata": {"uid": %q},
		"status": {"phase": %q, "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
		p.Metadata.UID, phase, ready, time.Now().Format(time.RFC3339)), nil)
	if err == nil {
		p.reported = phase + ready
	}
	return err
}

func (p *localPod) probe() bool {
	c := p.Spec.Containers[0]
	get, socket := c.ReadinessProbe.HTTPGet, c.ReadinessProbe.TCPSocket
	for _, port := range c.Ports {
		addr := net.JoinHostPort(p.host, strconv.Itoa(port.ContainerPort))
		switch port.Name {
		case get.Port:
			response, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + addr + get.Path)
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		case socket.Port:
			conn, err := net.Dial("tcp", addr)
			return err == nil && conn.Close() == nil
		}
	}
	return cmp.Or(get.Port, socket.Port) == ""
}

// start writes the script that runs a command in a pod, and runs the container's command with it.
func (k *kubelet) start(p *localPod) error {
	c, name := p.Spec.Containers[0], p.Metadata.Name
	img, ok := k.images[c.Image]
	if !ok {
		return errors.New("cannot pull " + c.Image)
	}
	root := filepath.Join(k.dir, p.Metadata.UID)
	script := []string{"mkdir -p " + root, "cd " + root, "mkdir -p etc usr/bin", "hostname " + name}
	bind := func(from, to string) {
		script = append(script, "mkdir -p ."+to, "mount --bind "+from+" ."+to)
	}
	for _, folder := range []string{"/lib", "/lib64", "/proc", "/dev"} {
		bind(folder, folder)
	}
	for to, from := range img.folders {
		bind(from, to)
	}
	if img.program != "" {
		script = append(script, "touch usr/bin/yakt", "mount --bind "+img.program+" usr/bin/yakt")
	}
	for _, mount := range c.VolumeMounts {
		folder, err := k.mount(p, mount.Name)
		if err != nil {
			return err
		}
		bind(folder, mount.MountPath)
	}
	hosts := "127.0.0.1 localhost\n"
	for i := range maxPods {
		host, _ := k.network.Node(i)
		hosts += fmt.Sprintf("%s yakt-%d%s yakt-%[2]d\n", host, i+1, podDomain)
	}
	script = append(script, "printf "+quote(hosts)+" >etc/hosts", "echo hosts: files >etc/nsswitch.conf")

	index := p.Metadata.Labels["apps.kubernetes.io/pod-index"]
	fields := map[string]string{"metadata.name": name, "metadata.labels['apps.kubernetes.io/pod-index']": index}
	env, references := []string{"PATH=/usr/bin", "YAKT_ENVIRONMENT=true", "YAKT_IMAGE=true"}, []string{}
	for _, e := range c.Env {
		value := e.Value + fields[e.ValueFrom.FieldRef.FieldPath]
		env, references = append(env, e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	// If chroot changed the user, the pod would outlive a test that crashes.
	script = append(script, "exec setpriv --reuid 1000 --regid 1000 --clear-groups --pdeathsig keep "+
		"--inh-caps +sys_chroot --ambient-caps +sys_chroot env -i "+quote(env...)+` /usr/sbin/chroot . "$@"`)
	place, _ := strconv.Atoi(cmp.Or(index, strconv.Itoa(maxPods+1)))
	host, prefix := k.network.Node(place - 1)
	file := filepath.Join(k.dir, name+".sh")
	text := "exec " + quote(append(prefix, "unshare", "--mount", "--uts", "--propagation", "private",
		"sh", "-ec", strings.Join(script, "\n"), "sh")...) + ` "$@"`
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return err
	}
	line := slices.Concat([]string{"sh", file}, img.command, c.Command)
	for _, arg := range c.Args {
		line = append(line, strings.NewReplacer(references...).Replace(arg))
	}
	p.host, p.started, p.process = host, time.Now(), harness.StartProcess(k.t, name, command(line...))
	return nil
}

// mount returns the folder of this machine for a volume of a pod.
func (k *kubelet) mount(p *localPod, name string) (folder string, err error) {
	var secret struct{ Data map[string][]byte }
	var configMap struct{ Data map[string]string }
	for _, v := range p.Spec.Volumes {
		switch {
		case v.Name != name:
		case v.PersistentVolumeClaim.ClaimName != "":
			var c claim
			err := k.api.call(http.MethodGet, inNamespace+"persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName, "", &c)
			return k.volume(c), err
		case v.ConfigMap.Name != "":
			err = k.api.call(http.MethodGet, inNamespace+"configmaps/"+v.ConfigMap.Name, "", &configMap)
		case v.Secret.SecretName != "":
			err = k.api.call(http.MethodGet, inNamespace+"secrets/"+v.Secret.SecretName, "", &secret)
		}
	}
	folder = filepath.Join(k.dir, p.Metadata.UID+"-"+name)
	err = errors.Join(err, os.MkdirAll(folder, 0o777), os.Chmod(folder, 0o777))
	for file, text := range configMap.Data {
		err = errors.Join(err, os.WriteFile(filepath.Join(folder, file), []byte(text), 0o644))
	}
	for file, text := range secret.Data {
		err = errors.Join(err, os.WriteFile(filepath.Join(folder, file), text, 0o644))
	}
	return folder, err
}

// quote returns words for a shell.
func quote(words ...string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, "'"+strings.ReplaceAll(word, "'", `'\''`)+"'")
	}
	return strings.Join(quoted, " ")
}

// setDown kills a pod and keeps it from running, or lets it run again.
func (k *kubelet) setDown(name string, down bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.down[name] = down; down {
		k.pods[name].process.Kill()
	}
}
