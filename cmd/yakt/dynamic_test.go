package main

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
	"yakt/wire"
)

const dynamicStore = "listener.name.controller.ssl.keystore.location"

// imageWithConfigs returns an image with broker configs, each as "resource key value".
func imageWithConfigs(all ...string) *image.Image {
	e := new(image.Image).Edit()
	for i, line := range all {
		w := strings.Split(line, " ")
		r := &records.Config{ResourceType: image.ConfigBroker, ResourceName: w[0], Name: w[1], Value: &w[2]}
		e.Replay(r, int64(i))
	}
	return e.Image()
}

func TestDynamicConfigsAreAppliedOrNamed(t *testing.T) {
	d := dynamicConfigsOf(imageWithConfigs(
		" max.connections 100", "1 max.connections 50", " max.connections.per.ip many", " num.io.threads 16",
		" log.retention.ms 5", " listener.name.external.max.connections 9",
		" listener.name.controller.max.connections 9",
		"1 "+dynamicStore+" new.p12", "1 listener.name.controller.ssl.keystore.type PKCS12", "2 log.cleaner.threads 2",
	), 1, []string{"CONTROLLER"}, map[string]string{"ssl.keystore.location": "old.p12", "ssl.keystore.type": "PKCS12"})
	if want := map[string]string{"max.connections": "50"}; !maps.Equal(d.applied, want) {
		t.Errorf("applied: %v", d.applied)
	}
	want := []string{
		"listener.name.controller.max.connections", dynamicStore, "max.connections.per.ip", "num.io.threads",
	}
	if got := slices.Sorted(maps.Keys(d.ignored)); !slices.Equal(got, want) {
		t.Errorf("ignored: %v", got)
	}
}

func TestCheckReportsAReplacedKeyStore(t *testing.T) {
	for _, c := range []struct {
		file            map[string]string
		problems, notes int
	}{
		{nil, 1, 1},
		{map[string]string{"node.id": "1", "ssl.keystore.location": "old.p12"}, 1, 1},
		{map[string]string{"node.id": "1", "ssl.keystore.location": "new.p12"}, 0, 1},
		{map[string]string{"node.id": "2", "ssl.keystore.location": "new.p12"}, 0, 2},
	} {
		r := rehearsal{
			image:  imageWithConfigs("1 "+dynamicStore+" new.p12", " num.io.threads 16"),
			quorum: &quorum{Members: []member{{ID: 1, Votes: true}}},
		}
		if c.file != nil {
			r.settings = &oldSettings{keys: c.file}
		}
		r.checkDynamicConfigs()
		text := fmt.Sprint(r.problems, r.notes)
		if len(r.problems) != c.problems || len(r.notes) != c.notes || !strings.Contains(text, "num.io.threads") ||
			strings.Contains(text, dynamicStore) != (c.problems+c.notes == 2) {
			t.Errorf("with %v: %s", c.file, text)
		}
	}
}

func TestNodeAppliesDynamicLimitsOfConnections(t *testing.T) {
	n, addr := runNode(t, settingsIn(t.TempDir()))
	defer stopNode(t, n)
	const patience = time.Minute
	set := func(resource, key string, value *string) {
		t.Helper()
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: value}},
		}}
		harness.Eventually(t, patience, "the config is stored", func() error {
			resp, err := n.controller.Handle(t.Context(), access.Caller{}, req)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
		})
	}
	// served opens five connections, and returns how many of them work together.
	served := func() (working int) {
		var conns []net.Conn
		for range 5 {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := wire.Ask(t.Context(), conn, "test", kmsg.NewPtrApiVersionsRequest()); err == nil {
				conns = append(conns, conn)
			}
		}
		for _, conn := range conns {
			if _, err := wire.Ask(t.Context(), conn, "test", kmsg.NewPtrApiVersionsRequest()); err == nil {
				working++
			}
		}
		return working
	}
	for _, step := range []struct {
		resource, key string
		value         *string
		want          int
	}{
		{"", "max.connections.per.ip", new("2"), 2},
		{"1", "max.connections.per.ip.overrides", new("127.0.0.1:4"), 4},
		{"1", "max.connections", new("3"), 3},
		{"1", "max.connections", nil, 4},
	} {
		set(step.resource, step.key, step.value)
		harness.Eventually(t, patience, step.key+" applies", func() error {
			if got := served(); got != step.want {
				return fmt.Errorf("%d connections work, want %d", got, step.want)
			}
			return nil
		})
	}
}
