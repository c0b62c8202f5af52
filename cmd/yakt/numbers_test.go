package main

import (
	"fmt"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records/text/shell"
)

// parsed returns the command and the values of a command line.
func parsed(args []string) (map[string]string, error) {
	ctx, err := parse(newParser(), args)
	if err != nil {
		return nil, err
	}
	values := map[string]string{"": ctx.Selected().Name}
	for _, step := range ctx.Path {
		value := step.Positional
		if step.Flag != nil {
			value = step.Flag.Value
		}
		if value != nil {
			values[strings.ToLower(value.Name)] = fmt.Sprint(reflect.Indirect(value.Target))
		}
	}
	return values, nil
}

func TestNumbersMeanWhatPeopleType(t *testing.T) {
	for line, want := range map[string]string{
		"drain 010 08": "broker [10 8]", "demote 3,4 5": "broker [3 4 5]", "why t 010": "partition 10",
		"elect t 010": "partition 10", "drain 3 --disk-limit 070": "disk-limit 70", "goals --disk-limit=90%": "disk-limit 90",
		"replicas t 03": "n 3", "events -n 010": "limit 10", "unregister 020": "broker 20", "quorum transfer 010": "id 10",
		"policy try --dead 3 4 repair.after=1h": "name=value [repair.after=1h]", "drain 3 rate=5": "",
		"status --timeout 1d": "timeout 24h0m0s", "status --timeout 1m30s": "timeout 1m30s", "status --timeout 30": "",
		"drain 0x10": "", "drain ,": "", "why t -- -1": "", "drain 4294967299": "", "replicas t 3%": "",
	} {
		name, value, _ := strings.Cut(want, " ")
		if got, err := parsed(strings.Fields(line)); (err != nil) != (want == "") || err == nil && got[name] != value {
			t.Errorf("%s: %v, %v; want %q", line, got, err, want)
		}
	}
}

func TestEachNumberIsDecimal(t *testing.T) {
	_ = kong.Visit(newParser().Model, func(node kong.Visitable, next kong.Next) error {
		if v, ok := node.(*kong.Value); ok {
			kind := v.Target.Type()
			for kind.Kind() == reflect.Pointer || kind.Kind() == reflect.Slice {
				kind = kind.Elem()
			}
			if zero := reflect.Zero(kind); (zero.CanInt() || zero.CanUint()) && kind.PkgPath() == "" {
				target := reflect.New(v.Target.Type()).Elem()
				if err := v.Parse(kong.Scan("010"), target); err != nil || strings.Trim(fmt.Sprint(reflect.Indirect(target)), "[]") != "10" {
					t.Errorf("%s reads 010 as %v, %v", v.Name, reflect.Indirect(target), err)
				}
			}
		}
		return next(nil)
	})
}

func TestPrintedCommandsParseAgain(t *testing.T) {
	tier.Gate(t)
	if _, err := exec.LookPath("sh"); err != nil {
		tier.Lacks(t, tier.Program, "a shell")
	}
	for _, name := range []string{"orders", "--yes", "-", "-h", "--", "a b", "it's", "$HOME;`x`", "*", "~", "a=b"} {
		for command, want := range map[string]map[string]string{
			shell.Command("why", []string{name}):                                                {"": "why", "topic": name},
			shell.Command("elect", []string{name, "0"}, "--unclean"):                            {"": "elect", "topic": name, "partition": "0", "unclean": "true"},
			shell.Command("goals", nil, "--command-config="+name):                               {"": "goals", "command-config": name},
			"yakt " + report.Goal{Kind: report.GoalReplicas, Topic: name, Replicas: 2}.String(): {"": "replicas", "topic": name, "n": "2"},
			"yakt " + report.Goal{Kind: report.GoalRebalance, Except: name}.String():            {"": "rebalance", "except": "[" + name + "]"},
		} {
			out, err := exec.Command("sh", "-c", `yakt() { printf '%s\n' "$@"; }; `+command).Output()
			if err != nil {
				t.Fatalf("%s: %v", command, err)
			}
			got, err := parsed(strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"))
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %v, %v", command, got, err)
			}
		}
	}
}
