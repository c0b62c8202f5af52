package plan

import (
	"strconv"

	"github.com/cockroachdb/datadriven"

	"yakt/controller/image"
	"yakt/records"
)

func init() {
	storyCommands["new-cluster"] = (*story).cmdNewCluster
	storyCommands["files"] = (*story).cmdFiles
	storyCommands["adopt-min-isr"] = (*story).cmdAdoptMinISR
	storyCommands["release-holds"] = func(s *story, _ *datadriven.TestData) string { return s.result(s.do(ReleaseMinISRHolds)) }
}

// new-cluster [level=30] [min-isr=…]: starts again with a new cluster whose controller has YAKt's defaults instead of Kafka's.
func (s *story) cmdNewCluster(d *datadriven.TestData) string {
	a := args{s.tb, d}
	s.reset(records.MetadataVersion(a.number("level", int64(records.DefaultMetadataVersion))))
	s.image = &image.Image{}
	s.settings.DefaultReplicationFactor = 0
	s.settings.MinISR, s.settings.MinISRUnset = int32(a.number("min-isr", 1)), !a.has("min-isr")

	var stored []records.Record
	for _, r := range s.do(Activation).Records {
		if _, isConfig := r.(*records.Config); isConfig {
			stored = append(stored, r)
		}
	}
	return s.result(Result{Records: stored})
}

// files 1=2 2=3: says which brokers have reported which min.insync.replicas in their files. With 0, the file sets none.
// The others have reported nothing.
func (s *story) cmdFiles(d *datadriven.TestData) string {
	s.minISRInFiles = map[int32]int{}
	for _, arg := range d.CmdArgs {
		id, _ := strconv.Atoi(arg.Key)
		s.minISRInFiles[int32(id)] = int(args{s.tb, d}.number(arg.Key, 0))
	}
	return ""
}

// adopt-min-isr: lets the value for all brokers follow their files.
func (s *story) cmdAdoptMinISR(*datadriven.TestData) string {
	inFile := func(b *image.Broker) (int, bool) {
		value, known := s.minISRInFiles[b.ID]
		return value, known
	}
	return s.result(s.do(func(v *View) Result { return AdoptMinISR(v, inFile) }))
}
