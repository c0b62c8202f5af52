package perf

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/httpapi"
)

var sizesFlag = flag.String("sizes", "10,100000", "numbers of topics in Operations, in ascending order")

// BenchmarkOperations times each command and each HTTP route, and their counterparts among Kafka's tools and requests. It
// prints a table for each size of the cluster. -only selects rows, and `-against none` leaves out Apache.
//
// The systems run one after the other, with the same topics. A cell has the median and the range of the repetitions, of
// which the first may fill a cache. A command's time includes the start of its process. A request's time ends when its
// response has been read, but not decoded.
//
// Kafka's tools start from a class data archive, which is faster than Kafka's scripts. Apache's servers get no warm-up
// beyond the repetitions, since such requests are rare in production too.
func BenchmarkOperations(b *testing.B) {
	only, err := regexp.Compile(*onlyFlag)
	if err != nil {
		b.Fatal(err)
	}
	selected := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool {
		return !slices.ContainsFunc(s, func(row step) bool { return only.MatchString(row.ours.String()) })
	})
	if len(selected) == 0 {
		b.Fatalf("-only %q selects nothing to measure", *onlyFlag)
	}

	sizes := clusterSizes(b, *sizesFlag)
	results := map[subject]costs{}
	for _, s := range systems {
		b.Run(s.name, func(b *testing.B) {
			c := startMixedCluster(b, s)
			for _, topics := range sizes {
				c.growTo(b, topics)
				results[subject{s.name, topics}] = c.measure(b, selected)
			}
		})
	}

	for _, topics := range sizes {
		fmt.Printf("\nWith %s topics:\n", rounded(float64(topics)))
		ours := results[subject{systems[0].name, topics}]
		if len(systems) == 1 {
			printCosts(selected, ours)
		}
		for _, other := range systems[1:] {
			printCostRatios(selected, ours, other.name, results[subject{other.name, topics}])
		}
	}
}

// costs has the repetitions of each row, by the name of its command or route.
type costs map[string][]cost

// measure repeats each scenario. One that fails ends, and the others go on.
func (c *mixedCluster) measure(b *testing.B, scenarios []scenario) costs {
	all := costs{}
	for _, s := range scenarios {
		if err := c.repeat(b, s, all); err != nil {
			b.Error(err)
		}
		fmt.Printf("%s %s, %d topics: %v\n", time.Now().Format(time.TimeOnly), b.Name(), c.topics, s[0].ours)
	}
	return all
}

// repeat runs a scenario until it has enough repetitions, and adds their costs.
func (c *mixedCluster) repeat(b *testing.B, s scenario, all costs) error {
	if c.ofApache {
		s = slices.DeleteFunc(slices.Clone(s), func(row step) bool { return row.theirs == nil })
	}
	if len(s) == 0 {
		return nil
	}
	defer c.startProfiles(b, strings.ReplaceAll(s[0].ours.String(), "/", " "))()

	began := time.Now()
	for done := 0; !c.hasEnough(done, time.Since(began), len(s)); done++ {
		c.findLeader(b)
		for _, row := range s {
			a := row.ours
			if c.ofApache {
				a = row.theirs
			}
			spent, err := a.run(b, c)
			if err != nil {
				return fmt.Errorf("%v, with %d topics: %w", a, c.topics, err)
			}
			all[row.ours.String()] = append(all[row.ours.String()], spent)
		}
	}
	return nil
}

// hasEnough reports whether the repetitions of a scenario may end. Quick steps get up to a hundred, and slow ones five:
// the nodes' background work in a large cluster can double a single time.
func (c *mixedCluster) hasEnough(repetitions int, elapsed time.Duration, steps int) bool {
	perStep := elapsed / time.Duration(steps)
	switch {
	case *pprofFlag != "" && c.profiled:
		return elapsed >= *windowFlag
	case testing.Short():
		return repetitions >= 1
	default:
		return repetitions >= 100 || repetitions >= 5 && perStep >= 300*time.Millisecond
	}
}

// rowsOf returns the steps of some scenarios, without those that an earlier one has.
func rowsOf(scenarios []scenario) (rows []step) {
	for _, row := range slices.Concat(scenarios...) {
		if !slices.ContainsFunc(rows, func(earlier step) bool { return earlier.ours.String() == row.ours.String() }) {
			rows = append(rows, row)
		}
	}
	return rows
}

// millis returns one part of the costs of a row.
func (all costs) millis(row step, part func(cost) time.Duration) (f figures) {
	for _, spent := range all[row.ours.String()] {
		f = append(f, part(spent).Seconds()*1000)
	}
	return f
}

func wallTime(spent cost) time.Duration { return spent.wall }

// cells returns the time of a row, and the medians of its CPU times.
func (all costs) cells(row step) string {
	wall := all.millis(row, wallTime)
	if len(wall) == 0 {
		return " | | "
	}
	client := all.millis(row, func(spent cost) time.Duration { return spent.clientCPU })
	servers := all.millis(row, func(spent cost) time.Duration { return spent.serverCPU })
	return fmt.Sprintf("%v | %s | %s", wall, rounded(client.median()), rounded(servers.median()))
}

// printCosts prints the table of one system.
func printCosts(scenarios []scenario, ours costs) {
	fmt.Println("\n| command or route | ms | CPU of the client, ms | CPU of the servers, ms |")
	fmt.Println("| --- | --- | --- | --- |")
	for _, row := range rowsOf(scenarios) {
		fmt.Printf("| `%v` | %s |\n", row.ours, ours.cells(row))
	}
}

// printCostRatios prints the table of two systems. The ratio is bold where the other one is faster.
func printCostRatios(scenarios []scenario, ours costs, other string, theirs costs) {
	const cpuColumns = "CPU of the client, ms | CPU of the servers, ms"
	fmt.Printf("\n| command or route | times as fast | %s, ms | %s | %s, ms | %[2]s | counterpart |\n", systems[0].name, cpuColumns, other)
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- | --- | --- |")
	for _, row := range rowsOf(scenarios) {
		var ratio, counterpart string
		switch speedup := theirs.millis(row, wallTime).median() / ours.millis(row, wallTime).median(); {
		case speedup >= 1:
			ratio = rounded(speedup)
		case speedup < 1: // Without figures, it is neither.
			ratio = "**" + rounded(speedup) + "**"
		}
		if other == apacheSystem.name && row.theirs != nil {
			counterpart = row.theirs.String()
		}
		fmt.Printf("| `%v` | %s | %s | %s | %s |\n", row.ours, ratio, ours.cells(row), theirs.cells(row), counterpart)
	}
}

func TestEachCommandAndRouteHasARowOrAReason(t *testing.T) {
	commands := documentedCommands(t)
	routes := httpapi.New(httpapi.Config{Metrics: http.NotFoundHandler()}).Routes()
	hasRow := map[string]bool{}
	for _, row := range rowsOf(scenarios) {
		switch a := row.ours.(type) {
		case command:
			if a != printVersion {
				hasRow[commandOf(commands, a)] = true
			}
		case route:
			hasRow[patternOf(routes, a)] = true
		case allPages:
			hasRow[patternOf(routes, route(a))] = true
		}
	}
	if hasRow[""] {
		t.Error("a row of scenarios names no command or route")
	}

	all := slices.Concat(commands, routes)
	for _, name := range all {
		if hasReason := withoutRow[name] != ""; hasRow[name] == hasReason {
			t.Errorf("%s needs either a row in scenarios, or a reason in withoutRow", name)
		}
	}
	for name := range withoutRow {
		if !slices.Contains(all, name) {
			t.Errorf("withoutRow names %s, which does not exist", name)
		}
	}
}

// documentedCommands returns names such as "yakt topics list". They are from a page that a test generates from the program.
func documentedCommands(t *testing.T) (names []string) {
	page, err := os.ReadFile("../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`(?m)^    (yakt(?: [a-z][a-z-]*)+)`).FindAllSubmatch(page, -1) {
		names = append(names, string(match[1]))
	}
	return names
}

// commandOf returns the name with which a command line begins, or "".
func commandOf(names []string, line command) string {
	for _, name := range names {
		if strings.HasPrefix(line.String()+" ", name+" ") {
			return name
		}
	}
	return ""
}

// patternOf returns the pattern of a request, such as "GET /v1/topics/{name}", or "". One without parameters comes first.
func patternOf(patterns []string, r route) string {
	request, _, _ := strings.Cut(r.String(), "?")
	if slices.Contains(patterns, request) {
		return request
	}
	parameter := regexp.MustCompile(`\{\w+\}`)
	for _, pattern := range patterns {
		if matches, _ := path.Match(parameter.ReplaceAllString(pattern, "*"), request); matches {
			return pattern
		}
	}
	return ""
}
