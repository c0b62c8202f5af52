package security_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/security"
	"yakt/integration/harness"
)

// editors has the forms in which editors and shells of Windows save a text.
var editors = map[string]func(text string) []byte{
	"UTF-8 with a byte order mark": func(text string) []byte { return []byte("\uFEFF" + text) },
	"UTF-16": func(text string) []byte {
		units := utf16.Encode([]rune("\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n")))
		content, _ := binary.Append(nil, binary.LittleEndian, units)
		return content
	},
}

func TestOtherTextFilesAreDecodedLikeProperties(t *testing.T) {
	ca := harness.NewCA(t)
	pem, err := os.ReadFile(ca.Issue(t, "controller"))
	if err != nil {
		t.Fatal(err)
	}

	for name, encode := range editors {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			save := func(name, text string) string {
				path := filepath.Join(dir, name)
				if err := os.WriteFile(path, encode(text), 0o600); err != nil {
					t.Fatal(err)
				}
				return filepath.ToSlash(path)
			}
			save("partitions", "7")
			jaas := save("jaas.conf",
				`KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret"; };`)
			t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+jaas)

			s := cmdtest.Settings(t, strings.Join([]string{
				"config.providers=dir",
				"config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider",
				"num.partitions=${dir:" + filepath.ToSlash(dir) + ":partitions}",
				"listener.security.protocol.map=CONTROLLER:SASL_SSL",
				"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
				"ssl.keystore.type=PEM",
				"ssl.keystore.location=" + save("controller.pem", string(pem)),
			}, "\n"), "-d", t.TempDir(), "--add-scram", "@"+save("users", "SCRAM-SHA-512=[name=alice,password=secret]\n"))

			if s.NumPartitions != 7 {
				t.Errorf("got %d partitions", s.NumPartitions)
			}
			if _, err := security.Load(s); err != nil {
				t.Error(err)
			}
		})
	}
}
