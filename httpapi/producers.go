package httpapi

import (
	"net/http"

	"yakt/controller/image"
)

type producerIDsJSON struct {
	NextProducerID int64               `json:"nextProducerId"`
	Blocks         []producerBlockJSON `json:"blocks"`
}

type producerBlockJSON struct {
	BrokerID        int32 `json:"brokerId"`
	ProducerIDStart int64 `json:"producerIdStart"`
	ProducerIDLen   int64 `json:"producerIdLen"`
}

func producerIDs(img *image.Image) producerIDsJSON {
	j := producerIDsJSON{NextProducerID: img.NextProducerID(), Blocks: []producerBlockJSON{}}
	for broker, block := range img.ProducerIDBlocks() {
		j.Blocks = append(j.Blocks, producerBlockJSON{broker, block.First, block.Count})
	}
	return j
}

type allProducerIDsJSON struct {
	Offset int64 `json:"offset"`
	producerIDsJSON
}

// getProducerIDs returns the last block of each broker and the first free id.
func (s *Server) getProducerIDs(w http.ResponseWriter, _ *http.Request) error {
	img := s.config.Controller.Image()
	writeJSON(w, http.StatusOK, allProducerIDsJSON{img.EndOffset(), producerIDs(img)})
	return nil
}

type allocatedBlockJSON struct {
	producerBlockJSON
	Offset int64 `json:"offset"`
}

// registerProducer allocates the next block of producer ids to a broker.
func (s *Server) registerProducer(r *changeRequest, _ noBody) (allocatedBlockJSON, error) {
	id, p := parseBrokerID(pathParameter(r.Request, "broker_id"))
	if p != nil {
		return allocatedBlockJSON{}, p
	}
	a, err := s.config.Controller.AllocateProducerIDsFor(r.ctx, r.caller, id)
	block := producerBlockJSON{id, a.ProducerIDStart, int64(a.ProducerIDLength)}
	return allocatedBlockJSON{block, a.Offset}, manualError(a, err)
}
