package sasl

// This file keeps the public keys for OAUTHBEARER at hand for times when their issuer is down. It fetches them before
// a login needs them, and keeps a copy on disk. Otherwise a node would have no keys if it restarts during such an
// outage, or if nobody has logged in before it.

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

	"yakt/records/sleep"
)

// keyPollInterval is how often KeepKeys looks whether a load is due, and whether a login has loaded new keys.
const keyPollInterval = time.Second

// KeepKeys fetches the issuer's keys for OAUTHBEARER at once, and again whenever they are due,
// until ctx ends. It keeps a copy in dir, which serves if the issuer is down after a restart. It
// returns at once if the server has no keys to fetch.
//
// It tells onTask in each round whether the keys are fetched and stored; err is nil if they are.
// onTask must not block.
func (s *Server) KeepKeys(ctx context.Context, dir string, logger *slog.Logger, onTask func(task string, err error)) {
	if s.config.Bearer == nil || s.config.Bearer.keys.url == "" {
		return
	}
	keys := s.config.Bearer.keys

	keeper := keyKeeper{logger: logger, file: keyCopyFile(dir, keys.url)}
	keeper.saved, _ = os.ReadFile(keeper.file) // Without a usable copy, logins wait for the issuer.

	for {
		keys.loadIfDue(ctx, keeper.saved)

		// A load that the end of ctx has cut short is no outage of the issuer.
		latest := keys.latest.Load()
		if latest != nil && ctx.Err() == nil {
			keeper.logOutage(latest)
			keeper.saveIfChanged(latest.text)
			onTask("fetch the OAuth signing keys", latest.err)
			onTask("store a copy of the OAuth signing keys", keeper.saveErr)
		}

		if !sleep.For(ctx, keyPollInterval) {
			return
		}
	}
}

// keyCopyFile returns the file for the copy of the keys from a URL. Its name has a digest of the URL, so that the keys
// of a former issuer do not count once the URL has changed.
func keyCopyFile(dir, url string) string {
	digest := sha256.Sum256([]byte(url))
	return filepath.Join(dir, fmt.Sprintf("jwks-%x.json", digest[:8]))
}

// keyKeeper is what KeepKeys remembers from one round to the next.
type keyKeeper struct {
	logger *slog.Logger
	// file has the copy of the keys.
	file string
	// saved is the text that was last read from the file, or was to be written to it.
	saved []byte
	// saveErr is the error of the last write, or nil.
	saveErr error
	// failing says that the last load has failed, and that the log has a warning about it.
	failing bool
}

// logOutage logs one line when loads begin to fail, and one when they work again.
func (k *keyKeeper) logOutage(latest *loadedKeys) {
	failing := latest.err != nil
	switch {
	case failing && !k.failing:
		k.logger.Warn("cannot fetch the OAuth signing keys (JWKS); retrying", "err", latest.err, "known_keys", len(latest.keys))
	case !failing && k.failing:
		k.logger.Info("OAuth signing keys fetched")
	}
	k.failing = failing
}

// saveIfChanged writes a new text of the keys to the file. It repeats a failed write, but logs only the first failure.
func (k *keyKeeper) saveIfChanged(text []byte) {
	hasFailed := k.saveErr != nil
	if text == nil || (bytes.Equal(text, k.saved) && !hasFailed) {
		return
	}

	k.saved = text
	k.saveErr = replaceFile(k.file, text)
	if k.saveErr != nil && !hasFailed {
		k.logger.Warn("cannot keep a copy of the OAuth signing keys on disk, "+
			"so OAuth logins may fail after a restart while the issuer is down", "err", k.saveErr)
	}
}

// loadIfDue loads the keys if that is due, unless a login is loading them. If there are no keys even then, it takes
// those of saved, the copy on disk. It only does so after the issuer has failed, because a key may have been withdrawn
// since the copy was made.
func (s *keySet) loadIfDue(ctx context.Context, saved []byte) {
	if !s.loading.TryLock() {
		return
	}
	defer s.loading.Unlock()

	const anyKeyID = ""
	if s.loadIsDue(anyKeyID) {
		s.reload(ctx)
	}

	latest := s.latest.Load()
	if len(latest.keys) == 0 {
		// The result keeps the error of the load, so the issuer is still asked again after the back-off.
		fallback := *latest
		fallback.keys, _ = parseKeys(saved) // An unusable copy has no keys.
		s.latest.Store(&fallback)
	}
}

// replaceFile writes a file so that a crash leaves the old content or the new one. Several listeners may share the
// file, so each call has a temporary file of its own.
func replaceFile(file string, content []byte) error {
	temporary, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(temporary.Name()) // This cleans up after a failure. After the rename there is no such file.

	_, writeErr := temporary.Write(content)
	syncErr := temporary.Sync()
	closeErr := temporary.Close()
	if err := errors.Join(writeErr, syncErr, closeErr); err != nil {
		return err
	}
	return os.Rename(temporary.Name(), file)
}
