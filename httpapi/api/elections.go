package api

// ElectionsRequest is the body of POST /v1/elections.
type ElectionsRequest struct {
	Topic      *string `json:"topic,omitempty" doc:"The topic whose leaders to elect. The default is all topics."`
	Partition  *int32  `json:"partition,omitempty" doc:"One partition of that topic. The default is all its partitions."`
	Unclean    *bool   `json:"unclean,omitempty" doc:"Run unclean elections for offline partitions. They can lose records."`
	AcceptLoss *bool   `json:"acceptLoss,omitempty" doc:"Unless this is true, the elections of unclean or restored are only a dry run."`
	Broker     *int32  `json:"broker,omitempty" doc:"The broker to elect in unclean elections. The default is the replica with the highest epoch, and then the longest log."`

	Restored     *bool `json:"restored,omitempty" doc:"Elect the backup's leaders for the partitions that wait after a restore. That can lose records."`
	IncludeEmpty *bool `json:"includeEmpty,omitempty" doc:"With restored: also elect in partitions that have an empty log, and may have moved."`
}

// IsPreview reports whether the request is a dry run. An unclean election loses records for good, so the caller must accept
// that in so many words.
func (body ElectionsRequest) IsPreview() bool {
	return (isTrue(body.Unclean) || isTrue(body.Restored)) && !isTrue(body.AcceptLoss)
}

// Elections is the response to POST /v1/elections.
type Elections struct {
	DryRun     bool       `json:"dryRun" doc:"If true, nothing has changed, and the other fields say what would happen."`
	Elected    int        `json:"elected" doc:"The number of partitions that got a new leader."`
	Failed     int        `json:"failed" doc:"The number of partitions that needed an election but got no new leader."`
	Partitions []Election `json:"partitions" doc:"Up to 100 successes and 100 failures, in topics that the caller may describe."`
	Waiting    int        `json:"waiting" doc:"The number of failed elections that can be retried once the preferred leader has caught up."`
	WaitMillis int64      `json:"waitMillis" doc:"How many milliseconds to wait before retrying the waiting elections."`
	Slow       int        `json:"slow,omitzero" doc:"How many of the waiting elections only wait for a slow broker. Each retry continues their checks."`

	Offset int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// Election is the outcome for one partition.
type Election struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Elected   bool   `json:"elected" doc:"Whether the election has succeeded, or would in a dry run."`
	Leader    int32  `json:"leader" doc:"The leader after the election, or -1 if there is none."`
	Detail    string `json:"detail" doc:"What is at risk, or why the election has failed."`
}
