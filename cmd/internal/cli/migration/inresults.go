package migration

import (
	"fmt"
	"io"
)

// prepared is the result of In while the old controllers run, without --yes.
type prepared struct {
	Copy string `json:"copy"`
	End  int64  `json:"endOffset"`
}

func (p prepared) Text(w io.Writer) {
	fmt.Fprintf(w, "%s has the log up to offset %d. Nothing else has changed.\n"+
		"With --yes, the command keeps following, and tells you when to stop the controllers.\n", p.Copy, p.End)
}

// continued is the result of In with --yes.
type continued struct {
	DataDir string   `json:"dataDir"`
	NodeID  int32    `json:"nodeId"`
	Addr    string   `json:"address"`
	Sealed  []string `json:"sealed"`
	Lossy   bool     `json:"mayLackChanges"`
	Warning string   `json:"warning"`

	logs oldLogs
}

func (c continued) Text(w io.Writer) {
	fmt.Fprintf(w, "\n%s continues the log", c.DataDir)
	for _, old := range c.logs {
		fmt.Fprintf(w, ", and %s is sealed", old.Dir())
	}
	fmt.Fprintf(w, `.
FILE is the properties file of the old controller. Start the node now:
  yakt server -i %d -a %s -d %s --config FILE
On each of the other controllers:
  yakt migrate seal OLD-DIR
  yakt server -i ID -a HOST:PORT -d EMPTY-DIR -e %[1]d/%[2]s --config FILE
`, c.NodeID, c.Addr, c.DataDir)
	for _, old := range c.logs {
		if old.Follows() {
			fmt.Fprintf(w, "Once the node runs, let the broker start again:\n  yakt migrate seal %s --undo\n",
				old.Dir())
		}
	}
	if c.Lossy {
		fmt.Fprintln(w, "`yakt quorum status` then names each broker that knows newer records.")
	}
	fmt.Fprint(w, c.Warning)
}
