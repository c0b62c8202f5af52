package sasl

// This file caches the public keys with which a server checks the tokens of OAUTHBEARER. They come from the issuer of
// the tokens, or from a local file. An issuer replaces its keys from time to time, and each token names its key by
// an id.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// keySet has the public keys of an issuer (JWKS, RFC 7517). It loads them again when they are old,
// or when a token names an unknown key. Usually Server.KeepKeys notices first that they are old. If a login does, it
// loads them itself.
type keySet struct {
	// url is where the issuer publishes the keys. It is empty if they are in a local file.
	url string
	// read returns the text of the keys, from the URL or the file.
	read func(context.Context) ([]byte, error)
	// refreshInterval is the time between two loads while all is well.
	refreshInterval time.Duration
	// retryBackoff is the time between two loads after a failure, or while tokens name an unknown key. Anyone can send
	// such tokens, and they must not cause a request to the issuer each.
	retryBackoff time.Duration

	// loading is held by whoever decides on a load, and during that load.
	loading sync.Mutex
	// latest is the result of the last load, or nil before the first. Reading it needs no lock.
	latest atomic.Pointer[loadedKeys]
}

// loadedKeys is the result of a load. It is immutable.
type loadedKeys struct {
	keys []jose.JSONWebKey
	// text is the JWKS as it was read. It is nil until a load has succeeded.
	text []byte
	// started is when the load began.
	started time.Time
	// err is set if the load has failed. keys and text are then those of the load before, if there was one.
	err error
}

// matching returns the keys with an id. A token without an id may belong to any key, so the empty id matches all.
// k may be nil.
func (k *loadedKeys) matching(id string) (keys []jose.JSONWebKey) {
	if k == nil {
		return nil
	}
	for _, key := range k.keys {
		if id == "" || key.KeyID == id {
			keys = append(keys, key)
		}
	}
	return keys
}

// findOrLoad returns the keys with an id, after a new load if one is due. If no key matches and the last load has
// failed, it returns that error, because the next load may bring the key.
func (s *keySet) findOrLoad(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	// A login whose key is known does not wait for somebody else's load. Any other does, as that may bring its key.
	// Past these two branches, this login holds the lock.
	keys := s.latest.Load().matching(id)
	if len(keys) == 0 {
		s.loading.Lock()
	} else if !s.loading.TryLock() {
		return keys, nil
	}
	defer s.loading.Unlock()

	if s.loadIsDue(id) {
		// All logins share the result, so one client that gives up must not cancel the load.
		s.reload(context.WithoutCancel(ctx))
	}

	latest := s.latest.Load()
	keys = latest.matching(id)
	if len(keys) == 0 {
		return nil, latest.err
	}
	return keys, nil
}

// loadIsDue reports whether the keys have to be loaded for a token with this key id.
func (s *keySet) loadIsDue(id string) bool {
	latest := s.latest.Load()
	if latest == nil {
		return true
	}

	interval := s.refreshInterval
	if latest.err != nil || len(latest.matching(id)) == 0 {
		interval = s.retryBackoff
	}
	return time.Since(latest.started) >= interval
}

// reload loads the keys and stores the result. After a failure the previous keys stay in use, so that logins outlast an
// outage of the issuer. The caller holds s.loading.
func (s *keySet) reload(ctx context.Context) {
	previous := s.latest.Load()

	next := &loadedKeys{started: time.Now()}
	next.keys, next.text, next.err = s.load(ctx)
	if next.err != nil && previous != nil {
		next.keys = previous.keys
		next.text = previous.text
	}
	s.latest.Store(next)
}

// load reads and parses the keys.
func (s *keySet) load(ctx context.Context) (keys []jose.JSONWebKey, text []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	text, err = s.read(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("load the OAuth signing keys (JWKS): %w", err)
	}
	keys, err = parseKeys(text)
	if err != nil {
		// The text is dropped. Otherwise KeepKeys could save a proxy's error page over the good copy on disk.
		return nil, nil, err
	}
	return keys, text, nil
}
