package config

// Strimzi starts each node with a properties file in a fixed place of its pod, and names its address after the pod. This
// file lets commands find that file, and recognize such an address.

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// strimziFile is where the start script of Strimzi's image puts the node's properties.
const strimziFile = "/tmp/strimzi.properties"

// StrimziFile returns the properties file of the node if a process with these variables runs in one of Strimzi's pods.
// Otherwise it returns "". Anybody can write to /tmp, so the file alone proves nothing.
func StrimziFile(environ []string) string {
	setByStrimzi := func(entry string) bool { return strings.HasPrefix(entry, "STRIMZI_KAFKA_GC_LOG_ENABLED=") }
	if !slices.ContainsFunc(environ, setByStrimzi) {
		return ""
	}
	if _, err := os.Stat(strimziFile); err != nil {
		return ""
	}
	return strimziFile
}

// strimziAddress matches the address that Strimzi gives a controller. Its groups are the pod and the namespace.
var strimziAddress = regexp.MustCompile(`^([a-z0-9-]+)\.[a-z0-9-]+-kafka-brokers\.([a-z0-9-]+)\.svc[a-z0-9.-]*:9090$`)

// Pod is a pod in Kubernetes.
type Pod struct {
	Name      string
	Namespace string
}

// StrimziPod returns the pod of the controller at HOST:PORT. It returns false if that is no address of Strimzi.
func StrimziPod(addr string) (Pod, bool) {
	groups := strimziAddress.FindStringSubmatch(addr)
	if groups == nil {
		return Pod{}, false
	}
	return Pod{Name: groups[1], Namespace: groups[2]}, true
}
