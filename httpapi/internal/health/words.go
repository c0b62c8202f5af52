package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxNamed limits the ids in a sentence.
const maxNamed = 10

// counted returns "1 broker" or "2 brokers".
func counted(n int, noun string) string { return strconv.Itoa(n) + " " + noun + plural(n, "", "s") }

func plural(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}

// named returns "broker 1" or "brokers 1, 2 and 3".
func named(noun string, ids []int32, conjunction string) string {
	var words []string
	for _, id := range ids[:min(len(ids), maxNamed)] {
		words = append(words, strconv.Itoa(int(id)))
	}
	if len(ids) > maxNamed {
		words = append(words, fmt.Sprintf("%d more", len(ids)-maxNamed))
	}
	if len(ids) != 1 && conjunction == "and" {
		noun += "s"
	}
	return noun + " " + joined(words, conjunction)
}

// joined returns "a, b and c".
func joined(words []string, conjunction string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// finding collects the objects of a check.
type finding struct {
	objects []Object
	ids     []int32 // of the nodes among them
	total   int
}

func (f *finding) add(kind, name, detail string) {
	if f.total++; len(f.objects) < MaxListed {
		f.objects = append(f.objects, Object{kind, name, detail})
	}
}

func (f *finding) addNode(kind string, id int32, detail string) {
	if !slices.Contains(f.ids, id) {
		f.ids = append(f.ids, id)
	}
	f.add(kind, strconv.Itoa(int(id)), detail)
}

// subjectWith names the nodes as the subject of a sentence, with a verb in one of its two forms.
func (f *finding) subjectWith(one, more string) string {
	if len(f.ids) == 0 {
		return ""
	}
	return capitalized(named(f.objects[0].Kind, f.ids, "and")) + " " + plural(len(f.ids), one, more)
}

// remedyForAll returns the remedy of one action for all the nodes.
func (f *finding) remedyForAll(action Action) remedy {
	if len(f.ids) == 0 {
		return remedy{}
	}
	return newRemedy(action, f.objects[0].Kind, f.ids...)
}

// checkList is a list that only takes checks with a finding.
type checkList []Check

func (all *checkList) add(code string, severity Severity, f finding, summary string, r remedy) {
	if f.total > 0 {
		*all = append(*all, newCheck(code, severity, f, summary, r))
	}
}

func newCheck(code string, severity Severity, f finding, summary string, r remedy) Check {
	steps, text := r.stepsAndText()
	return Check{code, severity, summary, append([]Object{}, f.objects...), f.total, text, steps}
}

// sorted returns the checks with the worst first, and the verdict.
func (all checkList) sorted() ([]Check, Severity) {
	rank := map[Severity]int{Failure: 0, Warning: 1, Note: 2}
	list := append([]Check{}, all...)
	slices.SortStableFunc(list, func(a, b Check) int { return cmp.Compare(rank[a.Severity], rank[b.Severity]) })
	if len(list) == 0 || list[0].Severity == Note {
		return list, OK
	}
	return list, list[0].Severity
}
