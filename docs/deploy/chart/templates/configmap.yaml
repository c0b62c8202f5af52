apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "yakt.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "yakt.labels" . | nindent 4 }}
data:
  server.properties: |
    controller.quorum.voters={{ include "yakt.voters" . }}
    {{- include "yakt.properties" . | nindent 4 }}
  {{- if .Values.tls.secretName }}
  client.properties: |
    security.protocol=SSL
    {{- include "yakt.stores" . | nindent 4 }}
  {{- end }}
