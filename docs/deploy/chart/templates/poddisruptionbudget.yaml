apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "yakt.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "yakt.labels" . | nindent 4 }}
spec:
  # One or two controllers have none to spare.
  maxUnavailable: {{ ge (int .Values.replicas) 3 | ternary 1 0 }}
  # A pod that is not ready must not hold up a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "yakt.selector" . | nindent 6 }}
