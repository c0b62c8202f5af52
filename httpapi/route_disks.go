package httpapi

// This file has GET /v1/disks, and what the routes of brokers and topics say about disks. Only a broker knows the paths and the
// sizes of its log directories. They come from the collection that all readers of sizes share with the balancer. The metadata
// stands in for a directory that has failed, and for a broker that does not answer.

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

const disksPath = "/v1/disks"

// diskRoutes returns the route of /v1/disks.
func (s *Server) diskRoutes() []route {
	return []route{{
		method:  "GET",
		pattern: disksPath,
		summary: "List the brokers' log directories",
		description: "The figures are those of include=sizes, which the active controller collects at most every ten seconds. " +
			"Dummy brokers have no disks.",
		parameters:    []param{{name: "broker", description: "Only the directories of this broker.", schema: brokerIDSchema()}},
		needsDescribe: true,
		read:          s.listDisks,
		responses:     jsonOf[api.DiskList](),

		problemStatuses: []int{http.StatusNotFound},
	}}
}

// listDisks answers with the log directories of one broker, or of all.
func (s *Server) listDisks(w http.ResponseWriter, r *http.Request) error {
	img := s.config.Controller.Image()
	brokers := slices.Collect(img.Brokers())
	if parameters := r.URL.Query(); parameters.Has("broker") {
		b, failure := brokerNamed(img, parameters.Get("broker"))
		if failure != nil {
			return failure
		}
		brokers = []*image.Broker{b}
	}

	sizes := s.askSizes(r, nil)
	list := api.DiskList{Offset: img.EndOffset(), Disks: []api.LogDirectory{}}
	var silent []int32
	assigned := sizes.replicasInMetadata(img, brokers)
	for _, b := range brokers {
		if len(sizes.LogDirs[b.ID]) == 0 {
			silent = append(silent, b.ID)
		}
		if !b.Manual() {
			list.Disks = append(list.Disks, sizes.disksOf(b, assigned[b.ID])...)
		}
	}
	list.SizesOrigin = sizes.originForBrokers(img, silent)
	rest.WriteJSON(w, http.StatusOK, list)
	return nil
}

// replicasInMetadata counts the replicas by directory, for those of some brokers whose answers leave any out.
func (s *shownSizes) replicasInMetadata(img *image.Image, brokers []*image.Broker) map[int32]map[records.UUID]int {
	counts := map[int32]map[records.UUID]int{}
	hasFailed := func(dir report.LogDir) bool { return dir.Failed }
	for _, b := range brokers {
		if reported := s.LogDirs[b.ID]; len(reported) == 0 || slices.ContainsFunc(reported, hasFailed) {
			counts[b.ID] = map[records.UUID]int{}
		}
	}
	if len(counts) == 0 {
		return nil
	}

	// A large cluster takes long to scan, so this waits for its share of the processors.
	runInTurn(func() {
		img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) (goOn bool) {
			for _, id := range p.Replicas {
				if byDirectory := counts[id]; byDirectory != nil {
					dir, _ := p.Directory(id)
					byDirectory[dir]++
				}
			}
			return true
		})
	})
	return counts
}

// disksOf returns the log directories of a broker. assigned is its part of replicasInMetadata.
func (s *shownSizes) disksOf(b *image.Broker, assigned map[records.UUID]int) (disks []api.LogDirectory) {
	if len(s.LogDirs[b.ID]) == 0 {
		return s.disksInMetadata(b, assigned)
	}
	for _, dir := range s.LogDirs[b.ID] {
		disk := toLogDirectory(b, dir)
		if dir.Failed {
			disk.NumReplicas = s.replicasOnFailedDisk(b, dir, assigned)
		}
		disks = append(disks, disk)
	}
	return disks
}

// toLogDirectory converts what a broker has reported.
func toLogDirectory(b *image.Broker, dir report.LogDir) api.LogDirectory {
	disk := api.LogDirectory{BrokerID: b.ID, Path: &dir.Path, State: api.DiskFailed}
	if dir.ID != records.ZeroUUID {
		disk.DirectoryID = &dir.ID
	}
	// The metadata shows a change of a cordon before the next collection does, and keeps that of a directory which has failed.
	disk.Cordoned = dir.Cordoned
	if cordoned, known := b.CordonsDir(dir.ID); known {
		disk.Cordoned = cordoned
	}
	if dir.Failed {
		return disk
	}

	disk.State = api.DiskOnline
	disk.LogBytes, disk.NumReplicas, disk.NumFutureReplicas = &dir.LogBytes, &dir.NumReplicas, dir.NumFutureReplicas
	if dir.TotalBytes > 0 {
		disk.TotalBytes, disk.FreeBytes, disk.Percent = &dir.TotalBytes, &dir.FreeBytes, &dir.Percent
	}
	return disk
}

// replicasOnFailedDisk counts the replicas in a directory that its broker reports as failed. It returns nil if that is unknown.
func (s *shownSizes) replicasOnFailedDisk(b *image.Broker, dir report.LogDir, assigned map[records.UUID]int) *int {
	if dir.ID != records.ZeroUUID {
		return new(assigned[dir.ID])
	}
	if s.onlyFailedPath(b.ID) == nil {
		return nil
	}

	offline := 0
	for id, n := range assigned {
		if !b.HasOnlineDir(id) {
			offline += n
		}
	}
	return &offline
}

// onlyFailedPath returns the path of a broker's failed directory, which has all its offline replicas. It returns nil unless
// the broker has reported exactly one.
func (s *shownSizes) onlyFailedPath(broker int32) *string {
	failed := slices.DeleteFunc(slices.Clone(s.LogDirs[broker]), func(dir report.LogDir) bool { return !dir.Failed })
	if len(failed) != 1 {
		return nil
	}
	return &failed[0].Path
}

// disksInMetadata returns the directories of a broker that has not answered: those that it has registered, and those that it
// lacks although they have replicas.
func (s *shownSizes) disksInMetadata(b *image.Broker, assigned map[records.UUID]int) (disks []api.LogDirectory) {
	lost := slices.DeleteFunc(slices.Collect(maps.Keys(assigned)), b.HasOnlineDir)
	for _, id := range slices.Concat(b.LogDirs, lost) {
		disks = append(disks, api.LogDirectory{
			BrokerID:    b.ID,
			Path:        s.lastKnownPath(id),
			DirectoryID: &id,
			State:       stateInMetadata(b, id),
			Cordoned:    slices.Contains(b.CordonedLogDirs, id),
			NumReplicas: new(assigned[id]),
		})
	}
	slices.SortFunc(disks, func(a, b api.LogDirectory) int {
		return cmp.Or(cmp.Compare(s.Paths[*a.DirectoryID], s.Paths[*b.DirectoryID]), slices.Compare(a.DirectoryID[:], b.DirectoryID[:]))
	})
	return disks
}

// stateInMetadata returns the state of a directory about which its broker has said nothing.
func stateInMetadata(b *image.Broker, dir records.UUID) api.DiskState {
	if b.HasOnlineDir(dir) {
		return api.DiskUnknown
	}
	return api.DiskFailed
}

// lastKnownPath returns the path of a directory, or nil.
func (s *shownSizes) lastKnownPath(dir records.UUID) *string {
	if path, known := s.Paths[dir]; known {
		return &path
	}
	return nil
}

// replicaDisks returns where each replica of a partition is stored, in the order of its replicas.
func (s *shownSizes) replicaDisks(img *image.Image, at image.PartitionKey, p *image.Partition) (disks []api.ReplicaDisk) {
	for _, id := range p.Replicas {
		dir, _ := p.Directory(id)
		disk := api.ReplicaDisk{BrokerID: id, Path: s.lastKnownPath(dir), State: api.DiskUnknown}
		if b, registered := img.Broker(id); registered {
			disk.State = stateInMetadata(b, dir)
		}
		if disk.State == api.DiskFailed && report.BrokersWithNewReplicas(img)[id] && s.onlyFailedPath(id) == nil {
			disk.Path, disk.State = nil, api.DiskUnknown // The metadata still names the disk that the replica has left.
		}

		// The broker's answer may be older than a failure, but it has the path even then.
		if s.Replica != nil {
			if replica, reported := s.Replica(at, id); reported {
				disk.Path, disk.SizeBytes = &replica.Path, &replica.Bytes
			}
		}
		switch {
		case disk.State == api.DiskFailed:
			disk.Path = cmp.Or(disk.Path, s.onlyFailedPath(id))
		case disk.SizeBytes != nil:
			disk.State = api.DiskOnline
		}
		disks = append(disks, disk)
	}
	return disks
}

// markFailedDisks notes in some summaries which brokers have reported a failed directory to the active controller. Without its
// facts, only the replicas in the metadata show one.
func (s *Server) markFailedDisks(r *http.Request, summaries []api.BrokerSummary) {
	facts, _ := s.recentFacts(r.Context())
	for _, m := range facts.Members {
		if m.ID != facts.LeaderID || m.Node == nil {
			continue
		}
		for i, b := range summaries {
			inHeartbeats := m.Node.Brokers[b.BrokerID].FailedDirs > 0
			inAnswers := m.Node.Watch != nil && len(m.Node.Watch.FailedDirs[b.BrokerID]) > 0
			summaries[i].DiskFailed = b.DiskFailed || inHeartbeats || inAnswers
		}
	}
}
