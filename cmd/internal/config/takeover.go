package config

import (
	"cmp"
	"errors"
	"path/filepath"

	"yakt/raftlog/migrate"
)

// useApacheDir notes the directory that the properties name. It runs before -d can replace it.
func (s *Settings) useApacheDir(f Flags) error {
	s.TakeOver, s.AcceptLoss = bool(f.TakeOver), bool(f.AcceptLoss)
	if f.HasProperties() {
		s.ApacheDir = cmp.Or(s.DataDir, kafkaDataDir)
	}
	switch {
	case !s.TakeOver && s.AcceptLoss:
		return errors.New("--accept-loss only overrides a veto during a take-over; add --take-over, or remove it")
	case !s.TakeOver:
	case s.ApacheDir == "":
		return errors.New("--take-over needs the settings of Apache's controller; add --config with its file")
	case migrate.BelongsToYakt(s.ApacheDir): // there is nothing to take over
		s.DataDir = s.ApacheDir
	default:
		s.DataDir = filepath.Join(s.ApacheDir, migrate.InnerFolder)
	}
	return nil
}
