package client_test

import (
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
)

func TestCommandsInTheImageFindTheirOwnNode(t *testing.T) {
	const node = "process.roles=controller node.id=2 controller.listener.names=CONTROLLER " +
		"listeners=CONTROLLER://:9193 controller.quorum.voters=1@one.example:9193,2@two.example:9193 "
	secure := "listener.security.protocol.map=CONTROLLER:SSL " + strings.Join(harness.NewCA(t).Stores(t, "two"), " ")
	inImage := func(t *testing.T, properties string, flags client.Flags) (*client.Client, error) {
		t.Setenv("YAKT_IMAGE", "true")
		for property := range strings.FieldsSeq(properties) {
			key, value, _ := strings.Cut(property, "=")
			t.Setenv("KAFKA_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_")), value)
		}
		return flags.OrLocal().Client()
	}
	for name, c := range map[string]struct {
		properties, server string
		want               []string
		tls                bool
	}{
		"NoSettings":  {want: []string{"127.0.0.1:9093", "127.0.0.1:5010"}},
		"PlainText":   {properties: node, want: []string{"127.0.0.1:9193"}},
		"TLS":         {properties: node + secure, want: []string{"two.example:9193"}, tls: true},
		"OtherServer": {properties: node + secure, server: "other.example:1", want: []string{"other.example:1"}},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := inImage(t, c.properties, client.Flags{Server: c.server})
			if err != nil || !slices.Equal(got.Servers, c.want) || (got.TLS != nil) != c.tls {
				t.Errorf("%+v, %v", got, err)
			}
		})
	}
	_, err := inImage(t, "node.id=x", client.Flags{})
	cmdtest.CheckRefused(t, err, "add --server")
}
