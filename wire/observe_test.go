package wire

import (
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
)

func TestEmptyClusterIDWithoutErrorCodeIsReportedPlainly(t *testing.T) {
	client, controller := net.Pipe()
	defer client.Close()

	answered := make(chan error, 1)
	go func() {
		defer controller.Close()
		answered <- respondOnce(controller, kmsg.NewPtrDescribeClusterResponse())
	}()

	got := new(observation).learnCluster(t.Context(), client)
	if got == nil || !strings.HasSuffix(got.Error(), "does not report its cluster id") {
		t.Errorf("the error is %v", got)
	}
	if err := <-answered; err != nil {
		t.Error(err)
	}
}

// respondOnce reads one request from a connection, and answers it with resp.
func respondOnce(netConn net.Conn, resp kmsg.Response) error {
	request, err := frame.Read(netConn, frame.MinRequestSize, frame.MaxUnreserved, nil)
	if err != nil {
		return err
	}

	header, _ := frame.ParseHeader(request)
	out, err := frame.EncodeResponse(nil, header, resp)
	if err != nil {
		return err
	}
	_, err = netConn.Write(out.Head)
	return err
}
