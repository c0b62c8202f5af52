{{/*
The settings that a controller reads, as YAML. `properties` wins over the chart's lines, and a
variable wins over both. The value of a variable from a Secret is unknown, and proves nothing.
*/}}
{{- define "yakt.settings" -}}
{{- $settings := dict }}
{{- $lines := regexReplaceAll `\\\r?\n[ \t]*` (include "yakt.properties" .) "" | splitList "\n" }}
{{- range $lines }}
  {{- $parts := regexSplit `\s*[=:]\s*|\s+` (trim .) 2 }}
  {{- $_ := set $settings (first $parts) (rest $parts | join "") }}
{{- end }}
{{- range .Values.env }}
  {{- if hasPrefix "KAFKA_" .name }}
    {{- $key := trimPrefix "KAFKA_" .name | lower | replace "_" "." | replace "..." "-" | replace ".." "_" }}
    {{- $_ := set $settings $key (hasKey . "valueFrom" | ternary "(unknown)" (get . "value" | toString | trim)) }}
  {{- end }}
{{- end }}
{{- toYaml $settings }}
{{- end }}

{{/* Says why a pod without credentials could control the cluster or read its traffic. Empty if none could. */}}
{{- define "yakt.opening" -}}
{{- $settings := include "yakt.settings" . | fromYaml }}
{{- $protocols := dict }}
{{- range get $settings "listener.security.protocol.map" | nospace | upper | splitList "," }}
  {{- $_ := set $protocols (splitList ":" . | first) (splitList ":" . | last) }}
{{- end }}
{{- $reasons := list }}
{{- range get $settings "controller.listener.names" | default "CONTROLLER" | nospace | upper | splitList "," | compact }}
  {{- $protocol := get $protocols . | default . }}
  {{- $clientAuth := get $settings (printf "listener.name.%s.ssl.client.auth" (lower .)) | default (get $settings "ssl.client.auth") }}
  {{- if not (has $protocol (list "SSL" "SASL_SSL")) }}
    {{- $reasons = append $reasons (printf "the listener %s has no TLS" .) }}
  {{- else if and (eq $protocol "SSL") (ne (lower $clientAuth) "required") }}
    {{- $reasons = append $reasons (printf "the listener %s demands neither a certificate nor a login" .) }}
  {{- end }}
{{- end }}
{{- if not (has (get $settings "yakt.accept.plaintext" | lower) (list "" "false")) }}
  {{- $reasons = append $reasons "yakt.accept.plaintext admits clients without TLS" }}
{{- end }}
{{- join ", and " $reasons }}
{{- end }}
