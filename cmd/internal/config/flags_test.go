package config_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func TestWaitNeedsPeers(t *testing.T) {
	if s := cmdtest.Settings(t, "", "-i", "2", "-e", "1/127.0.0.1:5010", "--wait"); !s.Wait {
		t.Error("--wait has no effect")
	}
	_, err := cmdtest.ParseSettings(t, "", "--wait")
	cmdtest.CheckRefused(t, err, "--wait needs -e")
}

func TestFirstUsersComeFromFlagsAndFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users")
	text := "SCRAM-SHA-512=[name=broker,password=x]\r\n\nSCRAM-SHA-256=[name=broker,password=x]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s := cmdtest.Settings(t, "", "--add-scram", "SCRAM-SHA-512=[name=admin,password=x]", "--add-scram", "@"+file)
	var got []string
	for _, u := range s.FirstUsers {
		got = append(got, u.Name+" "+strconv.Itoa(int(u.Mechanism)))
	}
	if text := strings.Join(got, ", "); text != "admin 2, broker 2, broker 1" {
		t.Error(text)
	}
}

func TestInvalidFirstUsersAreRefusedWithoutTheirSecrets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(file, []byte("\nSCRAM-SHA-512=[name=a,secret]"), 0o600); err != nil {
		t.Fatal(err)
	}
	long, salt := strings.Repeat("secret", 6000), strings.Repeat("AAAA", 100_000)
	for want, entry := range map[string]string{
		"entry 2: write SCRAM-SHA-512=[":     "SCRAM-SHA-512=name=a,password=secret",
		"comma":                              "SCRAM-SHA-512=[name=a,password=x,secret]",
		"a key is unknown":                   "SCRAM-SHA-512=[name=a,password=x,secret=secret]",
		"the value of salt is not valid":     "SCRAM-SHA-512=[name=a,password=secret,salt=secret!]",
		"iterations is 4095; use 4096":       "SCRAM-SHA-512=[name=a,password=secret,iterations=4095]",
		"add name=NAME":                      "SCRAM-SHA-512=[password=secret]",
		"add password=PASSWORD":              "SCRAM-SHA-512=[name=a]",
		"add salt=SALT":                      "SCRAM-SHA-512=[name=a,saltedpassword=secret==]",
		"longer than 32767 bytes":            "SCRAM-SHA-512=[name=" + long + ",password=secret]",
		"remove one of them":                 "SCRAM-SHA-512=[name=first,password=secret]",
		"users line 2: the entry has a part": "@" + file,
		"too many users; add some later":     "SCRAM-SHA-512=[name=a,password=secret,salt=" + salt + "]",
	} {
		_, err := cmdtest.ParseSettings(t, "", "--add-scram", "SCRAM-SHA-512=[name=first,password=secret]",
			"--add-scram", entry)
		cmdtest.CheckRefused(t, err, want)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("the error repeats the secret: %v", err)
		}
	}
	_, err := cmdtest.ParseSettings(t, "", "--metadata-version", "3.4-IV0", "--add-scram",
		"SCRAM-SHA-512=[name=a,password=x]")
	cmdtest.CheckRefused(t, err, "set --metadata-version to 3.5-IV2")
}

// An operator can delete the file of passwords after the first start.
func TestOnlyAFirstStartNeedsTheFileOfUsers(t *testing.T) {
	s := cmdtest.Settings(t, "", "--add-scram", "@/nowhere/users")
	cmdtest.CheckRefused(t, s.CheckFirstStart(), "--add-scram", "/nowhere/users")
}
