package manifest

// This file decides by its kind whether an object is read, skipped or refused. An object that is skipped by mistake would be
// pruned, so all that resembles a known kind is refused.

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"
)

const (
	strimziGroup = "kafka.strimzi.io"
	ownGroup     = "yakt"

	strimziVersion = strimziGroup + "/v1"
	ownVersion     = ownGroup + "/v1"
	// coreVersion is that of the kinds which Kubernetes has itself.
	coreVersion = "v1"

	kindTopic  = "KafkaTopic"
	kindUser   = "KafkaUser"
	kindClient = "KafkaClient"
	kindSecret = "Secret"
	kindList   = "List"

	clusterLabel      = "strimzi.io/cluster"
	managedAnnotation = "strimzi.io/managed"
	pauseAnnotation   = "strimzi.io/pause-reconciliation"
)

var (
	strimziVersions = []string{strimziVersion, strimziGroup + "/v1beta2", strimziGroup + "/v1beta1", strimziGroup + "/v1alpha1"}
	strimziKinds    = []string{kindTopic, kindUser, kindTopic + kindList, kindUser + kindList}

	// ownSubjects matches a kind that sounds as if it described topics, users or their rights.
	ownSubjects = regexp.MustCompile(`(?i)topic|user|acl|quota`)
	// validKind matches what Kubernetes allows as a kind.
	validKind = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w-]{1,63}$`) })
)

// readObject reads the top of a document, or an item of a list.
func (d *decoder) readObject(n *yaml.Node) {
	if n.Kind == yaml.SequenceNode {
		d.readItems(n)
		return
	}
	if isNull(n) {
		return
	}

	d.nearPassword = true // The object may be a Secret.
	top := d.mapping(n, "an object")
	d.nearPassword = false
	if top == nil {
		return
	}

	mistakesBefore := len(d.mistakes)
	version := d.name(top.get("apiVersion"), "apiVersion")
	kind := d.name(top.get("kind"), "kind")
	isStrimzi := slices.Contains(strimziVersions, version) && slices.Contains(strimziKinds, kind)
	switch {
	case len(d.mistakes) > mistakesBefore:
	case isStrimzi && kind == kindTopic:
		d.readKnown(n, top, kind, d.readTopic)
	case isStrimzi && kind == kindUser:
		d.readKnown(n, top, kind, d.readUser)
	case version == ownVersion && kind == kindClient:
		d.readKnown(n, top, kind, d.readClient)
	case version == coreVersion && kind == kindSecret:
		d.keepSecret(n, top)
	case isStrimzi, kind == kindList:
		d.checkKeys(top, "a list", "apiVersion", "kind", "metadata", "items")
		d.readItems(top.get("items"))
	default:
		d.skipOrRefuse(n, top, version, kind)
	}
}

func (d *decoder) readItems(list *yaml.Node) {
	for _, item := range d.list(list, "items") {
		d.readObject(item)
	}
}

// skipOrRefuse handles an object whose version and kind are not a known pair.
func (d *decoder) skipOrRefuse(n *yaml.Node, top fields, version, kind string) {
	group, _, _ := strings.Cut(version, "/")
	isNearStrimzi := nearest(group, strimziGroup) != ""
	meant := nearest(kind, append([]string{kindClient}, strimziKinds...)...)
	if meant == "" && (version == coreVersion || version == "" || kind == kindSecret && nearest(version, coreVersion) != "") {
		meant = nearest(kind, kindSecret, kindList)
	}

	looksLikeObject := top.get("metadata") != nil || top.get("spec") != nil || top.get("items") != nil
	switch {
	case kind == "" && (isNearStrimzi || group == ownGroup || looksLikeObject):
		d.refuse(n, "this object lacks the field kind; add it, or remove a line of --- within the object")
	case meant != "" && meant != kind:
		d.refuse(top.get("kind"), "the kind%s is unknown; write %s", d.quoted(kind), meant)
	case meant != "":
		d.refuse(n, "a %s cannot have the apiVersion%s; write %s, or leave out the files of other tools", kind, d.quoted(version), versionOf(kind))
	case isNearStrimzi && group != strimziGroup:
		d.refuse(top.get("apiVersion"), "the group%s is unknown; write %s", d.quoted(group), strimziGroup)
	case kind == "": // It is a file such as Helm's values.yaml.
		d.skipped = append(d.skipped, "without a kind")
	case !validKind().MatchString(kind), group == ownGroup, group == strimziGroup && ownSubjects.MatchString(kind):
		d.refuse(top.get("kind"), "the kind%s is unknown; use %s, %s or %s", d.quoted(kind), kindTopic, kindUser, kindClient)
	default:
		d.skipped = append(d.skipped, kind)
	}
}

// versionOf returns the newest apiVersion of a known kind.
func versionOf(kind string) string {
	switch kind {
	case kindClient:
		return ownVersion
	case kindSecret, kindList:
		return coreVersion
	}
	return strimziVersion
}

// metadata has what counts of the field of that name.
type metadata struct {
	name, namespace string
	// cluster is the value of clusterLabel, or "".
	cluster   string
	unmanaged bool
}

// metadataKeys are the fields of Kubernetes' ObjectMeta. The output of kubectl has most of them.
var metadataKeys = []string{
	"name", "namespace", "labels", "annotations", "uid", "resourceVersion", "generation", "generateName", "creationTimestamp",
	"deletionTimestamp", "deletionGracePeriodSeconds", "finalizers", "ownerReferences", "managedFields", "selfLink", "clusterName",
}

// readKnown reads an object that has metadata and a spec.
func (d *decoder) readKnown(n *yaml.Node, top fields, kind string, readSpec func(o *object, spec *yaml.Node)) {
	d.checkKeys(top, "a "+kind, "apiVersion", "kind", "metadata", "spec", "status")
	o := &object{at: d.position(n.Line), kind: kind}
	if meta := d.required(n, top, "a "+kind, "metadata"); meta != nil {
		o.metadata = d.readMetadata(meta)
	}
	readSpec(o, top.get("spec"))
	if o.name != "" {
		d.objects = append(d.objects, o)
	}
}

func (d *decoder) readMetadata(n *yaml.Node) metadata {
	all := d.record(n, "metadata", metadataKeys...)
	labels := d.mapping(all.get("labels"), "labels")
	annotations := d.mapping(all.get("annotations"), "annotations")

	// A topic whose release is overlooked stays with its owner, and is pruned once its file is gone.
	if misplaced := labels.get(managedAnnotation); misplaced != nil {
		d.refuse(misplaced, "%s is no label; move it to the annotations", managedAnnotation)
	}
	for _, f := range annotations {
		if key := f.key.Value; key != managedAnnotation && nearest(key, managedAnnotation) != "" {
			d.refuse(f.key, "the annotation%s is unknown; write %s", d.quoted(key), managedAnnotation)
		}
	}
	if pause := annotations.get(pauseAnnotation); d.isTrue(pause, pauseAnnotation) {
		d.refuse(pause, "an apply cannot pause an object; remove the annotation, or release the object with %s: \"false\"", managedAnnotation)
	}

	return metadata{
		name:      d.name(d.required(n, all, "metadata", "name"), "metadata.name"),
		namespace: namespaceIn(all),
		cluster:   d.name(labels.get(clusterLabel), clusterLabel),
		unmanaged: d.choice(annotations.get(managedAnnotation), managedAnnotation, "true", "false") == "false",
	}
}

// namespaceIn returns the namespace in some metadata, or "". It only tells objects apart, so any text will do.
func namespaceIn(meta fields) string {
	if n := meta.get("namespace"); !isNull(n) {
		return n.Value
	}
	return ""
}
