package manifest

// This file splits a file between its YAML documents. So they can be parsed in parallel, and a syntax error hides no mistake in
// a later one.

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"

	"yakt/records/text/printed"
)

const (
	// maxDocumentBytes limits one document, whose tree takes up to a hundred times as much memory.
	maxDocumentBytes = 16 << 20
	// maxDepth limits the nesting of mappings, lists and aliases.
	maxDepth = 100
	// maxAliasBytes limits what the aliases of all documents stand for. A few lines of them can stand for terabytes.
	maxAliasBytes = 16 << 20
	// bytesPerValue is what a value counts towards maxAliasBytes, besides its text.
	bytesPerValue = 8
	// minSectionBytes lets small documents share a parser, whose buffers take as much memory as their trees.
	minSectionBytes = 16 << 10
)

// A section is one or more whole documents of a file.
type section struct {
	file string
	// linesBefore is the number of the file's lines above it.
	linesBefore int
	text        string
}

func (f file) sections() []section {
	// Files that were joined keep their byte order marks.
	text := strings.ReplaceAll(f.text, "\n\ufeff", "\n")
	// A comment may be in any code page. A value with the replacement character is refused later.
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	return section{file: f.name, text: text}.split(minSectionBytes)
}

// split cuts a section into smaller ones, before lines that begin a document. YAML allows no such line within a value.
func (s section) split(minBytes int) (all []section) {
	current := s
	start, offset, lines := 0, 0, s.linesBefore
	afterDirective := false // A line such as %YAML 1.1 belongs to the dashes after it.
	for line := range strings.Lines(s.text) {
		rest, hasDashes := strings.CutPrefix(line, "---")
		isMarker := hasDashes && (rest == "" || strings.ContainsAny(rest[:1], " \t\r\n"))
		if isMarker && !afterDirective && offset-start >= minBytes {
			current.text = s.text[start:offset]
			all = append(all, current)
			current.linesBefore, start = lines, offset
		}
		afterDirective = line[0] == '%' || afterDirective && !isMarker
		offset += len(line)
		lines++
	}
	current.text = s.text[start:]
	return append(all, current)
}

// position returns the place of one of the section's lines, which count from 1.
func (s section) position(line int) Position {
	return Position{File: s.file, Line: s.linesBefore + max(line, 1)}
}

// decode returns the contents of a section. aliasBytes counts for the whole input.
func (s section) decode(aliasBytes *atomic.Int64) contents {
	d := &decoder{section: s}
	err := d.readDocuments(aliasBytes)
	if err == nil {
		return d.contents
	}

	// The parser cannot go on after an error, so each document gets its own.
	documents := s.split(1)
	if len(documents) == 1 {
		d.addParserError(err)
		return d.contents
	}
	var all contents
	for _, document := range documents {
		all.add(document.decode(aliasBytes))
	}
	return all
}

var errTooLarge = errors.New("this document is larger than " + printed.Bytes(maxDocumentBytes) + "; split it with lines of ---")

// readDocuments reads the documents of the section, up to the first that cannot be parsed.
func (d *decoder) readDocuments(aliasBytes *atomic.Int64) error {
	if len(d.section.text) > maxDocumentBytes {
		return errTooLarge
	}
	parser, err := yaml.NewLoader(strings.NewReader(d.section.text), yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthValue(maxDepth))))
	for err == nil {
		var tree yaml.Node
		if err = parser.Load(&tree); err == nil && d.checkLimits(&tree, nil, 0, aliasBytes) {
			d.readObject(tree.Content[0])
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// checkLimits reports whether a tree stays within the limits once its aliases are replaced. alias is the outermost one
// that has led to n, or nil.
func (d *decoder) checkLimits(n, alias *yaml.Node, depth int, aliasBytes *atomic.Int64) bool {
	if depth > maxDepth {
		d.refuse(n, "the values are nested more than %d levels deep, or an alias contains itself", maxDepth)
		return false
	}
	if alias != nil && aliasBytes.Add(int64(bytesPerValue+len(n.Value))) > maxAliasBytes {
		d.refuse(alias, "the aliases of the input stand for more than %s; write the values out", printed.Bytes(maxAliasBytes))
		return false
	}

	if n.Kind == yaml.AliasNode {
		if alias == nil {
			alias = n
		}
		return d.checkLimits(n.Alias, alias, depth+1, aliasBytes)
	}
	for _, child := range n.Content {
		if !d.checkLimits(child, alias, depth+1, aliasBytes) {
			return false
		}
	}
	return true
}

// addParserError adds an error of the parser. Some of its messages quote the input, which may be a password, so only its
// fixed texts are passed on.
func (d *decoder) addParserError(err error) {
	failure, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		failure = new(yaml.LoadError)
	}
	at := d.position(failure.Mark.Line)
	if strings.HasPrefix(failure.Message, "could not find expected") || strings.HasSuffix(failure.ContextMsg, "quoted scalar") {
		at = d.position(failure.ContextMark.Line) // The parser notices an unfinished key or quote only on a later line.
	}

	isGrammar := failure.Stage == yaml.ScannerStage || failure.Stage == yaml.ParserStage
	templateLine := d.firstLine(func(line string) bool { return templateAction.MatchString(line) })
	switch {
	case err == errTooLarge:
		d.mistakes.add(at, "%v", err)
	case strings.HasPrefix(failure.Message, "exceeded max depth"):
		d.mistakes.add(at, "the values are nested more than %d levels deep", maxDepth)
	case templateLine > 0 && templateLine <= failure.Mark.Line:
		d.mistakes.add(d.position(templateLine), "this is %s", unrendered)
	case failure.Stage == yaml.ReaderStage:
		at = d.position(d.firstLine(func(line string) bool { return strings.ContainsFunc(line, isForbidden) }))
		d.mistakes.add(at, "this is not valid YAML: it has a control character; save the file as text in UTF-8")
	case isGrammar && !strings.HasPrefix(failure.Message, "found character '"):
		d.mistakes.add(at, "this is not valid YAML: %s; check the indentation, which needs spaces, and the quotes", failure.Message)
	default:
		d.mistakes.add(at, "this is not valid YAML: it has an unknown alias or tag; put a value that begins with * or ! in quotes")
	}
}

// firstLine returns the number of the first line that matches, or 0.
func (s section) firstLine(matches func(line string) bool) int {
	number := 0
	for line := range strings.Lines(s.text) {
		number++
		if matches(line) {
			return number
		}
	}
	return 0
}

// isForbidden reports whether a character is a control character that YAML does not allow.
func isForbidden(r rune) bool {
	return r < ' ' && !strings.ContainsRune("\t\r\n", r) || r >= 0x7f && r < 0xa0 && r != 0x85
}
