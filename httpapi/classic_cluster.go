package httpapi

// This file has GET /get_metadata, which answers with the whole image: all metadata at one offset. The JSON has a
// section for each part of the image. The fields have the names of Kafka's metadata records (KIP-746). Lists have the
// order of the image, so equal images produce equal documents. No section contains a secret.

import (
	"encoding/json"
	"iter"
	"maps"
	"net/http"

	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/records"
)

// controllerJSON is the registration of a controller.
type controllerJSON struct {
	ControllerID  int32              `json:"controllerId" doc:"The controller's node.id."`
	IncarnationID records.UUID       `json:"incarnationId" doc:"The incarnation id, which changes with each start of the controller."`
	EndPoints     []endpointJSON     `json:"endPoints" doc:"The listeners that the controller advertises."`
	Features      []api.FeatureRange `json:"features" doc:"The feature levels that the controller supports."`
}

// voterJSON is one member of the quorum.
type voterJSON struct {
	VoterID          int32               `json:"voterId" doc:"The voter's node.id."`
	VoterDirectoryID records.UUID        `json:"voterDirectoryId" doc:"The id of the voter's data directory."`
	Endpoints        []voterEndpointJSON `json:"endpoints" doc:"The listeners at which the voter can be reached."`
}

// voterEndpointJSON is one listener of a voter.
type voterEndpointJSON struct {
	Name string `json:"name"`
	Host string `json:"host"`
	Port uint16 `json:"port"`
}

// configJSON has the configs that are set for one resource, such as a topic or a broker.
type configJSON struct {
	ResourceType int8              `json:"resourceType" doc:"2 is a topic, 4 a broker, 16 a subscription to client metrics, and 32 a group."`
	ResourceName string            `json:"resourceName" doc:"The name or id of the resource. For brokers, an empty name means the cluster-wide default."`
	Configs      map[string]string `json:"configs" doc:"The configs that are set for the resource. Sensitive and unknown configs have the value redacted."`
}

// quotaJSON has the quotas of one entity, such as a user together with a client id.
type quotaJSON struct {
	Entity []quotaEntityJSON  `json:"entity" doc:"The quota entity: a user, client id or IP address, or a user with a client id."`
	Quotas map[string]float64 `json:"quotas" doc:"The entity's quotas by key, such as producer_byte_rate."`
}

// quotaEntityJSON is one part of such an entity.
type quotaEntityJSON struct {
	EntityType string  `json:"entityType" doc:"user, client-id or ip."`
	EntityName *string `json:"entityName" doc:"The user, the client id or the address. Null means the default user, client id or address."`
}

// scramJSON is a SCRAM credential without its salt and keys.
type scramJSON struct {
	Name       string `json:"name" doc:"The name of the user."`
	Mechanism  int8   `json:"mechanism" doc:"1 is SCRAM-SHA-256, and 2 is SCRAM-SHA-512."`
	Iterations int32  `json:"iterations" doc:"The number of rounds with which the password was hashed."`
}

// tokenJSON is a delegation token. Its secret is computed from a config and not part of the image.
type tokenJSON struct {
	TokenID             string   `json:"tokenId" doc:"The id of the token, which its holder sends as the user name."`
	Owner               string   `json:"owner" doc:"The principal that the token authenticates."`
	Requester           string   `json:"requester" doc:"The principal that has asked for the token."`
	Renewers            []string `json:"renewers" doc:"Further principals that may renew the token."`
	IssueTimestamp      int64    `json:"issueTimestamp" doc:"When the token was issued, in milliseconds since 1970."`
	MaxTimestamp        int64    `json:"maxTimestamp" doc:"The time beyond which no renewal extends the token, in milliseconds since 1970."`
	ExpirationTimestamp int64    `json:"expirationTimestamp" doc:"When the token expires unless it is renewed, in milliseconds since 1970."`
}

// positionJSON describes the fields that writePosition streams, for /openapi.json.
type positionJSON struct {
	ClusterID    string `json:"clusterId"`
	ControllerID int32  `json:"controllerId" doc:"The id of the controller that has written the last record of this metadata, or -1 if that is unknown."`
	Offset       int64  `json:"offset" doc:"The response shows the metadata up to this offset."`
	Epoch        int32  `json:"epoch" doc:"The leader epoch of the last record. It grows with each election of a controller."`
	Timestamp    int64  `json:"timestamp" doc:"The time of the last record, in milliseconds since 1970."`
}

// metadataJSON describes the object that writeImage streams, for /openapi.json.
type metadataJSON struct {
	positionJSON
	Features             map[string]int16  `json:"features" doc:"The levels of the features that are on, by name."`
	Voters               []voterJSON       `json:"voters" doc:"The voters of the quorum."`
	Controllers          []controllerJSON  `json:"controllers" doc:"The registered controllers. One that has left the quorum stays until it is unregistered."`
	Brokers              []brokerJSON      `json:"brokers" doc:"All registered brokers, including fenced brokers, sorted by id."`
	Topics               []topicJSON       `json:"topics" doc:"The topics that the caller may describe, sorted by name."`
	ProducerIDs          producerIDsJSON   `json:"producerIds" doc:"The producer ids that have been given to brokers."`
	Configs              []configJSON      `json:"configs" doc:"The resources with dynamic configs that the caller may describe."`
	ClientQuotas         []quotaJSON       `json:"clientQuotas" doc:"The entities with quotas. Empty if the caller lacks DescribeConfigs on the cluster."`
	ACLs                 []json.RawMessage `json:"acls" doc:"Kafka's AccessControlEntryRecords."`
	UserScramCredentials []scramJSON       `json:"userScramCredentials" doc:"The SCRAM users, once for each of their mechanisms, without salts and keys."`
	DelegationTokens     []tokenJSON       `json:"delegationTokens" doc:"The delegation tokens that the caller may describe, without their secrets."`
}

// getMetadata answers with the whole image at one offset.
func (s *Server) getMetadata(w http.ResponseWriter, r *http.Request) error {
	img := s.config.Controller.Image()
	v := s.viewerOf(r)
	stream(w, func(o *objectWriter) { s.writeImage(o, img, v) })
	return nil
}

// writeImage writes all sections of an image, for a caller that may describe the cluster. Topics, configs, quotas and
// tokens need further permissions, so the viewer selects those.
func (s *Server) writeImage(o *objectWriter, img *image.Image, v viewer) {
	s.writePosition(o, img)
	o.field("features", featureLevels(img))
	writeList(o, "voters", votersOf(img))
	writeList(o, "controllers", mapped(img.Controllers(), toController))
	writeList(o, "brokers", mapped(img.Brokers(), toBroker))

	topics := v.visibleTopics(img.Topics())
	writeList(o, "topics", mapped(topics, streamedTopic))
	o.field("producerIds", producerIDs(img))
	writeList(o, "configs", configSets(img, v))

	quotas := v.visibleQuotas(img.Quotas())
	writeList(o, "clientQuotas", mapped(quotas, toQuota))
	writeList(o, "acls", mapped(img.ACLs(), toACL))
	writeList(o, "userScramCredentials", mapped(img.ScramCredentials(), toScram))

	tokens := filtered(img.DelegationTokens(), v.seesToken)
	writeList(o, "delegationTokens", mapped(tokens, toToken))
}

// writePosition writes which cluster an image belongs to, and where in the log it stands.
func (s *Server) writePosition(o *objectWriter, img *image.Image) {
	leader, epoch := s.leaderOf(img)
	o.field("clusterId", s.config.ClusterID)
	o.field("controllerId", leader)
	o.field("offset", img.EndOffset())
	o.field("epoch", epoch)
	o.field("timestamp", img.Timestamp())
}

// leaderOf returns the leader that wrote the last record of an image, or -1 if that is unknown, and its epoch.
func (s *Server) leaderOf(img *image.Image) (id, epoch int32) {
	id, epoch = img.Leader()
	if id >= 0 {
		return id, epoch
	}

	// An image from a checkpoint has the epoch, but lacks the leader. An epoch has only one leader, so the present
	// one is the answer if the epoch still lasts.
	presentLeader, presentEpoch := s.config.Controller.Leader()
	if presentEpoch == epoch {
		return presentLeader, epoch
	}
	return id, epoch
}

// featureLevels returns the finalized feature levels, with kraft.version, which has its own record.
func featureLevels(img *image.Image) map[string]int16 {
	levels := maps.Collect(img.Features())
	kraftVersion := img.KRaftVersion()
	if kraftVersion > 0 {
		levels["kraft.version"] = kraftVersion
	}
	return levels
}

// votersOf returns the members of the quorum, or none if the image has no voter set.
func votersOf(img *image.Image) iter.Seq[voterJSON] {
	return func(yield func(voterJSON) bool) {
		set := img.Voters()
		if set == nil {
			return
		}

		for _, voter := range set.Voters {
			endpoints := []voterEndpointJSON{}
			for _, endpoint := range voter.Endpoints {
				endpoints = append(endpoints, voterEndpointJSON(endpoint))
			}
			if !yield(voterJSON{VoterID: voter.ID, VoterDirectoryID: voter.DirectoryID, Endpoints: endpoints}) {
				return
			}
		}
	}
}

func toController(c *records.RegisterController) controllerJSON {
	return controllerJSON{
		ControllerID:  c.ControllerID,
		IncarnationID: c.IncarnationID,
		EndPoints:     toEndpoints(c.EndPoints),
		Features:      toFeatureRanges(c.Features),
	}
}

// configSets returns the configs of each resource that has any that the viewer may see.
func configSets(img *image.Image, v viewer) iter.Seq[configJSON] {
	resourceTypes := []int8{image.ConfigTopic, image.ConfigBroker, image.ConfigClientMetrics, image.ConfigGroup}
	return func(yield func(configJSON) bool) {
		for _, resourceType := range resourceTypes {
			for name := range img.ConfigResources(resourceType) {
				configs := v.visibleConfigs(img, resourceType, name)
				if len(configs) == 0 {
					continue
				}
				if !yield(configJSON{ResourceType: resourceType, ResourceName: name, Configs: configs}) {
					return
				}
			}
		}
	}
}

func toQuota(q *image.Quota) quotaJSON {
	converted := quotaJSON{Quotas: quotasByKey(q)}
	for _, part := range q.Entity {
		converted.Entity = append(converted.Entity, quotaEntityJSON{EntityType: part.Type, EntityName: part.Name})
	}
	return converted
}

// toACL returns an ACL as the JSON of its record.
func toACL(acl *records.AccessControlEntry) json.RawMessage {
	const recordVersion = 0
	text, err := records.AppendJSON(nil, acl, recordVersion)
	if err != nil {
		panic(err) // This cannot happen, because the image has the record from the log.
	}
	return text
}

func toScram(c *image.ScramCredential) scramJSON {
	return scramJSON{Name: c.User, Mechanism: c.Mechanism, Iterations: c.Iterations}
}

func toToken(t *records.DelegationToken) tokenJSON {
	return tokenJSON{
		TokenID:             t.TokenID,
		Owner:               t.Owner,
		Requester:           t.Requester,
		Renewers:            orEmpty(t.Renewers),
		IssueTimestamp:      t.IssueTimestamp,
		MaxTimestamp:        t.MaxTimestamp,
		ExpirationTimestamp: t.ExpirationTimestamp,
	}
}
