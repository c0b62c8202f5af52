package cli

// This file prints tables.

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"yakt/records/text/escape"
)

// PrintRow prints the cells of a row. It escapes them, and shows an empty one as a dash.
func PrintRow(table io.Writer, cells ...any) {
	table.Write(AppendRow(nil, cells))
}

// AppendRow appends the line that PrintRow prints.
func AppendRow(line []byte, cells []any) []byte {
	for i, cell := range cells {
		if i > 0 {
			line = append(line, '\t')
		}
		switch cell := cell.(type) { // A long list has little else, and fmt would take most of its time.
		case int:
			line = strconv.AppendInt(line, int64(cell), 10)
		case string:
			line = append(line, safeCell(cell)...)
		default:
			line = append(line, safeCell(fmt.Sprint(cell))...)
		}
	}
	return append(line, '\n')
}

// safeCell returns the cell for a text, which may be a user's.
func safeCell(text string) string {
	if strings.Contains(text, "`yakt ") {
		text = strconv.Quote(text) // Otherwise it would pass for advice, and get --server.
	}
	return cmp.Or(escape.Text(text), "-")
}

// NewTable returns a writer that aligns cells which are separated by tabs. The caller flushes it.
func NewTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }
