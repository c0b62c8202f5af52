apiVersion: v1
kind: Service
metadata:
  name: {{ include "yakt.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "yakt.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # No controller is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "yakt.selector" . | nindent 4 }}
  ports:
    - {name: controller, port: {{ int .Values.port }}, targetPort: controller}
    - {name: health, port: {{ int .Values.healthPort }}, targetPort: health}
