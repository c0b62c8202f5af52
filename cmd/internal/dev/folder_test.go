package dev

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/datadir"
)

func TestOnlyOwnFoldersAreAccepted(t *testing.T) {
	// A file has content if its name ends with "!".
	for files, isOwn := range map[string]bool{
		"":                        true,
		".DS_Store lost+found/x":  true,
		"yakt-dev.json notes.txt": true,
		"lock":                    true,
		"lock controller-1/controller.log notes.txt":          true,
		"lock controller-1/data/meta.properties broker-101/x": true,

		"notes.txt":                          false,
		".git/HEAD":                          false,
		"broker-101/tmp/x":                   false,
		"lock broker-101/broker.properties":  false,
		"lock!":                              false,
		"lock/x controller-1/controller.log": false,
		"lock! controller-1/controller.log":  false,
		"controller-1/data/meta.properties":  false,
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(files) {
			name, hasContent := strings.CutSuffix(name, "!")
			var content []byte
			if hasContent {
				content = []byte("content")
			}
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := checkOwnFolder(dir); (err == nil) != isOwn {
			t.Errorf("a folder with %q: %v", files, err)
		}
	}
	if err := checkOwnFolder(filepath.Join(t.TempDir(), "new")); err != nil {
		t.Error(err)
	}
}

func TestNodeStaysOwnWithoutItsFolder(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(nodeDir(dir, "broker", 101), 0o700), os.Mkdir(nodeDir(dir, "controller", 1), 0o700)); err != nil {
		t.Fatal(err)
	}
	if got := readOwnNodes(dir); got != (ownNodes{1, 1}) {
		t.Errorf("a folder without a marker has %+v", got)
	}
	if err := errors.Join(markOwnFolder(dir, 4, 3), markOwnFolder(dir, 1, 1)); err != nil {
		t.Fatal(err)
	}
	if got := readOwnNodes(dir); got != (ownNodes{4, 3}) {
		t.Errorf("after a larger and a smaller start, it has %+v", got)
	}
}

func TestStoredClusterDecidesWhatTheFlagsLeaveOpen(t *testing.T) {
	stored := storedCluster{brokers: 2, controllers: 3}
	secured := storedCluster{brokers: 2, controllers: 3, protection: datadir.Protection{Authentication: true}}
	encrypted := storedCluster{protection: datadir.Protection{TLS: true}}
	withACLs := storedCluster{protection: datadir.Protection{Authorizer: true}}
	for name, test := range map[string]struct {
		flags  Cluster
		stored storedCluster
		// want has the numbers of brokers and controllers, and is zero for a refusal.
		want [2]int
	}{
		"a new cluster":          {Cluster{}, storedCluster{}, [2]int{3, 1}},
		"no flags":               {Cluster{}, stored, [2]int{2, 3}},
		"the same numbers":       {Cluster{Options: Options{Brokers: 2}, Controllers: 3}, stored, [2]int{2, 3}},
		"more nodes":             {Cluster{Options: Options{Brokers: 4}, Controllers: 5}, stored, [2]int{4, 5}},
		"fewer brokers":          {Cluster{Options: Options{Brokers: 1}}, stored, [2]int{}},
		"fewer controllers":      {Cluster{Controllers: 1}, stored, [2]int{}},
		"a forgotten login":      {Cluster{Options: Options{Security: Security{TLS: ServerTLS}}}, secured, [2]int{}},
		"a login":                {Cluster{Options: Options{Security: Security{User: NodeUser}}}, secured, [2]int{2, 3}},
		"certificates instead":   {Cluster{Options: Options{Security: Security{TLS: MutualTLS}}}, secured, [2]int{2, 3}},
		"forgotten TLS":          {Cluster{}, encrypted, [2]int{}},
		"TLS":                    {Cluster{Options: Options{Security: Security{TLS: ServerTLS}}}, encrypted, [2]int{3, 1}},
		"forgotten ACLs":         {Cluster{Options: Options{Security: Security{User: NodeUser}}}, withACLs, [2]int{}},
		"ACLs":                   {Cluster{Options: Options{Security: Security{SuperUsers: []string{"a"}}}}, withACLs, [2]int{3, 1}},
		"ACLs by a property":     {Cluster{Options: Options{Properties: map[string]string{authorizerKey: "any"}}}, withACLs, [2]int{3, 1}},
		"no login, with consent": {Cluster{Insecure: true}, secured, [2]int{2, 3}},
	} {
		var got [2]int
		err := test.flags.fitTo(test.stored)
		if err == nil {
			got = [2]int{test.flags.Brokers, test.flags.Controllers}
		}
		if got != test.want {
			t.Errorf("%s: got %v and %v, want %v", name, got, err, test.want)
		}
	}
}
