package risks

import (
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestUsersOnWhichTheClusterDependsAreNamed(t *testing.T) {
	cluster := aclChangeOf("allow peer cluster_action cluster 10.0.0.1, allow ops all cluster, "+
		"allow bob describe cluster, deny bob all cluster", false)
	for name, want := range map[string]string{
		"bob": "", "User:bob": "", "me": " CALLER_LOCKED_OUT", "broker": " BROKERS_LOCKED_OUT", "client": " CONTROLLERS_LOCKED_OUT",
		"root": " PRIVILEGED_USER", "peer": " PRIVILEGED_USER", "ops": " PRIVILEGED_USER",
	} {
		c := UserChange{Name: name, Before: cluster.Before, Security: cluster.Security}
		wantSecurityCodes(t, name+" gets a second mechanism", c.Risks(), "")
		c.Replaces = true
		wantSecurityCodes(t, name, c.Risks(), "PASSWORD_REPLACED!"+want)
		c.Replaces, c.Deletes = false, true
		wantSecurityCodes(t, name, c.Risks(), "PASSWORD_DELETED!"+want)
	}

	cluster.Security.SeesSettings = false
	for _, name := range []string{"bob", "root", "client"} {
		c := UserChange{Name: name, Deletes: true, Before: cluster.Before, Security: cluster.Security}
		wantSecurityCodes(t, name+" with hidden settings", c.Risks(), "PASSWORD_DELETED! NOT_CHECKED")
	}
}

func TestBrokerWithAnUnknownLoginIsNamed(t *testing.T) {
	for id, unchecked := range map[int32]string{1: "", 2: " NOT_CHECKED"} {
		for list, want := range map[string]string{
			"+deny a all cluster, allow * all cluster":  "DENIAL_ADDED!" + unchecked,
			"-allow a all cluster, allow b all cluster": "GRANT_REMOVED!" + unchecked,
			"+allow a all cluster":                      "FIRST_ACL!" + unchecked,
			"+allow a all cluster, allow b all cluster": "",
			"+allow a all t":                            "FIRST_ACL!",
		} {
			c := aclChangeOf(list, false)
			edit := c.Before.Edit()
			edit.Replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}}, 9)
			c.Before = edit.Image()
			wantSecurityCodes(t, list, c.Risks(), want)

			deletion := UserChange{Name: "bob", Deletes: true, Before: c.Before, Security: c.Security}
			wantSecurityCodes(t, "bob", deletion.Risks(), "PASSWORD_DELETED!"+unchecked)
		}
	}
}

func TestUsersOfAClusterWithoutSecurityGetNoWarning(t *testing.T) {
	edit := new(image.Image).Edit()
	edit.Replay(&records.RegisterBroker{BrokerID: 1}, 0) // A dummy broker has no incarnation.
	c := UserChange{Name: "User:bob", Deletes: true, Before: edit.Image(), Security: &Security{SeesSettings: true}}
	wantSecurityCodes(t, "a deletion", c.Risks(), "PASSWORD_DELETED!")
	c.Deletes, c.Creates = false, true
	wantSecurityCodes(t, "a creation", c.Risks(), "USER_NAMED_LIKE_PRINCIPAL!")
}

func TestNewUserWithAnInvisibleCharacterGetsAWarning(t *testing.T) {
	for name, want := range map[string]string{
		"bob\r": "AMBIGUOUS_NAME", "\ufeffbob": "AMBIGUOUS_NAME", "bob ": "AMBIGUOUS_NAME", "Jörg Doe": "",
	} {
		wantSecurityCodes(t, name, UserChange{Name: name, Creates: true}.Risks(), want)
		wantSecurityCodes(t, name+" is deleted", UserChange{Name: name, Deletes: true}.Risks(), "PASSWORD_DELETED!")
	}
}

func TestDeletionWarnsOfOtherUsersOnlyWithoutTransactions(t *testing.T) {
	wantSecurityCodes(t, "old", UserChange{Deletes: true, NoTransactions: true}.Risks(), "OTHER_USERS_MAY_BE_LOST PASSWORD_DELETED!")
	wantSecurityCodes(t, "new", UserChange{Deletes: true}.Risks(), "PASSWORD_DELETED!")
	wantSecurityCodes(t, "no deletion", UserChange{Replaces: true, NoTransactions: true}.Risks(), "PASSWORD_REPLACED!")
}
