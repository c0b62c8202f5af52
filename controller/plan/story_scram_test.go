package plan

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

func init() { storyCommands["alter-scram"] = (*story).cmdAlterScram }

// alter-scram, then lines "delete USER MECHANISM" or "upsert USER MECHANISM ITERATIONS [PASSWORD]":
// sends AlterUserScramCredentials. The user "-" has an empty name. The salted password is the text
// itself, by default "salted", and "-" for none.
func (s *story) cmdAlterScram(d *datadriven.TestData) string {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, l := range lines(d) {
		var op, user, password string
		var mechanism int8
		var iterations int32
		if _, err := fmt.Sscan(l+" 0 salted", &op, &user, &mechanism, &iterations, &password); err != nil {
			d.Fatalf(s.tb, "%s: %v", l, err)
		}
		user, password = strings.Trim(user, "-"), strings.Trim(password, "-")
		if op == "delete" {
			req.Deletions = append(req.Deletions,
				kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user, Mechanism: mechanism})
			continue
		}
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: user, Mechanism: mechanism, Iterations: iterations,
			Salt: []byte("salt"), SaltedPassword: []byte(password),
		})
	}
	r := request(s, AlterUserScramCredentials, req)
	var out string
	for _, a := range r.Response.(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
		out += line(a.User, a.ErrorCode, a.ErrorMessage)
	}
	return out + s.result(Result{Records: r.Records})
}

// TestScramKeysEqualApaches compares the keys with those of Apache Kafka 4.3.0's controller.
func TestScramKeysEqualApaches(t *testing.T) {
	const password = "ABCDEFGHIJKLMNOPQRSTUVWXYZ012345"
	for _, want := range []struct {
		mechanism      int8
		password       string
		stored, server string
	}{
		{
			image.ScramSHA256, password,
			"f8e87419fa21188aa3c5f684f6ea53a5887fa18bbd55c379fd0c58c15b37be58",
			"297c8ffb03eb2931f376e9c4742cf222c09fad59372db90724c3c0165bdd617c",
		},
		{
			image.ScramSHA512, password + password,
			"f5c26f381f36ea205da3f052b0dec456f0e677e1a9b397067039a45e6920d573" +
				"75c96b60a7912226d87ae7fdb3745511fafd641c022fcc78c6524ed50dc0eda7",
			"3d0b9db5dc51cf6522fbe04ea29c69054acee42e1aa5deef412af253a8cd889c" +
				"ee40dbc783e9bd4391de424447a783ba1873007ba17d6dc3dbe38c529eb1d449",
		},
	} {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: "alice", Mechanism: want.mechanism, Iterations: 4096, SaltedPassword: []byte(want.password),
		}}
		r := request(newStory(t), AlterUserScramCredentials, req).Records[0].(*records.UserScramCredential)
		stored, server := hex.EncodeToString(r.StoredKey), hex.EncodeToString(r.ServerKey)
		if stored != want.stored || server != want.server {
			t.Errorf("mechanism %d has the keys %s and %s", want.mechanism, stored, server)
		}
	}
}
