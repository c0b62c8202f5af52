package health

// This file has the tools with which each check is written. A check is a definition, followed by the function that tests
// the facts. That function collects what is wrong in a finding, and what to do about it in a remedy. It then passes all three to
// checkList.add, which drops the check if it has found nothing.

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize/english"
)

// definition is the part of a check that never changes. docs/health.md is generated from the definitions:
//
//	go test ./httpapi/health -run ReferencePage -rewrite
type definition struct {
	code string
	// severity is the usual severity. Among the reasons against a stop, a failure means no and a warning means unknown.
	severity Severity
	// except is another severity that the check has in some cases, if any.
	except exception
	// meaning says what the check has found and what the consequences are, and action says what to do. Both are Markdown for the
	// page, with links relative to docs/. A raw string cannot contain a backquote, so {braces} mark code, or link to another check.
	meaning, action string
	// kafkaHint replaces the hint of the remedy on a shadow, whose operator can only use Kafka's tools.
	kafkaHint string
}

// exception is a severity that applies only in some cases.
type exception struct {
	severity Severity
	// when names the case, as in "if the user was deleted".
	when string
}

// exceptIf returns the definition with the severity of its exception, if that applies.
func (d definition) exceptIf(applies bool) definition {
	if applies {
		d.severity = d.except.severity
	}
	return d
}

// finding collects the objects that one check has found, such as brokers or partitions. Its zero value is empty.
type finding struct {
	// objects has the first objects, at most MaxListed. A node may appear several times, with different details.
	objects []Object
	// ids has each node that was found once, even if objects had no room for it.
	ids []int32
	// total counts all objects, including those that are not listed.
	total int
}

// add counts an object, and lists it if there is room.
func (f *finding) add(kind, name, detail string) {
	f.total++
	if len(f.objects) < MaxListed {
		f.objects = append(f.objects, Object{Kind: kind, Name: name, Detail: detail})
	}
}

// addNode adds a broker or a controller.
func (f *finding) addNode(kind string, id int32, detail string) {
	if !slices.Contains(f.ids, id) {
		f.ids = append(f.ids, id)
	}
	f.add(kind, strconv.Itoa(int(id)), detail)
}

// subjectWith begins a sentence with the nodes and the form of a verb that fits their number, as in "Broker 1 is" or
// "Brokers 1 and 2 are". All nodes must be of one kind. Without nodes it returns "".
func (f *finding) subjectWith(singularVerb, pluralVerb string) string {
	if len(f.ids) == 0 {
		return ""
	}
	subject := nameAll(f.objects[0].Kind, f.ids)
	return capitalized(subject) + " " + english.PluralWord(len(f.ids), singularVerb, pluralVerb)
}

// remedyForAll returns a remedy with the same action for all the nodes. All nodes must be of one kind.
func (f *finding) remedyForAll(action Action) remedy {
	if len(f.ids) == 0 {
		return remedy{}
	}
	return newRemedy(action, f.objects[0].Kind, f.ids...)
}

// checkList has the checks that have found something, in the order in which they ran.
type checkList []checkResult

// checkResult is a check whose remedy may still change. Its Steps and its Remedy stay empty; see checkList.render.
type checkResult struct {
	Check
	fix       remedy
	kafkaHint string
}

// add adds the result of a check, unless its finding is empty.
func (l *checkList) add(d definition, found finding, summary string, fix remedy) {
	if found.total > 0 {
		l.addAlways(d, found, summary, fix)
	}
}

// addAlways adds the result of a check even if its finding is empty, as for something that is missing.
func (l *checkList) addAlways(d definition, found finding, summary string, fix remedy) {
	check := Check{
		Code:     d.code,
		Severity: d.severity,
		Summary:  summary,
		Objects:  append([]Object{}, found.objects...), // JSON is to show an empty list, and not null.
		Total:    found.total,
	}
	*l = append(*l, checkResult{Check: check, fix: fix, kafkaHint: d.kafkaHint})
}

// sorted returns the checks with the worst first; equally bad ones keep their order.
func (l checkList) sorted() checkList {
	rank := map[Severity]int{Failure: 0, Warning: 1, Note: 2}
	worstFirst := func(a, b checkResult) int { return cmp.Compare(rank[a.Severity], rank[b.Severity]) }
	return slices.SortedStableFunc(slices.Values(l), worstFirst)
}

// render returns sorted checks as an answer has them, with their remedies in steps and words. The verdict is the severity of
// the worst check, but notes leave it OK.
func (l checkList) render() (checks []Check, verdict Severity) {
	checks = []Check{}
	for _, result := range l {
		result.Steps, result.Remedy = result.fix.stepsAndText()
		checks = append(checks, result.Check)
	}

	if len(checks) == 0 || checks[0].Severity == Note {
		return checks, OK
	}
	return checks, checks[0].Severity
}

// byNode yields the entries of a map in the order of the node ids, so that the same facts give the same answer.
func byNode(reasons map[int32]string) iter.Seq2[int32, string] {
	return func(yield func(int32, string) bool) {
		for _, id := range slices.Sorted(maps.Keys(reasons)) {
			if !yield(id, reasons[id]) {
				return
			}
		}
	}
}
