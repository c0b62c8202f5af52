{{- define "yakt.checkValues" -}}
{{- if and .Values.tls.combinedKey (not .Values.tls.secretName) }}
{{- fail "tls.combinedKey is an entry of a Secret; name that with tls.secretName" }}
{{- end }}
{{- if and .Values.shrinkFrom (ge (int .Values.replicas) (int .Values.shrinkFrom)) }}
{{- fail "shrinkFrom must be above replicas. If it is left from an earlier change, add --set shrinkFrom=0" }}
{{- end }}
{{- if eq (int .Values.port) (int .Values.healthPort) }}
{{- fail "port and healthPort must differ" }}
{{- end }}
{{- $opening := include "yakt.opening" . }}
{{- if and $opening (not .Values.insecure) }}
{{- $advice := "Set tls.secretName and keep tls.clientAuth=required, or add --set insecure=true if the cluster is to be open" }}
{{- fail (printf "Other pods could take control of this cluster: %s. %s" $opening $advice) }}
{{- end }}
{{- end }}

{{/*
Refuses a change that would cost the running quorum its majority. It takes a list: the root, the
checksum of the new pods, and the update strategy.

A rolling update of parallel pods deletes the last pod whatever the state of the others, and goes on
when that one is ready. So the others must be a majority by themselves. Budgets do not apply to it.
*/}}
{{- define "yakt.checkChange" -}}
{{- $root := first . }}
{{- $checksum := index . 1 }}
{{- $values := $root.Values }}
{{- $name := include "yakt.name" $root }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
  {{- if ne (int (dig "ordinals" "start" 0 .spec)) (int $values.firstNodeId) }}
    {{- fail "firstNodeId cannot change: the new pods would start an empty cluster. Set the previous value" }}
  {{- end }}
  {{- $present := int .spec.replicas }}
  {{- $staying := int (min $present $values.replicas) }}
  {{- $down := list }}
  {{- $others := 0 }}
  {{- $restarts := false }}
  {{- $removed := eq (int $values.shrinkFrom) $present }}
  {{- range $i := until $present }}
    {{- $podName := print $name "-" (add $values.firstNodeId $i) }}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $podName }}
    {{- $ready := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $ready = true }}{{ end }}
    {{- end }}
    {{- if ge $i $staying }}
      {{- $removed = and $removed (not $ready) }}
    {{- else if not $ready }}
      {{- $down = append $down $podName }}
    {{- else }}
      {{- if lt (add1 $i) $staying }}{{ $others = add1 $others }}{{ end }}
      {{- if ne (dig "metadata" "annotations" "checksum/pod" "" $pod) $checksum }}{{ $restarts = true }}{{ end }}
      {{- if and $values.apacheImage (not $values.maintenance) (first $pod.spec.containers).args }}
        {{- fail (print $podName " still serves as YAKt's controller. Run `yakt migrate out` before you set apacheImage") }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if and (lt $staying $present) (not $removed) }}
    {{- $command := include "yakt.quorum" (list $root (print "remove " (add $values.firstNodeId $present -1))) }}
    {{- $advice := "Remove each controller that goes, the highest first: `%s`. When their pods are no longer ready, add --set shrinkFrom=%d" }}
    {{- fail (printf (print "Fewer replicas can cost the quorum its majority. " $advice) $command $present) }}
  {{- end }}
  {{- if and $restarts $down (eq (last $) "RollingUpdate") (le (mul 2 $others) $staying) }}
    {{- $advice := "Wait for that, or add --set updateStrategy=OnDelete and delete those pods to apply the change to them alone" }}
    {{- fail (printf "A rollout can cost the quorum its majority until these pods are ready: %s. %s" (join ", " $down) $advice) }}
  {{- end }}
{{- end }}
{{- end }}
