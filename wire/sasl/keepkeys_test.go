package sasl

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

func TestKeysOutlastAnOutageOfTheIssuer(t *testing.T) {
	i, dir := newIssuer(t), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var published atomic.Int32 // keys; 0: the issuer is down
		start := func(url string) *Server {
			s := bearerServer(t, map[string]string{
				keysURL: url, expectedIssuer: "https://i", expectedAudience: "kafka",
			})
			s.config.Bearer.keys.read = func(context.Context) ([]byte, error) {
				if count := published.Load(); count > 0 {
					return i.published(t, int(count)), nil
				}
				return nil, errors.New("unreachable")
			}
			go s.KeepKeys(t.Context(), dir, slog.New(slog.DiscardHandler), func(string, error) {})
			synctest.Wait()
			return s
		}
		check := func(when string, s *Server, want bool) {
			t.Helper()
			if _, err := s.BearerToken(t.Context(), sign(t, jose.ES256, i.keys[1], claims(nil))); (err == nil) != want {
				t.Errorf("%s: %v", when, err)
			}
		}
		first := start("https://i/keys")
		check("without any keys", first, false)
		published.Store(2)
		time.Sleep(time.Minute)
		published.Store(0)
		check("the issuer was up, but nobody logged in", first, true)
		check("after a restart", start("https://i/keys"), true)
		check("with another issuer", start("https://j/keys"), false)
		published.Store(1)
		check("the key was withdrawn before a restart", start("https://i/keys"), false)
	})
}

func TestAResponseWithoutKeysDoesNotReplaceTheirCopy(t *testing.T) {
	const url = "https://i/keys"
	dir := t.TempDir()
	file := keyCopyFile(dir, url)
	good := newIssuer(t).published(t, 2)
	if err := os.WriteFile(file, good, 0o600); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		s := bearerServer(t, map[string]string{keysURL: url, expectedIssuer: "https://i", expectedAudience: "kafka"})
		s.config.Bearer.keys.read = func(context.Context) ([]byte, error) {
			return []byte("<html>down for maintenance</html>"), nil
		}
		go s.KeepKeys(t.Context(), dir, slog.New(slog.DiscardHandler), func(string, error) {})
		synctest.Wait()
	})

	if kept, err := os.ReadFile(file); err != nil || !bytes.Equal(kept, good) {
		t.Errorf("the copy is now %q, %v", kept, err)
	}
}
