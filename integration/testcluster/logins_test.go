package testcluster

import (
	"crypto/pbkdf2"
	"crypto/sha512"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

// TestLoginSeesEachAcknowledgedChangeOfItsUser logs in at a standby as soon as the active controller has stored a password.
func TestLoginSeesEachAcknowledgedChangeOfItsUser(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	cluster := startQuorum(t, yakttest.Options{Users: map[string]string{"root": "secret"}})
	addrs, leader := cluster.Addrs(), int(cluster.Leader())-1
	standbyFor := func(round int) string { return addrs[(leader+1+round%2)%3] }

	atLeader, err := harness.Login{User: url.UserPassword("root", "secret")}.Connect(t.Context(), addrs[leader], "test")
	if err != nil {
		t.Fatal(err)
	}
	defer atLeader.Close()
	store := func(user, password string) {
		const sha512Mechanism, iterations = 2, 4096
		salt := []byte("salt")
		salted, _ := pbkdf2.Key(sha512.New, password, salt, iterations, sha512.Size)
		resp, err := atLeader.Request(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: user, Mechanism: sha512Mechanism, Iterations: iterations, Salt: salt, SaltedPassword: salted},
		}})
		if err != nil || resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode != 0 {
			t.Fatalf("store %s: %+v, %v", user, resp, err)
		}
	}

	// The connection is open before the change, so that the login follows it as closely as possible.
	storeAndLogIn := func(addr, user, password string) {
		conn, err := harness.DialKafka(t.Context(), addr, "test")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		store(user, password)
		if err := conn.LogIn(t.Context(), scram.Auth{User: user, Pass: password}.AsSha512Mechanism()); err != nil {
			t.Fatalf("%s with the password %s: %v", user, password, err)
		}
	}
	for round := range tier.Size(30, 5000) {
		storeAndLogIn(standbyFor(round), fmt.Sprint("user-", round), "first")
	}
	for round := range tier.Size(10, 500) {
		storeAndLogIn(standbyFor(round), fmt.Sprint("user-", round), "second")
	}

	for round := range tier.Size(10, 500) {
		user := fmt.Sprint("http-", round)
		store(user, "first")
		resp, err := http.Get(fmt.Sprintf("http://%s:first@%s/v1/features", user, standbyFor(round)))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s got %s", user, resp.Status)
		}
	}
}
