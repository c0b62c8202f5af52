{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "yakt.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- merge (include "yakt.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "yakt.selector" . | nindent 6 }}
  endpoints:
    - port: health
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The alerts need one job for each cluster, and two namespaces may have releases of one name.
      relabelings:
        - {targetLabel: job, replacement: {{ .Release.Namespace }}/{{ include "yakt.name" . }}}
{{- end }}
