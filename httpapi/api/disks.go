package api

import "yakt/records"

// DiskState is the state of a log directory.
type DiskState string

// The states of a log directory.
const (
	DiskOnline  DiskState = "online"
	DiskFailed  DiskState = "failed"
	DiskUnknown DiskState = "unknown"
)

// DiskList is the response to GET /v1/disks.
type DiskList struct {
	Offset int64 `json:"offset" doc:"The response shows the metadata up to this offset."`
	SizesOrigin
	Disks []LogDirectory `json:"disks" doc:"The log directories, sorted by broker and path."`
}

// LogDirectory is a log directory of a broker.
type LogDirectory struct {
	BrokerID    int32         `json:"brokerId"`
	Path        *string       `json:"path" doc:"The path on that broker. Null if the broker has not told it."`
	DirectoryID *records.UUID `json:"directoryId" doc:"The directory.id in its meta.properties. Null if it cannot be matched with the path."`
	State       DiskState     `json:"state" enum:"online,failed,unknown" doc:"It is unknown while the broker does not answer, unless the metadata shows a failure."`
	Cordoned    bool          `json:"cordoned" doc:"Whether the directory is to get no new replicas."`

	TotalBytes *int64 `json:"totalBytes" doc:"The size of the directory's file system. Null if unknown."`
	FreeBytes  *int64 `json:"freeBytes" doc:"The bytes of that file system that the broker can still use. Null if unknown."`
	Percent    *int   `json:"percent" doc:"The percentage of the file system that is used or reserved. Null if unknown."`
	LogBytes   *int64 `json:"logBytes" doc:"The bytes of all logs in the directory. Null if unknown."`

	NumReplicas       *int `json:"numReplicas" doc:"Its replicas in all topics: as the broker reports them if it is online, or else as the metadata has them. Null if unknown."`
	NumFutureReplicas int  `json:"numFutureReplicas" doc:"The replicas that the broker is copying here from its other directories."`
}

// ReplicaDisk says where a broker stores its replica of a partition.
type ReplicaDisk struct {
	BrokerID  int32     `json:"brokerId"`
	Path      *string   `json:"path" doc:"The path of the replica's log directory. Null if unknown."`
	State     DiskState `json:"state" enum:"online,failed,unknown" doc:"The state of that directory."`
	SizeBytes *int64    `json:"sizeBytes" doc:"The size of the replica. Null if unknown."`
}
