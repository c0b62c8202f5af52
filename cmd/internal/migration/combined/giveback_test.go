package combined

import (
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestOnlySurplusPlainBrokersAreLeftOutOfTheWayBack(t *testing.T) {
	edit := new(image.Image).Edit()
	batch := records.NewBatchBuilder(0, 1, 0)
	var former []records.Voter
	for id := range int32(4) {
		must(t, batch.Add(&records.RegisterBroker{BrokerID: id, Fenced: id == 0}, 0))
		former = append(former, records.Voter{ID: id})
	}
	edit.ReplayBatch(batch.Batch())
	img, closed := edit.Image(), fmt.Errorf("it is not a combined node: %w", syscall.ECONNREFUSED)

	for name, test := range map[string]struct {
		problems []error
		left     []int32
	}{
		"all are combined":                    {[]error{nil, nil, nil, nil}, nil},
		"a plain broker beside three voters":  {[]error{nil, nil, nil, closed}, []int32{3}},
		"Apache would get fewer voters":       {[]error{nil, nil, closed, closed}, nil},
		"a fenced broker may only be stopped": {[]error{closed, nil, nil, nil}, nil},
		"a silent port proves nothing":        {[]error{nil, nil, nil, os.ErrDeadlineExceeded}, nil},
	} {
		if left := plainBrokers(img, former, test.problems, 3); !slices.Equal(left, test.left) {
			t.Errorf("%s: the nodes %v are left out, want %v", name, left, test.left)
		}
	}
}
