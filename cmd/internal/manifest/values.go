package manifest

// This file reads the values in a document's tree. Each function adds a mistake instead of failing, so that one run finds all.
// A nil node is a field that is absent. YAML's types do not count, because they would turn 0755 into 493, and no into false:
// each value is the text that the user wrote.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hbollon/go-edlib"
	"go.yaml.in/yaml/v4"
)

// decoder reads the objects of one section.
type decoder struct {
	section
	contents
	// nearPassword is set while a key or a value may be a misplaced password, which no message may quote.
	nearPassword bool
}

func (d *decoder) refuse(n *yaml.Node, format string, args ...any) {
	d.mistakes.add(d.position(n.Line), format, args...)
}

// quoted returns a key or a value for a message, with a space before it. It is empty near a password.
func (d *decoder) quoted(text string) string {
	const maxBytes = 100
	switch {
	case d.nearPassword:
		return ""
	case len(text) > maxBytes:
		return " " + strconv.Quote(text[:maxBytes]+"...")
	}
	return " " + strconv.Quote(text)
}

// resolved returns the value that a node stands for.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n == nil || n.Tag == "!!null" }

// A field is an entry of a mapping.
type field struct{ key, value *yaml.Node }

type fields []field

// get returns the value of a field, or nil.
func (all fields) get(key string) *yaml.Node {
	for _, f := range all {
		if f.key.Value == key {
			return f.value
		}
	}
	return nil
}

// mapping returns the fields of a mapping, with those that the key << merges into it. what names it in messages.
func (d *decoder) mapping(n *yaml.Node, what string) fields {
	if isNull(n) || !d.hasKind(n, yaml.MappingNode, what, "a mapping") {
		return nil
	}

	own := make(fields, 0, len(n.Content)/2)
	var merged fields
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := resolved(pair[0]), resolved(pair[1])
		switch {
		case !d.hasKind(key, yaml.ScalarNode, "a key", "text"):
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			for _, source := range d.list(value, what) {
				merged = append(merged, d.mapping(source, what)...)
			}
		case key.Tag == "!!merge":
			merged = append(merged, d.mapping(value, what)...)
		case seen[key.Value]:
			d.refuse(key, "%s repeats the key%s; keep one, and put a line of --- between two objects", what, d.quoted(key.Value))
		default:
			seen[key.Value] = true
			own = append(own, field{key, value})
		}
	}
	for _, f := range merged {
		if !seen[f.key.Value] {
			seen[f.key.Value] = true
			own = append(own, f)
		}
	}
	return own
}

// record is mapping for one that may only have some known keys.
func (d *decoder) record(n *yaml.Node, what string, known ...string) fields {
	all := d.mapping(n, what)
	d.checkKeys(all, what, known...)
	return all
}

func (d *decoder) checkKeys(all fields, what string, known ...string) {
	for _, f := range all {
		if !slices.Contains(known, f.key.Value) {
			d.refuse(f.key, "%s has the unknown field%s; %s", what, d.quoted(f.key.Value), suggest(f.key.Value, known))
		}
	}
}

// list returns the items of a list.
func (d *decoder) list(n *yaml.Node, what string) []*yaml.Node {
	if isNull(n) || !d.hasKind(n, yaml.SequenceNode, what, "a list") {
		return nil
	}
	items := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		items[i] = resolved(item)
	}
	return items
}

// hasKind reports whether a node is of a kind, and refuses it otherwise.
func (d *decoder) hasKind(n *yaml.Node, kind yaml.Kind, what, kindInWords string) bool {
	hasDoubleBraces := n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.MappingNode
	switch {
	case hasDoubleBraces:
		d.refuse(n, "%s is %s", what, unrendered)
	case n.Kind != kind:
		d.refuse(n, "%s must be %s", what, kindInWords)
	default:
		return true
	}
	return false
}

// unrendered ends the message about a template.
const unrendered = "a template that is not rendered; apply the output of helm template, kustomize or envsubst"

var (
	// placeholder matches what Helm, Jinja, envsubst, Kustomize and Argo CD replace.
	placeholder = regexp.MustCompile(`\{\{.*\}\}|\{%.*%\}|\$\{.+\}|\$\(\w+\)|<path:.+>`)
	// templateAction matches a line whose placeholder is outside of quotes and comments, where it breaks the syntax.
	templateAction = regexp.MustCompile(`^[^#"']*(\{\{|\{%|\$\{)`)
)

// isLiteral reports whether the tag !!str marks a value, which is then meant as it stands.
func isLiteral(n *yaml.Node) bool { return n.Style&yaml.TaggedStyle != 0 && n.Tag == "!!str" }

// hasPlaceholder reports whether a text looks like a template.
func hasPlaceholder(text string) bool {
	return strings.ContainsAny(text, "{$<") && placeholder.MatchString(text)
}

// isUndecoded reports whether a text had bytes that are not UTF-8.
func isUndecoded(text string) bool { return strings.ContainsRune(text, utf8.RuneError) }

// scalar returns a single value as it is written. ok is false if it is absent or refused.
func (d *decoder) scalar(n *yaml.Node, what string) (_ string, ok bool) {
	switch {
	case n == nil || !d.hasKind(n, yaml.ScalarNode, what, "a single value"):
	case isLiteral(n):
		return n.Value, true
	case isNull(n): // An unset variable leaves this behind. A default in its place could open an ACL to all hosts.
		d.refuse(n, "%s has no value; give it one, or remove it", what)
	case n.Style&yaml.TaggedStyle != 0 && !slices.Contains([]string{"!!int", "!!float", "!!bool"}, n.Tag):
		d.refuse(n, "%s has a tag, which only another tool can resolve; put a value that begins with ! in quotes", what)
	case isUndecoded(n.Value):
		d.refuse(n, "%s is not valid UTF-8; save the file in that encoding", what)
	default:
		return n.Value, true
	}
	return "", false
}

// text is scalar for a value that must not contain a placeholder.
func (d *decoder) text(n *yaml.Node, what string) (_ string, ok bool) {
	value, ok := d.scalar(n, what)
	if ok && hasPlaceholder(value) && !isLiteral(n) {
		d.refuse(n, "%s is %s", what, unrendered)
		return "", false
	}
	return value, ok
}

// name is text for a value that must not be empty. It returns "" if that is absent or refused.
func (d *decoder) name(n *yaml.Node, what string) string {
	value, ok := d.text(n, what)
	if ok && value == "" {
		d.refuse(n, "%s is empty; give it a value", what)
	}
	return value
}

// required returns the value of a field, and refuses its parent if it is absent.
func (d *decoder) required(parent *yaml.Node, all fields, what, key string) *yaml.Node {
	value := all.get(key)
	isRefusedAlready := !isNull(parent) && parent.Kind != yaml.MappingNode
	if value == nil && !isRefusedAlready {
		d.refuse(parent, "%s lacks the field %s", what, key)
	}
	return value
}

// choice returns a value that must be one of some words. It returns "" if that is absent or refused.
func (d *decoder) choice(n *yaml.Node, what string, words ...string) string {
	value, ok := d.text(n, what)
	if ok && !slices.Contains(words, value) {
		d.refuse(n, "%s has the unknown value%s; %s", what, d.quoted(value), suggest(value, words))
		return ""
	}
	return value
}

// isTrue reads true or false, which is the default.
func (d *decoder) isTrue(n *yaml.Node, what string) bool {
	return d.choice(n, what, "true", "false") == "true"
}

// count returns a whole number from 1 to most, or nil if it is absent or refused.
func count[N int16 | int32](d *decoder, n *yaml.Node, what string, most N) *N {
	text, ok := d.text(n, what)
	if !ok {
		return nil
	}
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil || number < 1 || number > int64(most) {
		d.refuse(n, "%s is%s; write a whole number from 1 to %d, in digits only", what, d.quoted(text), most)
		return nil
	}
	return new(N(number))
}

// number returns a decimal number.
func (d *decoder) number(n *yaml.Node, what string) float64 {
	text, ok := d.text(n, what)
	number, err := strconv.ParseFloat(text, 64)
	isDecimal := strings.Trim(text, "0123456789.eE+-") == "" // Go also reads NaN, 0x10p0 and 1_000.
	if ok && (err != nil || !isDecimal) {
		d.refuse(n, "%s is%s; write a number such as 1048576 or 2.5, without a unit", what, d.quoted(text))
	}
	return number
}

// suggest says what to write in the place of an unknown word.
func suggest(typed string, known []string) string {
	if meant := nearest(typed, known...); meant != "" {
		return "write " + meant
	}
	return "use one of " + strings.Join(known, ", ")
}

// nearest returns the known word that differs from a typed one in its case and at most two edits, or "".
func nearest(typed string, known ...string) (meant string) {
	fewestEdits := 3
	for _, word := range known {
		if len(typed) > 2*len(word) { // The comparison costs the product of the lengths.
			continue
		}
		if edits := edlib.OSADamerauLevenshteinDistance(strings.ToLower(typed), strings.ToLower(word)); edits < fewestEdits {
			meant, fewestEdits = word, edits
		}
	}
	return meant
}
