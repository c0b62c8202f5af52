package main

// This file finds the yakt commands in the strings of the program's source, so that it also covers a message that no
// other test prints. advice_test.go parses them.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// runTimeText stands in a message for a part that is only known at run time.
const runTimeText = "%s"

// printedCommand is a yakt command in a message.
type printedCommand struct {
	// line is the command line. It may have placeholders, such as ID or %d.
	line string
	// sentence is the text around the command, without any commands.
	sentence string
	// isInstruction is false for a command that a message may only mention, as in "`yakt restore` has not finished".
	isInstruction bool
	// isPartial says that the command gets further arguments or flags at run time.
	isPartial bool
}

var (
	// quotedCommand matches a command in backticks or quotes, or in the braces of the health checks' manual.
	quotedCommand = regexp.MustCompile("[`\"{(](yakt [a-z][^`\"})]*)[`\"})]")
	// commandOnItsLine matches a command that ends its line or begins a pipeline, and follows an indentation or a colon.
	commandOnItsLine = regexp.MustCompile(`(?m)(?:^|: ) *(yakt [a-z-]+(?: [^|\n]*)?)(?:$|\|)`)
	// instructionBefore matches the end of a text that tells the reader to run the command which follows.
	instructionBefore = regexp.MustCompile(`(?i)\b(run|running|use|with|then)\s+\[?$`)
	sentenceEnd       = regexp.MustCompile(`\.\s`)
)

// commandsInMessage returns the commands in the text of a message.
func commandsInMessage(message string) (commands []printedCommand) {
	for _, sentence := range sentenceEnd.Split(message, -1) {
		for _, pattern := range []*regexp.Regexp{quotedCommand, commandOnItsLine} {
			for _, match := range pattern.FindAllStringSubmatchIndex(sentence, -1) {
				commands = append(commands, printedCommand{
					line:          sentence[match[2]:match[3]],
					sentence:      withoutCommands(sentence),
					isInstruction: pattern == commandOnItsLine || instructionBefore.MatchString(sentence[:match[0]]),
				})
			}
		}
	}
	return commands
}

func withoutCommands(text string) string {
	text = quotedCommand.ReplaceAllString(text, "")
	return commandOnItsLine.ReplaceAllString(text, "")
}

// commandsInProgram returns the commands in all messages of the program, by the position of the message.
func commandsInProgram(t *testing.T) map[string][]printedCommand {
	const root = "../.."
	positions := token.NewFileSet()
	found := map[string][]printedCommand{}

	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if path == filepath.Join(root, "integration") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, declaration := range file.Decls {
			for position, commands := range commandsInDeclaration(declaration) {
				found[positions.Position(position).String()] = commands
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// commandsInDeclaration returns the commands in the strings of a declaration, and those that it builds with
// shell.Command or shell.Command.
func commandsInDeclaration(declaration ast.Decl) map[token.Pos][]printedCommand {
	found := map[token.Pos][]printedCommand{}
	built := map[token.Pos]printedCommand{}
	var prose []string

	// isTerm has the parts of the sums that were read as a whole. A call among them still has strings of its own.
	isTerm := map[ast.Expr]bool{}
	for node := range ast.Preorder(declaration) {
		expression, _ := node.(ast.Expr)
		if command, ok := builtCommand(expression); ok {
			built[node.Pos()] = command
		}

		message, isText := textOf(expression)
		if sum, isSum := expression.(*ast.BinaryExpr); isSum && isText {
			isTerm[sum.X], isTerm[sum.Y] = true, true
		}
		if !isText || isTerm[expression] {
			continue
		}
		if commands := commandsInMessage(message); commands != nil {
			found[node.Pos()] = commands
		}
		prose = append(prose, withoutCommands(message))
	}

	// The sentence of a built command is in another string of the same function.
	for position, command := range built {
		command.sentence = strings.Join(prose, " ")
		found[position] = []printedCommand{command}
	}
	return found
}

// textOf returns the text of a string literal, or of a sum that has one.
func textOf(expression ast.Expr) (text string, isText bool) {
	switch e := expression.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			text, _ = strconv.Unquote(e.Value) // The parser has accepted the literal.
			return text, true
		}
	case *ast.BinaryExpr:
		left, leftIsText := textOf(e.X)
		right, rightIsText := textOf(e.Y)
		if e.Op == token.ADD && (leftIsText || rightIsText) {
			return left + right, true
		}
	}
	return runTimeText, false
}

// builtCommand returns the command that a call of shell.Command or shell.Command prints, if its name is a literal.
func builtCommand(expression ast.Expr) (_ printedCommand, ok bool) {
	call, _ := expression.(*ast.CallExpr)
	if call == nil || !slices.Contains([]string{"shell.Command", "shell.Command"}, types.ExprString(call.Fun)) {
		return printedCommand{}, false
	}
	name, isLiteral := textOf(call.Args[0])
	if !isLiteral {
		return printedCommand{}, false
	}

	command := printedCommand{line: "yakt " + name, isInstruction: true}
	list, isList := call.Args[1].(*ast.CompositeLit)
	hasNoArguments := types.ExprString(call.Args[1]) == "nil"
	if call.Ellipsis.IsValid() || !(isList || hasNoArguments) {
		command.isPartial = true
		return command, true
	}

	words := call.Args[2:]
	if isList {
		words = slices.Concat(list.Elts, words)
	}
	for _, word := range words {
		text, _ := textOf(word)
		command.line += " " + text
	}
	return command, true
}
