package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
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

func TestControllerThatHangsUpIsAskedForItsVersions(t *testing.T) {
	for highestFetch, isTooOld := range map[int16]bool{fetchVersion - 1: true, fetchVersion: false} {
		dials := 0
		dial := func(context.Context, string) (net.Conn, error) {
			client, controller := net.Pipe()
			dials++
			isFetch := dials == 1
			go func() {
				defer controller.Close()
				if isFetch {
					_, _ = frame.Read(controller, frame.MinRequestSize, frame.MaxUnreserved, nil)
					return
				}
				apis := []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Fetch.Int16(), MaxVersion: highestFetch}}
				_ = respondOnce(controller, &kmsg.ApiVersionsResponse{ApiKeys: apis})
			}()
			return client, nil
		}

		observer := Observer{Servers: []string{"controller:9093"}, Dial: dial}
		err := observer.Follow(t.Context(), nil)
		if errors.Is(err, io.EOF) == isTooOld || strings.Contains(err.Error(), "Kafka 3.8") != isTooOld {
			t.Errorf("with Fetch up to version %d, the error is %v", highestFetch, err)
		}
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
	_, err = netConn.Write(slices.Concat(out.Head, out.Shared, out.Tail))
	return err
}
