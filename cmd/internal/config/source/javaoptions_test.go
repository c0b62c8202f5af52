package source

import (
	"maps"
	"testing"
)

func TestJavasOwnVariablesSetSystemProperties(t *testing.T) {
	got := systemProperties(JavaOptions([]string{
		`_JAVA_OPTIONS=-Dd=4`,
		`KAFKA_OPTS=-Dc="3" -Dd=3`,
		`JDK_JAVA_OPTIONS="-Db=it's 2" -Dc=2`,
		`JAVA_TOOL_OPTIONS=-Xmx1g  -Da='/my files'/jaas.conf -Db=1`,
	}))
	want := map[string]string{"a": "/my files/jaas.conf", "b": "it's 2", "c": `"3"`, "d": "4"}
	if !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
