{{/* The name of all objects. A StatefulSet adds eleven characters to it, in a label of at most 63. */}}
{{- define "yakt.name" -}}
{{- contains "yakt" .Release.Name | ternary .Release.Name (print .Release.Name "-yakt") | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "yakt.selector" -}}
app.kubernetes.io/name: yakt
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "yakt.labels" -}}
{{ include "yakt.selector" . }}
app.kubernetes.io/component: controller
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* What follows a pod's name in its address. */}}
{{- define "yakt.domain" -}}
{{ include "yakt.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ int .Values.port }}
{{- end }}

{{- define "yakt.voters" -}}
{{- range $i := until (int .Values.replicas) -}}
{{- $id := add $i $.Values.firstNodeId -}}
{{ if $i }},{{ end }}{{ $id }}@{{ include "yakt.name" $ }}-{{ $id }}.{{ include "yakt.domain" $ }}
{{- end -}}
{{- end }}

{{- define "yakt.servers" -}}
{{ regexReplaceAll "[0-9]+@" (include "yakt.voters" .) "" }}
{{- end }}

{{/* The command `yakt quorum SUBCOMMAND` in the first pod. It takes a list: the root and the subcommand. */}}
{{- define "yakt.quorum" -}}
{{- $root := first . -}}
{{- $pod := printf "%s-%d" (include "yakt.name" $root) (int $root.Values.firstNodeId) -}}
kubectl exec -n {{ $root.Release.Namespace }} {{ $pod }} -- yakt quorum {{ last . }}
{{- print " --server " $pod "." (include "yakt.domain" $root) }}
{{- if $root.Values.tls.secretName }} --command-config /mnt/shared/config/client.properties{{ end }}
{{- end }}

{{- define "yakt.stores" -}}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/kafka/secrets/ca.crt
ssl.keystore.type=PEM
{{- if .Values.tls.combinedKey }}
ssl.keystore.location=/etc/kafka/secrets/{{ .Values.tls.combinedKey }}
{{- else }}
config.providers=dir
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
ssl.keystore.key=${dir:/etc/kafka/secrets:tls.key}
ssl.keystore.certificate.chain=${dir:/etc/kafka/secrets:tls.crt}
{{- end }}
{{- end }}

{{/* The settings besides the list of voters. */}}
{{- define "yakt.properties" -}}
process.roles=controller
controller.listener.names=CONTROLLER
listeners=CONTROLLER://:{{ int .Values.port }}
yakt.health.address=:{{ int .Values.healthPort }}
log.dirs=/var/lib/kafka/data
{{- with .Values.hostNames }}
yakt.http.host.names={{ join "," . }}
{{- end }}
{{- if .Values.tls.secretName }}
listener.security.protocol.map=CONTROLLER:SSL
ssl.client.auth={{ .Values.tls.clientAuth }}
{{ include "yakt.stores" . }}
{{- end }}
{{- with .Values.properties }}
{{ . }}
{{- end }}
{{- end }}
