package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func TestListenersFindTheirAddress(t *testing.T) {
	const voters = "\ncontroller.quorum.voters=1@k1.invalid:9093,2@10.0.0.2:9093"
	const servers = "\ncontroller.quorum.bootstrap.servers="
	for _, test := range []struct {
		file, advertised string
		peers            int
	}{
		{"listeners=CONTROLLER://:9093" + voters, "k1.invalid:9093", 0},
		{"listeners=controller://0.0.0.0:19093" + voters, "k1.invalid:9093", 0},
		{"listeners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://:9093" + voters, "k1.invalid:9093", 0},
		{"listeners=CONTROLLER://:9093\nadvertised.listeners=CLIENTS://b:9092" + voters, "k1.invalid:9093", 0},
		{"listeners=CONTROLLER://10.0.0.1:9093" + voters, "k1.invalid:9093", 0},
		{"listeners=CONTROLLER://:9093" + servers + "CONTROLLER://localhost:9093", "localhost:9093", 0},
		{"listeners=CONTROLLER://:9093" + servers + "localhost:9094,127.0.0.1:9093", "127.0.0.1:9093", 1},
		{"listeners=CONTROLLER://127.0.0.2:9093" + servers + "127.0.0.1:9093,127.0.0.2:9093", "", 1},
	} {
		s := cmdtest.Settings(t, test.file, "-d", t.TempDir())
		if err := s.CheckFirstStart(); s.Advertise != test.advertised || len(s.Peers) != test.peers || err != nil {
			t.Errorf("%s\nadvertises %q and has the peers %v, %v", test.file, s.Advertise, s.Peers, err)
		}
	}
	machine, err := os.Hostname()
	s := cmdtest.Settings(t, "listeners=CONTROLLER://:9093")
	if err != nil || !strings.HasPrefix(s.Advertise, machine) {
		t.Errorf("without a list, %s advertises %q, %v", machine, s.Advertise, err)
	}
	s = cmdtest.Settings(t, "listeners=CONTROLLER://10.0.0.2:9093"+voters, "-d", t.TempDir()) // the file of node 2
	cmdtest.CheckRefused(t, s.CheckFirstStart(), "lists node 1 at k1.invalid:9093")
}

func TestMemberThatHasMovedKeepsItsNewAddress(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s := cmdtest.Settings(t, "listeners=CONTROLLER://10.0.0.9:9093\n"+
		"controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093", "-d", dir)
	if s.Advertise != "" {
		t.Errorf("it advertises %s", s.Advertise)
	}
}

func TestSecondStartAdvertisesTheSameAddress(t *testing.T) {
	for _, test := range []struct{ listener, advertised, entry string }{
		{":9093", "localhost:9093", "k1.invalid:9093"}, // as in Kafka's sample file
		{"10.0.0.1:9093", "127.0.0.1:9093", "10.0.0.1:9093"},
		{"127.0.23.1:9093", "localhost:9093", "127.0.23.1:9093"},
		{"10.0.0.1:9093", "forgotten.invalid:9093", "10.0.0.1:9093"},
	} {
		dir := t.TempDir()
		for start := range 2 {
			s := cmdtest.Settings(t, "listeners=CONTROLLER://"+test.listener+"\nadvertised.listeners=CONTROLLER://"+
				test.advertised+"\ncontroller.quorum.voters=1@"+test.entry+",2@10.0.0.2:9093", "-d", dir)
			if s.Advertise != test.entry {
				t.Errorf("%+v: start %d advertises %s", test, start+1, s.Advertise)
			}
			if err := os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestBadListenersGiveOneError(t *testing.T) {
	_, err := cmdtest.ParseSettings(t, "listeners=CONTROLLER:9093\ncontroller.quorum.voters=1@k1:9093")
	cmdtest.CheckRefused(t, err, "NAME://HOST:PORT")
	if strings.Contains(err.Error(), "\n") {
		t.Error(err)
	}
}
