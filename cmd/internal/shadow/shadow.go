// Package shadow follows the metadata log of Apache's controllers, and changes nothing. It serves what a controller of YAKt
// would show about the cluster, and lets package judge compare each decision with YAKt's plan.
//
//	shadow.go     starts and stops the parts, and stores the tally
//	follow.go     fetches the log, and retries
//	mirror.go     applies its committed part
//	authors.go    tells the history which records belong together
//	leader.go     asks the controllers for the cluster's id and for their settings
//	voters.go     remembers their addresses
//	facts.go      asks them for the facts of the health checks
//	unknown.go    decides what those facts leave unknown about the controllers
//	restarts.go   finds the brokers that fetch, but may have restarted
//	serve.go      HTTP and the metrics
//
// The log has passwords and keys. So the metadata stays in memory, and is fetched again after a restart. The disk gets
// only the history, the tally, the voters' addresses and one batch without metadata, which have neither.
package shadow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/observe/history"
	"yakt/cmd/internal/observe/survey"
	"yakt/cmd/internal/observe/tasks"
	"yakt/cmd/internal/shadow/judge"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
	"yakt/records/sleep"
	"yakt/wire"
	"yakt/wire/ssl"
)

const (
	// tallyFile is the name of the stored tally in the data directory.
	tallyFile = "shadow.json"
	// saveInterval is how often it is stored. After a crash, the decisions since then are judged again.
	saveInterval = 5 * time.Second

	// historyAge and historyBytes limit the history. The disk may be that of a controller, so its size is modest.
	historyAge   = 30 * 24 * time.Hour
	historyBytes = 256 << 20
)

// Config has the settings of a shadow.
type Config struct {
	// Cluster connects to the controllers.
	Cluster *client.Client
	// ClusterID is the id that they must have. It may be empty.
	ClusterID string
	DataDir   string
	// Listener gets the HTTP requests. With TLS, which may be nil, it accepts only encrypted connections.
	Listener net.Listener
	TLS      *ssl.TLS
	// DemandsToken limits the HTTP API to those who have the token in DataDir, and to the commands of this account.
	DemandsToken bool
	// HostNames are those by which browsers may reach the listener.
	HostNames []string
	Logger    *slog.Logger
	// OnReady is called once, when the shadow has first caught up.
	OnReady func(clusterID string)
}

// shadow has the state that its goroutines share.
type shadow struct {
	Config
	// tasks has the shadow's periodic tasks that keep failing.
	tasks   tasks.Tracker
	history *history.History
	surveys survey.Shared[survey.Survey]
	streaks streaks
	// tokens has those that the HTTP API accepts. If it is empty, none is needed.
	tokens []string
	// resumed says that an earlier run has followed a cluster with this data directory.
	resumed bool
	// started is closed once the shadow has first caught up.
	started chan struct{}

	// mu guards the remaining fields. Except for voters, only the follower changes them, so it reads them without the lock.
	mu sync.Mutex
	// voters has the address of each voter by its id. The map is replaced, and never changed.
	voters map[int32]string
	// image is the committed metadata. published is closed when it is replaced.
	image     *image.Image
	published chan struct{}
	tally     judge.Tally
	// storedLandmark is the latest committed batch that may be stored with the tally.
	storedLandmark landmark
	// leader is the one that the follower has connected to last.
	leader leader
	// caughtUp is when the image last had all records that the leader had committed. It is zero before the first time.
	caughtUp time.Time
	// problem is the reason why the follower waits to try again, or nil.
	problem error
}

// savedState is the content of tallyFile.
type savedState struct {
	judge.Tally
	// Landmark is missing in the file of an older release.
	Landmark landmark `json:"landmark,omitzero"`
	// Voters is missing there too.
	Voters map[int32]string `json:"voters,omitempty"`
}

// Run runs a shadow until ctx ends. It fails if it cannot begin. Once it has caught up, it outlasts any problem, and shows it.
func Run(ctx context.Context, config Config) error {
	// Kafka takes each folder in a log directory for a partition, and does not start if the name is not one.
	dir, err := filepath.Abs(config.DataDir)
	if err != nil {
		return err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, store.MetaFile)); err == nil {
			return fmt.Errorf("%s belongs to a broker or a controller; set --data-dir to a place outside it", dir)
		}
	}

	s := newShadow(config)
	s.recallCluster()
	if err := s.identifyCluster(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if err := os.MkdirAll(config.DataDir, 0o700); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	locked := false
	err = migrate.Reserve(config.DataDir, func() error {
		locked = true
		return s.run(ctx)
	})
	if !locked {
		return fmt.Errorf("--data-dir: %w, or give this shadow a directory of its own", err)
	}
	return err
}

func newShadow(config Config) *shadow {
	s := &shadow{Config: config, started: make(chan struct{}), image: new(image.Image), published: make(chan struct{})}
	s.leader.Quorum = wire.Quorum{Leader: noNode}
	return s
}

// recallCluster reads which cluster an earlier run has followed. It comes before the lock on the directory, which is only
// created once --server has proved to be right. If the file is damaged, open reports that.
func (s *shadow) recallCluster() {
	var saved savedState
	if migrate.ReadStateFile(filepath.Join(s.DataDir, tallyFile), &saved) == nil && saved.To > 0 {
		s.resumed = true
		s.voters = saved.Voters
		s.ClusterID = cmp.Or(s.ClusterID, saved.ClusterID)
	}
}

func (s *shadow) run(ctx context.Context) error {
	if err := s.open(historyBytes); err != nil {
		return err
	}
	defer s.history.Close()

	withdrawToken, err := s.createTokens()
	if err != nil {
		return err
	}
	defer withdrawToken()

	ctx, cancel := context.WithCancel(ctx)
	var parts sync.WaitGroup
	parts.Go(func() { s.serve(ctx) })
	parts.Go(func() { s.watchFetches(ctx) })
	parts.Go(func() {
		for sleep.For(ctx, saveInterval) {
			err := s.save()
			s.tasks.Report("store its results", err)
			if err != nil {
				s.Logger.Warn("cannot store the comparison's results", "err", err,
					"advice", "`yakt shadow report` may be incomplete after a restart; check the disk and permissions of --data-dir")
			}
		}
	})

	err = s.follow(ctx)
	cancel()
	parts.Wait()
	return errors.Join(err, s.save())
}

// open reads the tally of an earlier run, and starts a history of at most maxBytes.
func (s *shadow) open(maxBytes int64) error {
	var saved savedState
	err := migrate.ReadStateFile(filepath.Join(s.DataDir, tallyFile), &saved)
	fresh := errors.Is(err, os.ErrNotExist)
	if err != nil && !fresh {
		return err
	}
	s.tally = saved.Tally
	// A damaged batch would match no log, so it counts as none.
	if _, rest, err := records.ParseBatch(saved.Landmark.Batch); err == nil && len(rest) == 0 {
		s.storedLandmark = saved.Landmark
	}

	if stored := s.tally.ClusterID; stored != "" && stored != s.ClusterID && s.tally.To > 0 {
		return fmt.Errorf("%s has a shadow's data for cluster %s, not for %s; correct --cluster-id, or use another --data-dir",
			s.DataDir, stored, s.ClusterID)
	}
	s.tally.ClusterID = s.ClusterID

	// A history without a tally may be of another cluster, or no history at all, and must be neither shown nor deleted.
	folder := filepath.Join(s.DataDir, history.Folder)
	if _, err := os.Stat(folder); err == nil && fresh {
		return fmt.Errorf("%s exists without %s, so it may not be this shadow's history; move that folder away, "+
			"or use another --data-dir", folder, tallyFile)
	}
	if err := s.save(); err != nil {
		return err
	}

	s.history = history.New(history.Config{
		DataDir: s.DataDir, MaxAge: historyAge, MaxBytes: maxBytes, Image: s.Image, Logger: s.Logger, OnTask: s.tasks.Report,
	})
	s.history.Start(historyLog{dir: s.DataDir}, history.Peers{Addresses: func() []string { return nil }})
	return nil
}

func (s *shadow) save() error {
	s.mu.Lock()
	saved := savedState{Tally: s.tally.Report().Tally, Landmark: s.storedLandmark, Voters: s.voters}
	s.mu.Unlock()
	return migrate.WriteStateFile(filepath.Join(s.DataDir, tallyFile), saved)
}

// historyLog implements history.Log. The tally binds the directory to a cluster, whose id may only become known later.
type historyLog struct{ dir string }

func (historyLog) ClusterID() string { return "shadow" }

func (l historyLog) FreeBytes() (uint64, bool) { return migrate.FreeBytes(l.dir) }

// Image returns the committed metadata.
func (s *shadow) Image() *image.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.image
}

// WaitFor returns nil once the image has all records below an offset.
func (s *shadow) WaitFor(ctx context.Context, end int64) error {
	for {
		s.mu.Lock()
		reached, published := s.image.EndOffset() >= end, s.published
		s.mu.Unlock()
		if reached {
			return nil
		}

		select {
		case <-published:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// maxSilence is how long the metadata counts as current without a word from the leader, which answers twice a second.
const maxSilence = 10 * time.Second

// ready returns nil if the metadata is current, and otherwise the reason.
func (s *shadow) ready() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case s.problem != nil:
		return fmt.Errorf("the shadow cannot follow the log: %v", s.problem)
	case s.caughtUp.IsZero():
		return errors.New("the shadow is still reading the log")
	case time.Since(s.caughtUp) > maxSilence:
		return fmt.Errorf("the shadow has been behind the active controller since %s", s.caughtUp.UTC().Format(time.RFC3339))
	}
	return nil
}

func (s *shadow) report() judge.Report {
	s.mu.Lock()
	report, warning := s.tally.Report(), s.leader.warning
	s.mu.Unlock()

	if err := s.ready(); err != nil {
		report.Warnings = append(report.Warnings, err.Error())
	}
	if warning != "" {
		report.Warnings = append(report.Warnings, warning)
	}
	return report
}

// change changes the fields that mu guards.
func (s *shadow) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}
