package plan

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// story runs operations on a cluster in a test. It plans each operation, replays its records and
// checks the invariants, one operation at a time. The clock never moves.
type story struct {
	tb       testing.TB
	image    *image.Image
	now      time.Time
	seed     uint64
	settings Settings
	sessions *storySessions
	written  []string // version and short form of all records so far

	// minISRInFiles has the min.insync.replicas that the brokers have reported.
	minISRInFiles map[int32]int

	commands map[string]func(*story, *datadriven.TestData) string
}

// storySessions replaces the writer's sessions. It has no clock: a session lasts from the first
// heartbeat until forget.
type storySessions struct {
	alive    map[int32]int64 // id → epoch
	offsets  map[int32]int64
	shutdown map[int32]int64
	failed   map[int32][][16]byte
}

func newStorySessions() *storySessions {
	return &storySessions{
		alive: map[int32]int64{}, offsets: map[int32]int64{}, shutdown: map[int32]int64{},
		failed: map[int32][][16]byte{},
	}
}

func (s *storySessions) directoryFailed(id int32, epoch int64, dir records.UUID) bool {
	return s.is(id, epoch) && slices.Contains(s.failed[id], [16]byte(dir))
}

func (s *storySessions) directoriesWork(id int32, epoch int64) bool {
	return s.is(id, epoch) && len(s.failed[id]) == 0
}

func (s *storySessions) anyDirectoryFailed(id int32, epoch int64) bool {
	return s.is(id, epoch) && len(s.failed[id]) > 0
}

func (s *storySessions) is(id int32, epoch int64) bool {
	e, ok := s.alive[id]
	return ok && e == epoch
}

func (s *storySessions) Alive(id int32, epoch int64, _ time.Time) bool { return s.is(id, epoch) }

func (s *storySessions) MetadataOffset(id int32, epoch int64) int64 {
	if o, ok := s.offsets[id]; ok && s.is(id, epoch) {
		return o
	}
	return -1
}

func (s *storySessions) ShutdownOffset(id int32, epoch int64) (int64, bool) {
	o, ok := s.shutdown[id]
	return o, ok && s.is(id, epoch)
}

func (s *storySessions) forget(id int32) {
	delete(s.alive, id)
	delete(s.offsets, id)
	delete(s.shutdown, id)
}

// touch starts or extends a session, as the writer does before it plans a heartbeat.
func (s *storySessions) touch(id int32, epoch, metadataOffset int64) {
	if e, ok := s.alive[id]; !ok || e != epoch {
		s.forget(id)
	}
	s.alive[id], s.offsets[id] = epoch, metadataOffset
}

func (s *storySessions) change(c *SessionChange, end int64) {
	if !s.is(c.BrokerID, c.Epoch) {
		return
	}
	if c.BeginShutdown {
		s.shutdown[c.BrokerID] = end
	}
	if c.EndShutdown {
		delete(s.shutdown, c.BrokerID)
	}
	if c.End {
		s.forget(c.BrokerID)
	}
}

const storyCluster = "story-cluster"

// newStory returns a story of a new cluster at the default metadata.version.
func newStory(tb testing.TB) *story {
	s := &story{tb: tb, commands: storyCommands}
	s.reset(records.DefaultMetadataVersion)
	return s
}

// reset starts again with a new cluster at this metadata.version.
func (s *story) reset(level records.MetadataVersion) {
	s.image = &image.Image{}
	s.now = time.UnixMilli(1_700_000_000_000)
	s.seed = 1
	s.minISRInFiles = nil
	s.sessions = newStorySessions()
	s.settings = Settings{
		ClusterID:                storyCluster,
		ControllerIDs:            func(id int32) bool { return id >= 3000 && id < 3003 },
		SessionTimeout:           9 * time.Second,
		NumPartitions:            1,
		DefaultReplicationFactor: 1,
		MinISR:                   1,
		TokenKey:                 image.Secret(storyTokenKey),
		TokenMaxLifetime:         7 * 24 * time.Hour,
		TokenExpiry:              24 * time.Hour,
		MetadataVersion:          level,
		Properties:               map[string]string{},
	}
	s.do(Activation)
}

// view returns the view of the next operation.
func (s *story) view() *View {
	return &View{
		Image: s.image, Now: s.now, NextOffset: s.image.EndOffset(), Sessions: s.sessions,
		Rand: rand.New(rand.NewPCG(s.seed, 1)), Settings: &s.settings,
		Tokens: image.NewTokenIndex(s.settings.TokenKey).Update(s.image), DirectoryFailed: s.sessions.directoryFailed,
		DirectoriesWork:    s.sessions.directoriesWork,
		AnyDirectoryFailed: s.sessions.anyDirectoryFailed,
		StaticMinISR:       func(id int32) int { return s.minISRInFiles[id] },
	}
}

// request runs the plan of a request.
func request[R any](s *story, plan func(*View, R) Result, req R) Result {
	s.tb.Helper()
	return s.do(func(v *View) Result { return plan(v, req) })
}

// do plans an operation and replays its records. It plans twice, because a plan may depend only on
// its view.
func (s *story) do(plan func(*View) Result) Result {
	s.tb.Helper()
	before := s.image
	r, again := plan(s.view()), plan(s.view())
	first := r
	first.Rest, again.Rest = nil, nil // Functions are never equal.
	if len(r.Records) != len(again.Records) || len(r.Records) < 100 && !reflect.DeepEqual(first, again) {
		s.tb.Fatalf("two plans of the same view differ:\n%s\n%s", s.result(r), s.result(again))
	}
	if s.image != before {
		s.tb.Fatal("the plan changed the image")
	}
	s.seed++
	s.write(r.Records...)
	if r.Session != nil {
		s.sessions.change(r.Session, s.image.EndOffset())
	}
	return r
}

// write replays records. It first checks that each of them can be written and read back.
func (s *story) write(recs ...records.Record) {
	s.tb.Helper()
	limit := maxRecords
	if n := len(recs); n > 0 && recs[n-1].APIKey() == records.KeyUnregisterBroker {
		limit = maxAtomicRecords
	}
	if len(recs) > limit {
		s.tb.Fatalf("%d records in one operation", len(recs))
	}
	level := records.MetadataVersion(s.image.MetadataVersion())
	edit := s.image.Edit()
	for i, r := range recs {
		if i >= 1000 && i < len(recs)-10 {
			edit.Replay(r, s.image.EndOffset()+int64(i)) // skip the checks for most of many similar records
			continue
		}
		if f, ok := r.(*records.FeatureLevel); ok && f.Name == records.FeatureMetadataVersion {
			level = records.MetadataVersion(f.Level)
		}
		version := records.VersionOf(r, level)
		value, err := records.AppendRecord(nil, r, version)
		if err != nil {
			s.tb.Fatalf("cannot write the record %s: %v", s.short(r), err)
		}
		back, _, err := records.ReadRecordStrict(value)
		if err != nil {
			s.tb.Fatalf("cannot read the record %s: %v", s.short(r), err)
		}
		if value2, err := records.AppendRecord(nil, back, version); err != nil || !bytes.Equal(value, value2) {
			s.tb.Fatalf("the record changes on reading: %s: %v", s.short(r), err)
		}
		s.written = append(s.written, fmt.Sprintf("v%d %s", version, s.short(r)))
		edit.Replay(back, s.image.EndOffset()+int64(i))
	}
	s.image = edit.Image()
	if len(recs) < 1000 {
		s.checkInvariants()
	}
}

// checkInvariants checks the rules that hold for every partition after each operation.
func (s *story) checkInvariants() {
	s.tb.Helper()
	elr := s.image.ELREnabled()
	s.image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		bad := func(format string, a ...any) {
			s.tb.Errorf("%s-%d %s: %s", t.Name, id, partitionText(p), fmt.Sprintf(format, a...))
		}
		if s.image.Restore().IsUnreviewed(p) {
			return true // It does not follow the states of its brokers.
		}
		if p.HasLeader() {
			b, ok := s.image.Broker(p.Leader)
			switch {
			case !p.InISR(p.Leader):
				bad("the leader is not in the ISR")
			case !ok:
				bad("the leader is not registered")
			case b.Fenced:
				bad("the leader is fenced")
			}
		}
		for i, r := range p.ISR {
			if !p.HasReplica(r) || slices.Contains(p.ISR[:i], r) {
				bad("the ISR repeats a broker or has one that is not a replica")
			}
			if slices.Contains(p.ELR, r) {
				bad("broker %d is in the ISR and in the ELR", r)
			}
		}
		if len(p.ISR) == 0 && (!elr || p.HasLeader()) {
			bad("the ISR is empty")
		}
		for i, r := range p.ELR {
			if !p.HasReplica(r) || slices.Contains(p.ELR[:i], r) {
				bad("the ELR repeats a broker or has one that is not a replica")
			}
		}
		if len(p.Directories) != len(p.Replicas) {
			bad("the partition has %d directories", len(p.Directories))
		}
		return true
	})
}

// run runs one command of a story file and returns its output.
func (s *story) run(d *datadriven.TestData) string {
	f, ok := s.commands[d.Cmd]
	if !ok {
		d.Fatalf(s.tb, "unknown command %s", d.Cmd)
	}
	return f(s, d)
}

// result returns the text of a result: the response, then one line for each record.
func (s *story) result(r Result) string {
	var b strings.Builder
	if a := s.responseText(r); a != "" {
		b.WriteString(a + "\n")
	}
	for i, rec := range r.Records {
		if i == 20 {
			fmt.Fprintf(&b, "  … %d records, the last: %s\n", len(r.Records), s.short(r.Records[len(r.Records)-1]))
			break
		}
		b.WriteString("  " + s.short(rec) + "\n")
	}
	if b.Len() == 0 {
		return "nothing\n"
	}
	return b.String()
}

// responseText returns the short form of a response.
func (s *story) responseText(r Result) string {
	var out string
	switch a := r.Response.(type) {
	case nil:
	case *kmsg.BrokerRegistrationResponse:
		out = fmt.Sprintf("%s epoch=%d", code(a.ErrorCode), a.BrokerEpoch)
	case *kmsg.BrokerHeartbeatResponse:
		out = code(a.ErrorCode)
		for _, f := range []struct {
			on   bool
			name string
		}{{a.IsCaughtUp, "caught-up"}, {a.IsFenced, "fenced"}, {a.ShouldShutdown, "may-stop"}} {
			if f.on {
				out += " " + f.name
			}
		}
	case *kmsg.UnregisterBrokerResponse:
		out = code(a.ErrorCode)
	case *kmsg.ControllerRegistrationResponse:
		out = code(a.ErrorCode)
	case *kmsg.UnregisterControllerResponse:
		out = code(a.ErrorCode)
	case *kmsg.UpdateFeaturesResponse:
		out = code(a.ErrorCode)
	case *kmsg.AllocateProducerIDsResponse:
		out = fmt.Sprintf("%s %d+%d", code(a.ErrorCode), a.ProducerIDStart, a.ProducerIDLen)
	case *kmsg.AlterPartitionResponse:
		out = code(a.ErrorCode)
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				out += fmt.Sprintf("\n%s-%d %s", s.topicName(t.TopidID), p.Partition, code(p.ErrorCode))
				if p.ErrorCode == 0 {
					out += fmt.Sprintf(" leader=%d/%d isr=%s epoch=%d",
						p.LeaderID, p.LeaderEpoch, ids(p.ISR), p.PartitionEpoch)
					if p.LeaderRecoveryState != 0 {
						out += " recovering"
					}
				}
			}
		}
	case *kmsg.CreateTopicsResponse:
		for _, t := range a.Topics {
			out += line(t.Topic, t.ErrorCode, t.ErrorMessage)
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range a.Topics {
			name := ""
			if t.Topic != nil {
				name = *t.Topic
			}
			out += line(name, t.ErrorCode, t.ErrorMessage)
		}
	default:
		out = fmt.Sprintf("%T", a)
	}
	out = strings.TrimRight(out, "\n")
	if r.Refusal != nil {
		out += "\n" + r.Refusal.Message
	}
	return out
}

func line(name string, errorCode int16, message *string) string {
	out := name + " " + code(errorCode)
	if message != nil && *message != "" {
		out += ": " + *message
	}
	return out + "\n"
}

func code(c int16) string {
	if c == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(c).Message
}

func (s *story) topicName(id records.UUID) string {
	if t, ok := s.image.Topic(id); ok {
		return t.Name
	}
	return id.String()
}

// short returns the short form of a record, in one line.
func (s *story) short(r records.Record) string {
	switch r := r.(type) {
	case *records.RegisterBroker:
		out := fmt.Sprintf("RegisterBroker(%d epoch=%d", r.BrokerID, r.BrokerEpoch)
		if r.Fenced {
			out += " fenced"
		}
		if r.InControlledShutdown {
			out += " in-controlled-shutdown"
		}
		if r.Rack != nil {
			out += " rack=" + *r.Rack
		}
		return out + " dirs=" + dirs(r.LogDirs) + ")"
	case *records.RegisterController:
		return controllerText(r)
	case *records.UnregisterController:
		return fmt.Sprintf("UnregisterController(%d)", r.ControllerID)
	case *records.UnregisterBroker:
		return fmt.Sprintf("UnregisterBroker(%d epoch=%d)", r.BrokerID, r.BrokerEpoch)
	case *records.BrokerRegistrationChange:
		out := fmt.Sprintf("BrokerRegistrationChange(%d", r.BrokerID)
		switch r.Fenced {
		case 1:
			out += " fenced"
		case -1:
			out += " unfenced"
		}
		if r.InControlledShutdown != 0 {
			out += " in-controlled-shutdown"
		}
		if r.LogDirs != nil {
			out += " dirs=" + dirs(r.LogDirs)
		}
		if r.CordonedLogDirs != nil {
			out += " cordoned=" + dirs(r.CordonedLogDirs)
		}
		return out + ")"
	case *records.Topic:
		return "Topic(" + r.Name + ")"
	case *records.RemoveTopic:
		return "RemoveTopic(" + s.topicName(r.TopicID) + ")"
	case *records.Partition:
		return fmt.Sprintf("Partition(%d replicas=%s leader=%d isr=%s)",
			r.PartitionID, ids(r.Replicas), r.Leader, ids(r.ISR))
	case *records.PartitionChange:
		out := fmt.Sprintf("PartitionChange(%s-%d", s.topicName(r.TopicID), r.PartitionID)
		if r.Leader != records.LeaderUnchanged {
			out += fmt.Sprintf(" leader=%d", r.Leader)
		}
		for _, l := range []namedIDs{
			{"isr", r.ISR},
			{"elr", r.EligibleLeaderReplicas},
			{"last-known-elr", r.LastKnownELR},
			{"replicas", r.Replicas},
			{"adding", r.AddingReplicas},
			{"removing", r.RemovingReplicas},
		} {
			if l.ids != nil {
				out += " " + l.name + "=" + ids(l.ids)
			}
		}
		switch r.LeaderRecoveryState {
		case 0:
			out += " recovered"
		case 1:
			out += " recovering"
		}
		if r.Directories != nil {
			out += " dirs=" + dirs(r.Directories)
		}
		return out + ")"
	case *records.Config:
		if strings.HasPrefix(r.Name, stored.DeferredPages.Prefix) {
			return s.deferredText(r)
		}
		value := "nothing"
		if r.Value != nil {
			value = *r.Value
		}
		return fmt.Sprintf("Config(%d %q %s=%s)", r.ResourceType, r.ResourceName, r.Name, value)
	case *records.FeatureLevel:
		return fmt.Sprintf("FeatureLevel(%s %d)", r.Name, r.Level)
	case *records.AccessControlEntry:
		return aclRecordText(r)
	case *records.ClientQuota:
		return quotaText(r)
	case *records.UserScramCredential:
		return fmt.Sprintf("UserScramCredential(%s %d iterations=%d)", r.Name, r.Mechanism, r.Iterations)
	case *records.RemoveUserScramCredential:
		return fmt.Sprintf("RemoveUserScramCredential(%s %d)", r.Name, r.Mechanism)
	case *records.ClearELR:
		return "ClearELR(" + r.TopicName + ")"
	case *records.ProducerIDs:
		return fmt.Sprintf("ProducerIDs(%d next=%d)", r.BrokerID, r.NextProducerID)
	case *records.DelegationToken:
		return s.tokenRecord(r)
	case *records.RemoveDelegationToken:
		return "RemoveDelegationToken(" + r.TokenID + ")"
	case *records.BeginTransaction:
		return fmt.Sprintf("BeginTransaction(%s)", *r.Name)
	case *records.EndTransaction:
		return "EndTransaction()"
	}
	return fmt.Sprintf("%T%+v", r, r)
}

type namedIDs struct {
	name string
	ids  []int32
}

func ids(list []int32) string {
	if len(list) == 0 {
		return "none"
	}
	var out []string
	for _, id := range list {
		out = append(out, strconv.Itoa(int(id)))
	}
	return strings.Join(out, ",")
}

// dirID returns the id of the directory with this name in stories.
func dirID(name string) (id records.UUID) {
	switch name {
	case "MIGRATING":
		return records.DirectoryMigrating
	case "UNASSIGNED":
		return records.DirectoryUnassigned
	case "LOST":
		return records.DirectoryLost
	}
	copy(id[:], name)
	return id
}

func dirs(list []records.UUID) string {
	if len(list) == 0 {
		return "none"
	}
	var out []string
	for _, id := range list {
		switch id {
		case records.DirectoryMigrating:
			out = append(out, "MIGRATING")
		case records.DirectoryUnassigned:
			out = append(out, "UNASSIGNED")
		case records.DirectoryLost:
			out = append(out, "LOST")
		default:
			out = append(out, strings.TrimRight(string(id[:]), "\x00"))
		}
	}
	return strings.Join(out, ",")
}

func partitionText(p *image.Partition) string {
	out := fmt.Sprintf("replicas=%s leader=%d/%d isr=%s epoch=%d",
		ids(p.Replicas), p.Leader, p.LeaderEpoch, ids(p.ISR), p.PartitionEpoch)
	for _, l := range []namedIDs{
		{"elr", p.ELR}, {"last-known-elr", p.LastKnownELR}, {"adding", p.Adding}, {"removing", p.Removing},
	} {
		if len(l.ids) > 0 {
			out += " " + l.name + "=" + ids(l.ids)
		}
	}
	if p.RecoveryState == image.Recovering {
		out += " recovering"
	}
	return out
}

// args reads a command's arguments by name.
type args struct {
	tb testing.TB
	d  *datadriven.TestData
}

func (a args) has(name string) bool { return a.d.HasArg(name) }

func (a args) text(name, defaultValue string) string {
	for _, arg := range a.d.CmdArgs {
		if arg.Key == name && len(arg.Vals) > 0 {
			return strings.Join(arg.Vals, ",")
		}
	}
	return defaultValue
}

func (a args) number(name string, defaultValue int64) int64 {
	text := a.text(name, "")
	if text == "" {
		return defaultValue
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		a.d.Fatalf(a.tb, "%s: %v", name, err)
	}
	return n
}

func (a args) list(name string) []string {
	text := a.text(name, "")
	if text == "" || text == "none" {
		return nil
	}
	return strings.Split(text, ",")
}

func (a args) ids(name string) []int32 {
	return parseIDs(a.tb, a.text(name, ""))
}

func parseIDs(tb testing.TB, text string) []int32 {
	tb.Helper()
	if text == "" || text == "none" {
		return nil
	}
	var out []int32
	for _, s := range strings.Split(text, ",") {
		from, to, isRange := strings.Cut(s, "..")
		if !isRange {
			to = from
		}
		first, err1 := strconv.Atoi(from)
		last, err2 := strconv.Atoi(to)
		if err1 != nil || err2 != nil {
			tb.Fatalf("%q is not a list of ids", text)
		}
		for id := first; id <= last; id++ {
			out = append(out, int32(id))
		}
	}
	return out
}

func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata/stories", func(t *testing.T, path string) {
		s := newStory(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.tb = t
			return s.run(d)
		})
	})
}
