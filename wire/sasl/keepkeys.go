package sasl

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"
)

// KeepKeys fetches the issuer's keys for OAUTHBEARER at once, and again whenever they are due,
// until ctx ends. It keeps a copy in dir, which serves if the issuer is down after a restart. It
// returns at once if the server has no keys to fetch.
func (s *Server) KeepKeys(ctx context.Context, dir string, logger *slog.Logger) {
	if s.config.Bearer == nil || s.config.Bearer.keys.url == "" {
		return
	}
	keys := s.config.Bearer.keys
	sum := sha256.Sum256([]byte(keys.url)) // the copy of another issuer must not count
	file := filepath.Join(dir, fmt.Sprintf("jwks-%x.json", sum[:8]))
	saved, _ := os.ReadFile(file) // without a usable copy, logins wait for the issuer
	for failed := false; ; {
		keys.loadIfDue(ctx, saved)
		if last := keys.latest.Load(); last != nil && ctx.Err() == nil {
			if last.err != nil && !failed {
				logger.Warn("cannot fetch the keys for tokens; retrying", "err", last.err, "known_keys", len(last.keys))
			} else if last.err == nil && failed {
				logger.Info("keys for tokens fetched")
			}
			failed = last.err != nil
			if last.text != nil && !bytes.Equal(last.text, saved) {
				saved = last.text
				if err := replaceFile(file, saved); err != nil {
					logger.Warn("cannot keep a copy of the keys for tokens", "err", err)
				}
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// loadIfDue loads the keys unless a login does. It only turns to the saved JWKS after the issuer
// has failed, because a key may have been withdrawn since.
func (s *keySet) loadIfDue(ctx context.Context, saved []byte) {
	if !s.loading.TryLock() {
		return
	}
	defer s.loading.Unlock()
	if s.loadIsDue("") {
		s.reload(ctx)
	}
	if last := *s.latest.Load(); len(last.keys) == 0 {
		last.keys, _ = parseKeys(saved)
		s.latest.Store(&last)
	}
}

// replaceFile leaves the old content or the new one after a crash. Several listeners may share the
// file.
func replaceFile(file string, content []byte) error {
	next, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(next.Name()) // after the rename it does not exist
	_, err = next.Write(content)
	if err := errors.Join(err, next.Sync(), next.Close()); err != nil {
		return err
	}
	return os.Rename(next.Name(), file)
}
