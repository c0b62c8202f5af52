package resources

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/controller/image"
	"yakt/controller/plan"
)

// fileWith returns the path of a new file.
func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// wantPassword checks the stored credentials of a user for both mechanisms.
func (c *cluster) wantPassword(user, password string) {
	c.t.Helper()
	for _, mechanism := range []int8{image.ScramSHA256, image.ScramSHA512} {
		stored, exists := c.controller.Image().ScramCredential(user, mechanism)
		if !exists {
			c.t.Fatalf("%s has no credential for mechanism %d", user, mechanism)
		}
		salted, _ := plan.SaltPassword(mechanism, password, stored.Salt, stored.Iterations)
		want, _ := plan.ScramCredential(&kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: user, Mechanism: mechanism, Iterations: stored.Iterations, SaltedPassword: salted,
		})
		if !bytes.Equal(stored.StoredKey, want.StoredKey) {
			c.t.Fatalf("%s does not have the password %q for mechanism %d", user, password, mechanism)
		}
	}
}

func TestOnlyConsentReplacesOrDeletesAPassword(t *testing.T) {
	c := newCluster(t, config.Default())
	const name = "CN=a/b,100%"
	first, second := " --password-file "+fileWith(t, "pä55\n"), " --password-file "+fileWith(t, "other")

	c.wantRefusal("users update "+name+first, "does not exist")
	c.wantRefusal("users create "+name+first+" --iterations 2000000000", "--iterations")
	c.wantRefusal("users create "+name+first+" --mechanism=", "--mechanism")
	c.wantRows("users create "+name+" --dry-run", "Not applied. The command would:")
	c.wantHarmless("users create " + name + first + " --mechanism scram-sha-512 --iterations 5000")
	c.wantRefusal("users create "+name+second+" --yes", "already exists")
	c.wantRows("users create "+name+second+" --if-not-exists", "There is nothing to change.")
	c.wantHarmless("users update " + name + first + " --mechanism SCRAM-SHA-256")
	c.wantRefusal("users update "+name+second, "--yes")
	c.wantPassword(name, "pä55")

	c.wantHarmless("users update " + name + second + " --yes")
	c.wantPassword(name, "other")
	c.wantRows("users", name+" SCRAM-SHA-256,SCRAM-SHA-512 4096,5000")

	c.wantRisk("users delete "+name+" --mechanism SCRAM-SHA-256", "locked out")
	c.wantRows("users", name+" SCRAM-SHA-512 5000")
	c.wantRisk("users delete "+name, "locked out")
	c.wantRefusal("users delete "+name+" --yes", "does not exist")

	c.wantRisk("users create User:bob --if-not-exists"+first, `you probably mean the name "bob"`)
}

func TestPasswordFilesHaveOneMeaningOrAreRefused(t *testing.T) {
	for _, content := range []string{
		"ä b", "ä b\n", "ä b\r\n\r\n", "ä b\r", "\ufeffä b\r\n", "\xff\xfe\xe4\x00 \x00b\x00\r\x00\n\x00",
	} {
		if password, err := readPassword(t.Context(), fileWith(t, content)); password != "ä b" || err != nil {
			t.Errorf("%q: got %q, %v", content, password, err)
		}
	}
	for content, cause := range map[string]string{
		"\n": "empty", "ZZ\nZZ\n": "several lines", "ZZ \r\n": "space", "ZZ\xe4": "UTF-8", "ZZ\x1a": "control character",
		strings.Repeat("Z", maxInputBytes+1): "1 MiB",
	} {
		_, err := readPassword(t.Context(), fileWith(t, content))
		cmdtest.CheckRefused(t, err, cause)
		if strings.Contains(err.Error(), "ZZ") {
			t.Errorf("the error quotes the password: %v", err)
		}
	}
}

func TestDeletionWarnsIfTheBrokersCannotBeShielded(t *testing.T) {
	c := newCluster(t, cmdtest.Settings(t, "", "--metadata-version", "3.6-IV0"))
	c.wantHarmless("users create bob --password-file " + fileWith(t, "secret"))
	c.wantRisk("users delete bob", "KAFKA-20774")
}
