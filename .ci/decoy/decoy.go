// Command decoy runs a command as in the shell of somebody who operates a cluster. YAKT_SERVER, the proxies and YAKt's default
// address lead to listeners of this program, and other settings have unusable values. It fails if anything connects.
//
//	go run ./.ci/decoy go test ./...
package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"
)

func main() {
	if err := run("127.0.0.1:5010", os.Args[1:]); err != nil {
		fmt.Println("FAIL:", err)
		os.Exit(1)
	}
}

func run(defaultAddr string, command []string) error {
	if len(command) == 0 {
		return errors.New("name a command")
	}
	var d decoy
	addr, err := d.listen("127.0.0.1:0", "YAKT_SERVER or a proxy")
	if err != nil {
		return err
	}
	if _, err := d.listen(defaultAddr, "the default address"); err != nil {
		fmt.Println("left out: the check that no test connects to the default address:", err)
	}

	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = append(os.Environ(), settings(addr)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	err = cmd.Run()
	return errors.Join(err, d.close())
}

// settings returns variables that break any test which they reach.
func settings(addr string) []string {
	const missingLogin = "-Djava.security.auth.login.config=/nonexistent/jaas.conf"
	proxy := "http://" + addr
	return []string{
		"YAKT_SERVER=" + addr, "YAKT_ENVIRONMENT=true", "YAKT_IMAGE=true", "YAKT_TAKE_OVER=true", "YAKT_ACCEPT_LOSS=true",
		"YAKT_OPTS=--unknown", "YAKT_JAVA_HOME=/nonexistent", "KAFKA_HOME=/nonexistent", "KAFKA_NODE_ID=none", "CLUSTER_ID=none",
		"KAFKA_OPTS=" + missingLogin, "JAVA_TOOL_OPTIONS=" + missingLogin, "STRIMZI_KAFKA_GC_LOG_ENABLED=false",
		"YAKT_COMMAND_CONFIG=/nonexistent", "NOTIFY_SOCKET=/nonexistent", "COLUMNS=20",
		"HTTP_PROXY=" + proxy, "http_proxy=" + proxy, "HTTPS_PROXY=" + proxy, "https_proxy=" + proxy, "NO_PROXY=", "no_proxy=",
	}
}

// decoy counts the connections to some listeners.
type decoy struct {
	listeners   []net.Listener
	accepting   sync.WaitGroup
	connections atomic.Int64
}

// listen adds a listener and returns its address. It prints the beginning of each request, which helps to find the sender.
func (d *decoy) listen(addr, role string) (string, error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return "", err
	}
	d.listeners = append(d.listeners, listener)
	d.accepting.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			d.connections.Add(1)
			request := make([]byte, 200)
			conn.SetDeadline(time.Now().Add(time.Second))
			n, _ := conn.Read(request) // A connection without a request counts too.
			fmt.Printf("a connection to %s: %q\n", role, request[:n])
			conn.Close()
		}
	})
	return listener.Addr().String(), nil
}

// close returns an error if anything has connected.
func (d *decoy) close() error {
	for _, listener := range d.listeners {
		listener.Close()
	}
	d.accepting.Wait()
	if n := d.connections.Load(); n > 0 {
		return fmt.Errorf("connections that would have reached the caller's cluster or proxy: %d", n)
	}
	return nil
}
