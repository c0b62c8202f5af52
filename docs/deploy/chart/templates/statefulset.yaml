{{- $name := include "yakt.name" . }}
{{- if and .Values.tls.combinedKey (not .Values.tls.secretName) }}
{{- fail "tls.combinedKey is an entry of a Secret; name that with tls.secretName" }}
{{- end }}
{{- if and .Values.shrinkFrom (ge (int .Values.replicas) (int .Values.shrinkFrom)) }}
{{- fail "shrinkFrom must be above replicas. If it is left from an earlier change, add --set shrinkFrom=0" }}
{{- end }}
{{- if eq (int .Values.port) (int .Values.healthPort) }}
{{- fail "port and healthPort must differ" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $present := int .spec.replicas }}
{{- if and (lt (int $.Values.replicas) $present) (ne (int $.Values.shrinkFrom) $present) }}
{{- $command := include "yakt.quorum" (list $ (print "remove " (add $.Values.firstNodeId $present -1))) }}
{{- $advice := "Remove each controller that goes, the highest first: `%s`. Then add --set shrinkFrom=%d" }}
{{- fail (printf (print "Fewer replicas can cost the quorum its majority. " $advice) $command $present) }}
{{- end }}
{{- if ne (int (dig "ordinals" "start" 0 .spec)) (int $.Values.firstNodeId) }}
{{- fail "firstNodeId cannot change: the new pods would start an empty cluster. Set the previous value" }}
{{- end }}
{{- end }}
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
  # No controller is ready before the others run. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "yakt.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "yakt.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        # Changed settings restart the pods. A changed list of voters does not: only new nodes read it.
        checksum/properties: {{ include "yakt.properties" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      # A Service named kafka would add variables such as KAFKA_PORT, which count as settings.
      enableServiceLinks: false
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spreadOverNodes }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "yakt.selector" . | nindent 14 }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "yakt.selector" . | nindent 14 }}
      containers:
        - name: yakt
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - server
            - --config=/mnt/shared/config/server.properties
            - --advertise=$(POD_NAME).{{ include "yakt.domain" . }}
            - --log-format={{ .Values.logFormat }}
            - --log-level={{ .Values.logLevel }}
            {{- with .Values.metadataVersion }}
            - {{ print "--metadata-version=" . | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KAFKA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- with .Values.clusterId }}
            - {name: CLUSTER_ID, value: {{ quote . }}}
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: controller, containerPort: {{ int .Values.port }}}
            - {name: health, containerPort: {{ int .Values.healthPort }}}
          # /livez succeeds as soon as the port is open, also while the node loads a snapshot or waits
          # for its quorum. So no probe restarts a node that is starting.
          livenessProbe:
            httpGet: {path: /livez, port: health}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /mnt/shared/config, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: tmp, emptyDir: {}}
        {{- with .Values.tls.secretName }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}} # 0440
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
