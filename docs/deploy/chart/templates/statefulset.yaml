{{- $name := include "yakt.name" . }}
{{- $pod := include "yakt.pod" . }}
{{- /* Changed settings restart the pods. A changed list of voters does not: only new nodes read it. */}}
{{- $checksum := print $pod (include "yakt.properties" .) .Values.podLabels .Values.podAnnotations | sha256sum }}
{{- /* A tool that only renders the templates finds nothing here, not even an empty list. */}}
{{- $seesPods := not (empty (lookup "apps/v1" "StatefulSet" .Release.Namespace "")) }}
{{- $strategy := .Values.updateStrategy | default (ternary "RollingUpdate" "OnDelete" $seesPods) }}
{{- if .Values.maintenance }}{{ $strategy = "OnDelete" }}{{ end }}
{{- include "yakt.checkValues" . }}
{{- include "yakt.checkChange" (list . $checksum $strategy) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "yakt.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ int .Values.replicas }}
  ordinals: {start: {{ int .Values.firstNodeId }}}
  # No controller is ready before the others run.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ $strategy }}
    # Without a partition, a deleted pod can return in its old version. OnDelete must remove it.
    rollingUpdate: {{ eq $strategy "OnDelete" | ternary "null" "{partition: 0}" }}
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "yakt.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "yakt.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/pod: {{ quote $checksum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec: {{- $pod | nindent 6 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
