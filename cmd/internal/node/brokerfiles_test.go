package node

import (
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestBrokersFileCountsUntilTheDefaultRisesOrItRestarts(t *testing.T) {
	imageWith := func(epoch int64, minISR string) (*image.Image, *image.Broker) {
		edit := new(image.Image).Edit()
		edit.Replay(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas", Value: &minISR}, 0)
		edit.Replay(&records.RegisterBroker{BrokerID: 101, BrokerEpoch: epoch}, 1)
		img := edit.Image()
		b, _ := img.Broker(101)
		return img, b
	}

	var files brokerFiles
	img, b := imageWith(1, "1")
	files.set(b, 2)
	if got := files.overrides(img); got[101].Given != "2" || files.isDue(b) {
		t.Errorf("want the file's 2, and no further question; got %v", got)
	}

	img, _ = imageWith(1, "3")
	if got := files.overrides(img); len(got) > 0 {
		t.Errorf("with a higher default: %v", got)
	}

	img, b = imageWith(2, "1")
	if got := files.overrides(img); len(got) > 0 {
		t.Errorf("after a restart: %v", got)
	}
	files.forgetEnded(img)
	if !files.isDue(b) {
		t.Error("the new process is not asked")
	}
}
