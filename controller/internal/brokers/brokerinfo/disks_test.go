package brokerinfo

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

func TestManyBrokersAreAskedOverSeveralPolls(t *testing.T) {
	edit := new(image.Image).Edit()
	for id := range int32(maxAskedPerPoll + 1) {
		edit.Replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}}, int64(id))
	}
	poll := DiskPoll{Image: edit.Image(), Now: time.Now(), Serves: func(int32) bool { return true }}

	var monitor DiskMonitor
	for i, want := range []int{maxAskedPerPoll, 1, 0} {
		if got := len(monitor.beginRequests(poll)); got != want {
			t.Errorf("poll %d asks %d brokers, want %d", i+1, got, want)
		}
	}
}
