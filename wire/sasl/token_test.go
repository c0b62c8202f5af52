package sasl

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestClientGetsItsToken gets a token from a file, and from an issuer by the client's secret.
func TestClientGetsItsToken(t *testing.T) {
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		known := secret == "client-secret" || secret == "a%2Bb"
		if id != "yakt" || !known || r.FormValue("grant_type") != "client_credentials" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "of-%s", "token_type": "bearer", "expires_in": 60}`, r.FormValue("scope"))
	}))
	issuer.Config.ErrorLog = log.New(io.Discard, "", 0)
	issuer.StartTLS()
	defer issuer.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})
	trust := `ssl.truststore.type=PEM ssl.truststore.certificates="` + strings.ReplaceAll(string(ca), "\n", `\n`) + `"`
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("of-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, options string
		properties    map[string]string
		want, problem string
	}{
		{"file", `extension_team="a"`, map[string]string{tokenURL: "file://" + file, allowedURLs: "file://" + file},
			"n,,\x01auth=Bearer of-file\x01team=a\x01\x01", ""},
		{"keys", trust, map[string]string{
			tokenURL: issuer.URL, clientID: "yakt", clientSecret: "client-secret", tokenScope: "kafka",
		}, "n,,\x01auth=Bearer of-kafka\x01\x01", ""},
		{"options", trust + ` clientId="yakt" clientSecret="client-secret" scope="old"`,
			map[string]string{tokenURL: issuer.URL}, "n,,\x01auth=Bearer of-old\x01\x01", ""},
		{"secret as it is", trust, map[string]string{
			tokenURL: issuer.URL, clientID: "yakt", clientSecret: "a%2Bb", tokenScope: "a b",
		}, "n,,\x01auth=Bearer of-a b\x01\x01", ""},
		{"encoded secret", trust, map[string]string{
			tokenURL: issuer.URL, clientID: "yakt", clientSecret: "a+b", tokenScope: "a&b", urlEncode: "true",
		}, "n,,\x01auth=Bearer of-a&b\x01\x01", ""},
		{"encoding turned off", trust, map[string]string{
			tokenURL: issuer.URL, clientID: "yakt", clientSecret: "a+b", urlEncode: "false",
		}, "", "401"},
		{"wrong secret", trust, map[string]string{tokenURL: issuer.URL, clientID: "yakt", clientSecret: "guess"},
			"", "401"},
		{"another CA", "", map[string]string{tokenURL: issuer.URL, clientID: "yakt", clientSecret: "client-secret"},
			"", "certificate"},
		{"forbidden file", "", map[string]string{tokenURL: "file://" + file}, "", "not allowed"},
		{"plain text", "", map[string]string{tokenURL: "http://issuer"}, "", "not allowed"},
		{"no URL", "", nil, "", "missing"},
		{"no secret", trust, map[string]string{tokenURL: issuer.URL, clientID: "yakt"}, "", "no id or secret"},
	} {
		properties := map[string]string{
			"sasl.mechanism": OAuthBearer, "sasl.jaas.config": bearerModule + " required " + test.options + ";",
		}
		for key, value := range test.properties {
			properties[key] = value
		}
		var first []byte
		login, err := NewLogin(properties)
		if err == nil {
			_, first, err = login.Start()
		}
		if string(first) != test.want || (err == nil) != (test.problem == "") ||
			err != nil && !strings.Contains(err.Error(), test.problem) {
			t.Errorf("%s: got %q, %v", test.name, first, err)
		}
		if err != nil && strings.Contains(err.Error(), "client-secret") {
			t.Errorf("%s: the error has the secret: %v", test.name, err)
		}
	}
}

func TestConnectionsShareATokenForHalfOfItsLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var issued int
		var failure error
		token := cacheToken(func(context.Context) (string, time.Duration, error) {
			issued++
			time.Sleep(time.Second)
			return fmt.Sprint(issued), time.Minute, failure
		})
		want := func(text string, failure error) {
			var connections sync.WaitGroup
			for range 10 {
				connections.Go(func() {
					if got, err := token(t.Context()); got != text || err != failure {
						t.Errorf("got %s, %v; want %s, %v", got, err, text, failure)
					}
				})
			}
			connections.Wait()
		}
		want("1", nil)
		time.Sleep(29 * time.Second)
		want("1", nil)
		time.Sleep(time.Second)
		failure = io.EOF
		want("2", io.EOF)
		time.Sleep(time.Second)
		failure = nil
		want("3", nil)
	})
}
