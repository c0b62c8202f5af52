package access

import (
	"math/rand/v2"
	"testing"

	"yakt/controller/image"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

const allowType = 3

func clusterACL(id byte, principal string, permission int8) *records.AccessControlEntry {
	return &records.AccessControlEntry{
		ID: records.UUID{id}, ResourceType: int8(ClusterType), ResourceName: Cluster.Name, PatternType: image.ACLLiteral,
		Principal: principal, Host: wildcard, Operation: int8(Alter), PermissionType: permission,
	}
}

func batchOf(t *testing.T, all ...records.Record) records.Batch {
	t.Helper()
	b := records.NewBatchBuilder(0, 1, 0)
	for _, r := range append(all, &records.NoOp{}) {
		if err := b.Add(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	return b.Batch()
}

// rightsAfter returns the rights of a log with some committed records, and some others after them.
func rightsAfter(t *testing.T, committed, others []records.Record) *image.Image {
	t.Helper()
	b := NewRightsBuilder(new(image.Image))
	if err := b.Add(batchOf(t, committed...), true); err != nil {
		t.Fatal(err)
	}
	if err := b.Add(batchOf(t, others...), false); err != nil {
		t.Fatal(err)
	}
	return b.Rights()
}

// The quorum may have committed any number of the later records, and each such state is the oracle.
func TestRightsAllowOnlyWhatEachPossibleCommitAllows(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	principals := []string{"User:alice", "User:bob", AnyPrincipal}
	alice := Caller{Principal: "User:alice", Host: "10.0.0.1"}

	for range 1000 {
		authorizer := &Authorizer{allowIfNoACL: random.IntN(2) == 0}
		edit := new(image.Image).Edit()
		var log []records.Record
		allowedAfter := []bool{authorizer.allowIfNoACL}
		for range 6 {
			id := byte(1 + random.IntN(3))
			var r records.Record = &records.RemoveAccessControlEntry{ID: records.UUID{id}}
			for acl := range edit.View().ACLs() {
				if acl.ID[0]%4 == id {
					r = &records.RemoveAccessControlEntry{ID: acl.ID}
				}
			}
			if edit.View().ACL(r.(*records.RemoveAccessControlEntry).ID) == nil {
				r = clusterACL(byte(4*(len(log)+1))+id, principals[random.IntN(3)], []int8{allowType, allowType, deny}[random.IntN(3)])
			}
			edit.Replay(r, 0)
			log = append(log, r)
			allowedAfter = append(allowedAfter, authorizer.Allowed(edit.View(), alice, Alter, Cluster))
		}

		known := random.IntN(len(log) + 1)
		withRights := alice
		withRights.Rights = rightsAfter(t, log[:known:known], log[known:])
		got := authorizer.Allowed(new(image.Image), withRights, Alter, Cluster)
		for count := known; count <= len(log); count++ {
			if got && !allowedAfter[count] || known == len(log) && got != allowedAfter[count] {
				t.Fatalf("allowed is %v with %d committed records, and by number of records %v", got, known, allowedAfter)
			}
		}
	}
}

func TestUncommittedACLsOfOthersLeaveAPermission(t *testing.T) {
	rights := rightsAfter(t,
		[]records.Record{clusterACL(1, "User:alice", allowType), clusterACL(2, "User:bob", allowType)},
		[]records.Record{&records.RemoveAccessControlEntry{ID: records.UUID{2}}, clusterACL(3, "User:carol", deny)})
	if !new(Authorizer).Allowed(rights, Caller{Principal: "User:alice"}, Alter, Cluster) {
		t.Error("alice has lost her permission")
	}
}

func TestUncommittedRecordsRevokeCredentialsAndGrantNone(t *testing.T) {
	user := func(key string) records.Record {
		return &records.UserScramCredential{Name: "u", Mechanism: image.ScramSHA512, StoredKey: []byte(key)}
	}
	token := func(expiry int64) records.Record {
		return &records.DelegationToken{TokenID: "t", ExpirationTimestamp: expiry, MaxTimestamp: 100}
	}
	removeUser := &records.RemoveUserScramCredential{Name: "u", Mechanism: image.ScramSHA512}
	removeToken := &records.RemoveDelegationToken{TokenID: "t"}
	type log = []records.Record

	for name, c := range map[string]struct {
		committed, others log
		key               string
		expiry            int64
	}{
		"committed":         {log{user("old"), token(5), user("new"), token(7)}, nil, "new", 7},
		"aborted":           {log{&records.BeginTransaction{}, user("new"), token(7), &records.AbortTransaction{}}, nil, "", 0},
		"created":           {nil, log{user("new"), token(5)}, "", 0},
		"created, deleted":  {nil, log{user("new"), token(5), removeUser, removeToken}, "", 0},
		"deleted":           {log{user("old"), token(5)}, log{removeUser, removeToken}, "", 0},
		"deleted, restored": {log{user("old"), token(5)}, log{removeUser, removeToken, user("old"), token(5)}, "", 0},
		"changed":           {log{user("old"), token(5)}, log{user("new"), token(3)}, "", 3},
		"repeated, renewed": {log{user("old"), token(5)}, log{user("old"), token(7)}, "old", 5},
	} {
		rights := rightsAfter(t, c.committed, c.others)
		key, expiry := "", int64(0)
		if credential, found := rights.ScramCredential("u", image.ScramSHA512); found {
			key = string(credential.StoredKey)
		}
		if token, found := rights.DelegationToken("t"); found {
			expiry = image.TokenExpiry(token)
		}
		if key != c.key || expiry != c.expiry {
			t.Errorf("%s: key %q and expiry %d, want %q and %d", name, key, expiry, c.key, c.expiry)
		}
	}
}

func TestContradictingRecordIsAnError(t *testing.T) {
	if NewRightsBuilder(new(image.Image)).Add(batchOf(t, &records.RemoveAccessControlEntry{}), true) == nil {
		t.Error("the removal of an unknown ACL was accepted")
	}
}

func TestNoRightsDenyWhatTheDefaultAllows(t *testing.T) {
	open := &Authorizer{allowIfNoACL: true}
	from := Caller{Principal: Anonymous, Rights: NoRights()}
	for _, on := range []Resource{Cluster, Topic("t"), Group("g"), DelegationToken("d"), User("User:u")} {
		if open.Allowed(new(image.Image), from, Describe, on) {
			t.Errorf("%v is open", on)
		}
	}

	writer := clusterACL(1, Anonymous, allowType)
	writer.ResourceType, writer.Operation = int8(TopicType), int8(Write)
	if open.decideOnAny(rightsAfter(t, []records.Record{writer}, nil), from, Write, TopicType).Allowed {
		t.Error("an ACL of the image has counted")
	}
}
