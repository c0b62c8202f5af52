package shadow

// The cluster's ACLs do not apply to a shadow's readers. So the shadow of a secured cluster answers only those who have its token.

import (
	"fmt"

	"yakt/cmd/internal/connect/shadowtoken"
)

// createTokens fills s.tokens, if the shadow demands any. The data directory must be locked. withdraw ends the commands' token.
func (s *shadow) createTokens() (withdraw func(), err error) {
	nothing := func() {}
	if !s.DemandsToken {
		return nothing, nil
	}

	lasting, err := shadowtoken.Lasting(s.DataDir)
	if err != nil {
		return nil, fmt.Errorf("--data-dir: %w", err)
	}
	s.tokens = []string{lasting}

	forCommands, withdraw, err := shadowtoken.Publish(s.Listener.Addr())
	if err != nil {
		s.Logger.Warn("commands cannot find this shadow's token", "err", err,
			"advice", "set "+shadowtoken.Variable+" to the content of the file "+shadowtoken.File+" in --data-dir")
		return nothing, nil
	}
	s.tokens = append(s.tokens, forCommands)
	return withdraw, nil
}
