package perf

// This file has the clusters for the variants of Metadata for one topic.

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// with200Brokers returns a cluster with 200 brokers.
func with200Brokers(b *testing.B, s system) *cluster {
	c := newListeningCluster(b, s)
	c.fill(b)
	c.startListeningBrokers(b, 1000, 200-len(c.brokers))
	return c
}

// withACLs returns a cluster in which each topic has ten ACLs. One of them is for the clients, which are no super users.
func withACLs(b *testing.B, s system) *cluster {
	properties := []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	}
	ofControllers := properties
	if s.name == apacheSystem.name {
		// Apache's controllers must be super users to elect a leader. Its broker answers the clients, and has none.
		ofControllers = append([]string{"super.users=User:ANONYMOUS"}, properties...)
	}
	s.start = func(t testing.TB) *apache.Controllers { return s.startWith(t, ofControllers...) }
	c := newListeningCluster(b, s)
	c.readerProperties = properties
	c.fill(b)

	conn := c.dial(b)
	defer conn.Close()
	for _, user := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "ANONYMOUS"} {
		req := &kmsg.CreateACLsRequest{Version: 3}
		for topic := range filledTopics {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprintf("read-%04d", topic),
				ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + user, Host: "*",
				Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
		resp, err := conn.RequestWithin(req, time.Minute)
		if err != nil {
			b.Fatal(err)
		}
		if err := kerr.ErrorForCode(resp.(*kmsg.CreateACLsResponse).Results[0].ErrorCode); err != nil {
			b.Fatal(err)
		}
	}
	return c
}

// echoServer returns a process that costs only what the kernel and Go's runtime do for a request. It is the same for
// each system, so the ratios of its row show the machine's noise.
func echoServer(b *testing.B, _ system) *cluster {
	addr := harness.FreeAddr(b)
	cmd := exec.Command(os.Args[0])
	cmd.Env = childEnviron(echoRole, addr)
	process := harness.StartProcess(b, "echo", cmd)
	controllers := apache.AdoptControllers(floorCluster, []string{addr}, []*harness.Process{process})
	return &cluster{Controllers: controllers, leader: addr, filled: true, warmUp: time.Second}
}

// serveEcho runs that server until its process is killed.
func serveEcho(addr string) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go echo(conn)
	}
}

// echo answers each request with its correlation id and the fixed bytes of a Metadata response. It decodes nothing.
func echo(conn net.Conn) {
	defer conn.Close()
	request := make([]byte, 12) // the length, the key, the version and the correlation id
	header := make([]byte, 9)   // the length, the correlation id and the number of tagged fields
	response := encodeOneTopic().AppendTo(header)
	binary.BigEndian.PutUint32(response, uint32(len(response)-4))

	reader := bufio.NewReader(conn)
	for {
		if _, err := io.ReadFull(reader, request); err != nil {
			return
		}
		if _, err := reader.Discard(int(binary.BigEndian.Uint32(request)) - 8); err != nil {
			return
		}
		copy(response[4:], request[8:])
		if _, err := conn.Write(response); err != nil {
			return
		}
	}
}
