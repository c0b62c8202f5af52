{{- define "yakt.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
{{ .Values.image.repository }}:{{ kindIs "string" $tag | ternary $tag (int64 $tag) }}
{{- end }}

{{/* The fields of all pods. */}}
{{- define "yakt.placement" -}}
automountServiceAccountToken: false
# A Service named kafka would add variables such as KAFKA_PORT, which count as settings.
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- end }}

{{/* The fields of all containers. It takes whether the image's own files are read-only. */}}
{{- define "yakt.confinement" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: {{ . }}
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The volumes of each pod that needs the settings of a controller, and their mounts. */}}
{{- define "yakt.volumes" -}}
- {name: config, configMap: {name: {{ include "yakt.name" . }}}}
- {name: tmp, emptyDir: {}}
{{- with .Values.tls.secretName }}
- {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}} # 0440
{{- end }}
{{- end }}

{{- define "yakt.mounts" -}}
- {name: config, mountPath: /mnt/shared/config, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
{{- end }}
{{- end }}

{{/* The spec of a controller's pod. It must not depend on replicas, or growth would restart the pods. */}}
{{- define "yakt.pod" -}}
{{- $apache := and .Values.apacheImage (not .Values.maintenance) -}}
{{ include "yakt.placement" . }}
affinity: {{- toYaml .Values.affinity | nindent 2 }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: {{ .Values.spreadOverNodes }}
    {{- if eq .Values.spreadOverNodes "DoNotSchedule" }}
    # While a drain leaves two nodes, the evicted pod waits rather than join another one.
    minDomains: 3
    {{- end }}
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: {{- include "yakt.selector" . | nindent 8 }}
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "yakt.selector" . | nindent 8 }}
containers:
  - name: yakt
    image: {{ $apache | empty | ternary (include "yakt.image" .) .Values.apacheImage | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    {{- if $apache }}
    readinessProbe:
      tcpSocket: {port: controller}
    {{- else }}
    # It fails in maintenance too, so that such a pod counts as down.
    readinessProbe:
      httpGet: {path: /readyz, port: health}
      periodSeconds: 5
      timeoutSeconds: 5
    {{- end }}
    {{- if .Values.maintenance }}
    args: [idle]
    {{- else if not $apache }}
    args:
      - server
      - --config=/mnt/shared/config/server.properties
      - --advertise=$(POD_NAME).{{ include "yakt.domain" . }}
      - --log-format={{ .Values.logFormat }}
      - --log-level={{ .Values.logLevel }}
      {{- with .Values.metadataVersion }}
      - {{ print "--metadata-version=" . | quote }}
      {{- end }}
      {{- if .Values.takeOver }}
      - --take-over
      {{- end }}
    # /livez succeeds as soon as the port is open, also while the node loads a snapshot or waits
    # for its quorum. So no probe restarts a node that is starting.
    livenessProbe:
      httpGet: {path: /livez, port: health}
      timeoutSeconds: 5
      failureThreshold: 6
    {{- end }}
    env:
      - name: POD_NAME
        valueFrom: {fieldRef: {fieldPath: metadata.name}}
      - name: KAFKA_NODE_ID
        valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
      {{- with .Values.clusterId }}
      - {name: CLUSTER_ID, value: {{ quote . }}}
      {{- end }}
      {{- if not (or .Values.exposeMetrics .Values.serviceMonitor.enabled (include "yakt.opening" .)) }}
      # Unlike a key or a flag, a variable does not stop an older image.
      - {name: YAKT_HEALTH_PROBES_ONLY, value: "true"}
      {{- end }}
      {{- if $apache }}
      - {name: KAFKA_PROCESS_ROLES, value: controller}
      - {name: KAFKA_HEAP_OPTS, value: "-XX:MaxRAMPercentage=50"}
      {{- end }}
      {{- with .Values.env }}{{ toYaml . | nindent 6 }}{{ end }}
    ports:
      - {name: controller, containerPort: {{ int .Values.port }}}
      - {name: health, containerPort: {{ int .Values.healthPort }}}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    {{- include "yakt.confinement" (not $apache) | nindent 4 }}
    volumeMounts:
      - {name: data, mountPath: /var/lib/kafka/data}
      {{- include "yakt.mounts" . | nindent 6 }}
volumes: {{- include "yakt.volumes" . | nindent 2 }}
{{- end }}
