package verifiable

import (
	"slices"
	"testing"
)

const toolOutput = `{"timestamp":1,"name":"startup_complete"}
{"timestamp":2,"name":"producer_send_success","key":"0","value":"0.1","offset":7,"topic":"in","partition":2}
{"timestamp":3,"name":"producer_send_error","key":"1","value":"0.2","topic":"in","exception":"class Timeout","message":"expired"}
2027-01-10 08:00:00,000 ERROR Sender a line of the log
{"timestamp":4,"name":"record_data","key":"0","value":"0.1","topic":"out","partition":2,"offset":9}
{"progress":"copier","totalProcessed":12,"consumed":4,"remaining":88,"stage":"ProcessLoop"}
{"timestamp":5,"name":"records_consumed","count":1,"partitions":[{"topic":"out","partition":2,"count":1,"minOffset":9,"maxOffset":9}]}
`

func TestEventsDoNotDependOnWhereTheOutputIsCut(t *testing.T) {
	acknowledged := []Message{{Position{"in", 2, 7}, "0.1"}}
	read := []Message{{Position{"out", 2, 9}, "0.1"}}
	for cut := range len(toolOutput) {
		var e Events
		for _, piece := range []string{toolOutput[:cut], toolOutput[cut:]} {
			if err := e.Add(piece); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(e.Acknowledged, acknowledged) || !slices.Equal(e.Read, read) || e.Copied != 12 {
			t.Fatalf("with a cut at byte %d, the events are %+v", cut, e)
		}
	}
}

// A skipped acknowledgement could hide a loss.
func TestDamagedEventIsAnError(t *testing.T) {
	var e Events
	if err := e.Add(`{"name":"producer_send_success","val` + "\n"); err == nil {
		t.Error("the line is accepted")
	}
}
