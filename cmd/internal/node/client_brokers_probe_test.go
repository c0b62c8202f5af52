package node

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"yakt/integration/harness"
)

func TestProbeSendsNothingAndReportsARefusal(t *testing.T) {
	t.Parallel()
	addr := harness.FreeAddr(t)
	probe := func() (reached string, err error) {
		done := make(chan struct{})
		brokerTransport{}.Probe(t.Context(), addr, func(r string, e error) { reached, err = r, e; close(done) })
		<-done
		return reached, err
	}
	if _, err := probe(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: %v", err)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if reached, err := probe(); reached != addr || err != nil {
		t.Fatalf("an open port: %q, %v", reached, err)
	}
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); len(got) > 0 || err != nil {
		t.Errorf("the probe sends %q: %v", got, err)
	}
}
