package source

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/controller/configs"
	"yakt/integration/apache"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records/properties"
)

// TestApacheReadsTheSame compares generated files with java.util.Properties, and generated variables
// with KafkaDockerWrapper, the class behind the apache/kafka image.
func TestApacheReadsTheSame(t *testing.T) {
	tier.Soak(t, "oracles")
	files, sets := make([]string, 10_000), make([][]string, 200)
	const mounted = "# the variables win\nnode.id=1\nnum.partitions=2"
	random := testenv.Rand()
	var questions strings.Builder
	for i := range files {
		files[i] = join(random, 60, fileParts)
		fmt.Fprintf(&questions, "file %x\n", files[i])
	}
	for i := range sets {
		sets[i] = generateVariables(random)
		fmt.Fprintf(&questions, "image %x", mounted)
		for _, variable := range sets[i] {
			name, value, _ := strings.Cut(variable, "=")
			fmt.Fprintf(&questions, " %x %x", name, value)
		}
		questions.WriteByte('\n')
	}
	answers := slices.Collect(strings.Lines(apache.ToolWithInput(t, apache.Current, questions.String(),
		"-Dfile.encoding=UTF-8", filepath.Join("testdata", "Oracle.java"), t.TempDir())))
	if len(answers) != len(files)+len(sets) {
		t.Fatalf("%d answers to %d questions", len(answers), len(files)+len(sets))
	}

	var keys, refused [2]int
	for i, file := range files {
		want, ok := parseAnswer(t, answers[i])
		got, err := properties.Parse([]byte(file), properties.Latin1)
		same := func(a, b properties.Property) bool { return a.Key == b.Key && a.Value == b.Value }
		if ok != (err == nil) || !slices.EqualFunc(got, want, same) {
			t.Fatalf("seed %d, file %q:\ngot  %#v, %v\nwant %#v", testenv.Seed(), file, got, err, want)
		}
		if keys[0] += len(got); !ok {
			refused[0]++
		}
	}
	path := write(t, t.TempDir(), "server.properties", mounted)
	for i, environ := range sets {
		all, ok := parseAnswer(t, answers[len(files)+i])
		want := map[string]string{}
		for _, p := range all {
			want[p.Key] = configs.Trim(p.Value) // as Kafka does later
		}
		l, err := Read(Input{File: path, Environ: environ, Variables: true})
		if ok != (err == nil) || ok && !maps.Equal(texts(l), want) {
			t.Fatalf("seed %d, variables %q:\ngot  %q, %v\nwant %q", testenv.Seed(), environ, texts(l), err, want)
		}
		if keys[1] += len(want); !ok {
			refused[1]++
		}
	}
	t.Logf("%d files with %d keys, %d refused by both; %d sets of variables with %d keys, %d refused by both",
		len(files), keys[0], refused[0], len(sets), keys[1], refused[1])
}

var fileParts = []string{
	"a", "key", "u", "n", "0", "node.id", "=", "=", ":", " ", " ", "\t", "\f", "#", "!", `"`, "${a:b}",
	"\n", "\n", "\n", "\r\n", "\r\n", "\r", `\`, `\`, `\\`, "\\\n", "\\\r\n", "\\\r", `\t`, `\n`, `\r`, `\f`, `\=`, `\ `,
	`\u00e4`, `\u20AC`, `\u000a`, `\u0000`, `\u005c`, `\ud83d`, `\uDE00`, `\ud83d\ude00`,
	"ä", "à", "Å", "€", "😀", "\xe4", "\xa0", "\x85", "\xff", "\x7f",
}

func join(random *rand.Rand, most int, parts []string) string {
	var text strings.Builder
	for range random.IntN(most + 1) {
		text.WriteString(parts[random.IntN(len(parts))])
	}
	return text.String()
}

// generateVariables returns variables with distinct keys, whose values do not end in a backslash.
// Otherwise the result of the image would depend on the order of a hash map.
func generateVariables(random *rand.Rand) (environ []string) {
	names := []string{"A", "LOG", "b", "9", "_", "_", "_", "__", "___", ".", "-", "KAFKA_", "OPTS", "Ä"}
	values := []string{
		"a", "1", " ", "\t", "=", ":", "#", ",", `"`, `\\`, `\t`, `\n`, `\ x`, "\\\n x", `\u00e4`, "ä", "à", "€", "${a:b}",
	}
	known := append([]string{"KAFKA_NODE_ID", "KAFKA_JMX_PORT", "KAFKA_", "KAFKA", "kafka_a", "CLUSTER_ID",
		"MY_KAFKA_A"},
		"KAFKA_VERSION", "KAFKA_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_JMX_OPTS", "KAFKA_JMX_HOSTNAME",
		"KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS", "KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS",
		"KAFKA_TOOLS_LOG4J_LOGLEVEL")
	for _, name := range known {
		if random.IntN(3) == 0 {
			environ = append(environ, name+"="+join(random, 6, values))
		}
	}
	for i := range random.IntN(20) {
		value := join(random, 6, values)
		switch random.IntN(200) {
		case 0:
			value += `C:\users`
		case 1, 2, 3, 4:
			value += fmt.Sprintf("\nline%d=x", i)
		}
		environ = append(environ, fmt.Sprintf("KAFKA_%sN%dN%s=%s", join(random, 4, names), i, join(random, 4, names),
			value))
	}
	return environ
}

// parseAnswer reads a line of Oracle.java. ok is false if Java refuses the file.
func parseAnswer(t *testing.T, line string) (all []properties.Property, ok bool) {
	for word := range strings.FieldsSeq(line) {
		if word == "refused" {
			return nil, false
		}
		hexKey, hexValue, _ := strings.Cut(word, "=")
		key, err1 := hex.DecodeString(hexKey)
		value, err2 := hex.DecodeString(hexValue)
		if err1 != nil || err2 != nil {
			t.Fatalf("unexpected answer %q", line)
		}
		all = append(all, properties.Property{Key: string(key), Value: string(value)})
	}
	return all, true
}
