package manifests

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cli/password"
	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi"
	"yakt/httpapi/api"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestExportSelectsByKindAndName(t *testing.T) {
	c := newCluster(t, cmdtest.WithAuthorizer)
	const rights = "quotas: {producerByteRate: 1000000}, authorization: {acls: [{resource: {type: group, name: g}, operations: [Read]}]}"
	c.write("f.yaml", topic("shop.a", "")+topic("shopxa", "")+user("shop", "authentication: {type: tls}, "+rights)+user("pay", rights))
	c.want(0, "apply -f @f.yaml --owner o --yes")
	c.Send("PATCH", "/v1/quotas?clientId=shop", `{"quotas": {"consumer_byte_rate": 1}}`)

	for flags, want := range map[string]string{
		"--name shop.*":                "KafkaTopic",
		"--name shop":                  "KafkaUser KafkaClient",
		"--kind KafkaUsers":            "KafkaUser KafkaUser",
		"--kind acl --name User:pay":   "KafkaClient",
		"--kind acl":                   "KafkaClient KafkaClient",
		"--kind topic,quota --name s*": "KafkaTopic KafkaTopic KafkaClient KafkaClient",
	} {
		out := c.want(0, "manifests "+flags)
		var kinds []string
		for _, match := range regexp.MustCompile(`(?m)^kind: (.*)`).FindAllStringSubmatch(out, -1) {
			kinds = append(kinds, match[1])
		}
		if strings.Join(kinds, " ") != want {
			t.Errorf("%s: want %s, got\n%s", flags, want, out)
		}

		// No selection may look as if the owner had dropped the other parts of a user.
		c.write("part.yaml", out)
		if diff, _ := c.run("diff -f @part.yaml --owner o"); strings.Contains(diff, "\n- ") || strings.Contains(diff, " - ") || strings.Contains(diff, "-> (not set)") {
			t.Errorf("%s: the diff removes something:\n%s", flags, diff)
		}
	}
	c.want(1, "manifests --name nobody", "no object")
	c.want(1, "manifests --kind broker", "unknown")
}

func TestExportLeavesOutWhatNobodyChose(t *testing.T) {
	c := newCluster(t, "")
	c.Send("POST", "/v1/topics", `{"name": "__consumer_offsets"}`)
	c.Send("POST", "/v1/topics", `{"name": "uneven", "numPartitions": 2, "replicationFactor": 2,
		"configs": {"leader.replication.throttled.replicas": "*", "segment.ms": "86400000"}}`)
	c.Send("POST", "/v1/reassignments", `{"partitions": [{"topic": "uneven", "partition": 0, "replicas": [101, 102, 103]}]}`)

	const want = "---\napiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata:\n  name: uneven\nspec:\n  partitions: 2\n  config:\n    segment.ms: 86400000\n"
	if got := c.want(0, "manifests"); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestExportHasNoSecretConfigAndNoAutomaticFactor(t *testing.T) {
	c := newCluster(t, "")
	c.Send("POST", "/v1/topics", `{"name": "a", "replicationFactor": 1}`)
	a, _ := c.Image().TopicByName("a")
	img := c.Image().With([]records.Record{
		&records.Config{ResourceType: image.ConfigTopic, ResourceName: "a", Name: "plugin.token", Value: new("secret")},
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: image.OwnResource, Name: "yakt.balance.policy.growth.topic." + a.ID.String(), Value: new("1 5")},
	})

	everything, _ := httpapi.ParseSelection("", "")
	found, _ := everything.Manifests(img, func(access.Operation, access.Resource) bool { return true })
	if spec := found.Objects.Topics[0]; len(spec.Configs) > 0 || spec.ReplicationFactor != nil || len(found.Notes) != 1 {
		t.Errorf("want no config, no factor and a note, got %+v", found)
	}
}

func TestExportFailsIfAPartCannotBeRead(t *testing.T) {
	c := newCluster(t, openAuthorizer)
	for _, name := range []string{"hidden", "half", "open"} {
		c.Send("POST", "/v1/topics", `{"name": %q}`, name)
	}
	c.allowOnly("TOPIC", "hidden", "CREATE")
	c.allowOnly("TOPIC", "half", "DESCRIBE")
	c.want(1, "manifests --kind topic", "DESCRIBE_CONFIGS", "half")
	if out := c.want(0, "manifests --kind topic --name open,hidden", "open"); strings.Contains(out, "hidden") {
		t.Errorf("got\n%s", out)
	}

	c.allowOnly("CLUSTER", "kafka-cluster", "ALTER")
	c.want(0, "manifests --kind acl")
	c.want(1, "manifests --kind user", "DESCRIBE_CONFIGS")
	c.want(1, "manifests --kind quota", "DESCRIBE_CONFIGS")

	c.allowOnly("CLUSTER", "kafka-cluster", "DESCRIBE_CONFIGS")
	c.Send("DELETE", "/v1/acls?principal=User:ANONYMOUS&operation=ALTER", "")
	c.want(0, "manifests --kind quota")
	c.want(1, "manifests --kind user", "DESCRIBE")
	c.want(1, "manifests --kind acl", "DESCRIBE")
}

// TestExportOfARandomClusterRebuildsIt fills a cluster by the ordinary routes, and compares the images.
func TestExportOfARandomClusterRebuildsIt(t *testing.T) {
	tier.Gate(t)
	random := testenv.Rand()
	for round := range tier.Size(5, 200) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			original := newCluster(t, cmdtest.WithAuthorizer)
			passwords := original.fill(random)
			exported := original.want(0, "manifests")
			original.write("all.yaml", exported)
			original.want(0, "diff -f @all.yaml")
			original.want(0, "backup @backup")
			if fromBackup := original.want(0, "manifests --backup @backup"); fromBackup != exported {
				t.Errorf("the backup gives\n%s\nand the cluster\n%s", fromBackup, exported)
			}

			rebuilt := newCluster(t, cmdtest.WithAuthorizer)
			rebuilt.write("all.yaml", exported)
			var flags []string
			for i, name := range slices.Sorted(maps.Keys(passwords)) {
				rebuilt.write(fmt.Sprint(i), passwords[name])
				flags = append(flags, "--password-file="+name+"="+rebuilt.path(fmt.Sprint(i)))
			}
			const apply = "apply -f @all.yaml --owner o --prune --yes --accept BROKERS_LOCKED_OUT,CONTROLLERS_LOCKED_OUT"
			for _, want := range []string{"Applied", "nothing to change"} {
				if out, code := rebuilt.run(apply, flags...); code != 0 || !strings.Contains(out, want) {
					t.Fatalf("want %q, got\n%s\nfor\n%s", want, out, exported)
				}
			}
			if got, want := rebuilt.facts(passwords), original.facts(passwords); got != want {
				t.Errorf("the rebuilt cluster has\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// fill creates random objects, and returns the passwords of the users.
func (c *cluster) fill(random *rand.Rand) map[string]string {
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	name := func() string {
		return pick("", "", "", "CN=") + pick("shop", "pay", "a.b", "Shop", "a_b", "no", "0755", "1e3", "null", "*", "a,O=b c", "${X}", "a: #b", "ü", "<default>")
	}
	send := func(method, path string, body any) {
		encoded, _ := json.Marshal(body)
		c.Send(method, path, "%s", encoded)
	}

	for i := range 1 + random.IntN(10) {
		configs := map[string]string{}
		for range random.IntN(4) {
			key, value, _ := strings.Cut(pick("retention.ms=-1", "retention.ms=9223372036854775807", "segment.ms=0864000000", "preallocate=TRUE",
				"cleanup.policy=compact, delete", "min.cleanable.dirty.ratio=0.50", "min.insync.replicas=1", "compression.type=zstd"), "=")
			configs[key] = value
		}
		send("POST", "/v1/topics", map[string]any{
			"name":          pick("t", "T", "_t", "-", "t.", "1", "1e") + fmt.Sprint(i),
			"numPartitions": 1 + random.IntN(4), "replicationFactor": 1 + random.IntN(3), "configs": configs,
		})
	}

	passwords := map[string]string{}
	for range random.IntN(6) {
		user := name()
		passwords[user] = "secret of " + user
		send("PUT", "/v1/users/"+url.PathEscape(user), map[string]any{"password": passwords[user], "mechanism": pick(password.SHA256, password.SHA512, password.SHA512)})
	}

	for range random.IntN(25) {
		acl := api.ACLBinding{
			ResourceType: (access.TopicType + access.ResourceType(random.IntN(1+random.IntN(6)))).String(),
			ResourceName: name(), PatternType: pick("LITERAL", "PREFIXED"), Principal: pick("User:", "User:", "User:", "Group:") + name(),
			Host: pick("*", "*", "192.0.2.1", "0:0:0:0:0:0:0:1"), Operation: (access.All + access.Operation(random.IntN(14))).String(),
			PermissionType: pick("ALLOW", "ALLOW", "DENY"),
		}
		if acl.ResourceType == "CLUSTER" {
			acl.ResourceName = access.Cluster.Name
		}
		send("POST", "/v1/acls", acl)
	}

	for range random.IntN(10) {
		user, clientID := "user="+url.QueryEscape(name()), "clientId="+url.QueryEscape(name())
		entity := pick(user, user, clientID, "defaultUser=true", "defaultClientId=true", user+"&"+clientID, user+"&defaultClientId=true",
			"defaultUser=true&"+clientID, "defaultUser=true&defaultClientId=true")
		quota := pick(`"producer_byte_rate": 1048576`, `"consumer_byte_rate": 1e18`, `"request_percentage": 12.5`, `"request_percentage": 50`,
			`"controller_mutation_rate": 1e-7`)
		if random.IntN(5) == 0 {
			entity, quota = pick("ip=192.0.2.1", "defaultIp=true"), `"connection_creation_rate": 10`
		}
		c.Send("PATCH", "/v1/quotas?"+entity, `{"quotas": {%s}}`, quota)
	}
	return passwords
}

// facts lists the objects of a cluster, without their ids.
func (c *cluster) facts(passwords map[string]string) string {
	var all []string
	img := c.Image()
	for t := range img.Topics() {
		first, _ := t.Partition(0)
		all = append(all, fmt.Sprint(t.Name, " ", t.NumPartitions(), len(first.Replicas), maps.Collect(img.Configs(image.ConfigTopic, t.Name))))
	}
	for name, secret := range passwords {
		all = append(all, fmt.Sprint(name, c.hasPassword(name, password.SHA256, secret), c.hasPassword(name, password.SHA512, secret)))
	}
	for credential := range img.ScramCredentials() {
		all = append(all, fmt.Sprint(credential.User, credential.Mechanism))
	}
	for acl := range img.ACLs() {
		all = append(all, fmt.Sprint([]any{acl.ResourceType, acl.ResourceName, acl.PatternType, acl.Principal, acl.Host, acl.Operation, acl.PermissionType}))
	}
	for quota := range img.Quotas() {
		all = append(all, fmt.Sprintf("%q %v", image.QuotaKey(quota.Entity), quota.Values))
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}
