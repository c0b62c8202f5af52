{{- /* After --reuse-values, a release of the first chart has none of these values, nor their defaults. */}}
{{- $backup := .Values.backup | default dict }}
{{- $name := print (include "yakt.name" . | trunc 44 | trimSuffix "-") "-backups" }}
{{- /* Another name keeps these pods out of the Service and the budget of the controllers. */}}
{{- $labels := merge (dict "app.kubernetes.io/name" "yakt-backups" "app.kubernetes.io/component" "backup") (include "yakt.labels" . | fromYaml) .Values.podLabels }}
{{- if $backup.schedule }}
{{- /* The job has the controller's file, but not its volume. Several controllers refuse to start if that is not enough. */}}
{{- $settings := include "yakt.settings" . | fromYaml }}
{{- $hasSASL := get $settings "listener.security.protocol.map" | nospace | upper | contains "CONTROLLER:SASL_SSL" }}
{{- $usesCertificate := and .Values.tls.secretName (not (and $hasSASL (eq (get $settings "sasl.mechanism.controller.protocol") "PLAIN"))) }}
{{- $mayLackRights := and $usesCertificate (or $hasSASL (get $settings "authorizer.class.name")) }}
{{- if and (eq (int .Values.replicas) 1) $mayLackRights (not (get $settings "yakt.controller.principals")) }}
{{- fail "The backups of a single controller need its principal in properties, such as yakt.controller.principals=User:CN=yakt. If brokers share its certificate, use SASL_SSL with sasl.mechanism.controller.protocol=PLAIN" }}
{{- end }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  accessModes: [ReadWriteOnce]
  {{- with $backup.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ $backup.size | default "10Gi" | quote }}}
{{- /* Some storage classes bind a claim only at its first use, and helm --wait would wait for the first backup. */}}
{{- if ne "Bound" (dig "status" "phase" "" (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $name)) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ list .Values .Chart.Version | toJson | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  activeDeadlineSeconds: 3600
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
    spec:
      {{- include "yakt.placement" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: bind
          image: {{ include "yakt.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [--version]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- include "yakt.confinement" true | nindent 10 }}
          volumeMounts:
            - {name: backups, mountPath: /backups}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: {{ $name }}}}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  suspend: {{ not (empty .Values.maintenance) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels: {{- toYaml $labels | nindent 12 }}
        spec:
          {{- include "yakt.placement" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              image: {{ include "yakt.image" . | quote }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args:
                - backup
                - /backups
                - --keep={{ $backup.keep | default 14 | int }}
                - --server={{ include "yakt.servers" . }}
                - --command-config=/mnt/shared/config/server.properties
              # The command authenticates as the first controller does.
              env:
                - {name: KAFKA_NODE_ID, value: {{ int .Values.firstNodeId | quote }}}
                {{- with .Values.env }}{{ toYaml . | nindent 16 }}{{ end }}
              # It replays the log, and so needs the memory of a controller.
              resources: {{- toYaml .Values.resources | nindent 16 }}
              {{- include "yakt.confinement" true | nindent 14 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                {{- include "yakt.mounts" . | nindent 16 }}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ $name }}}}
            {{- include "yakt.volumes" . | nindent 12 }}
{{- end }}
{{- with $backup.readerImage }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  {{- include "yakt.placement" $ | nindent 2 }}
  terminationGracePeriodSeconds: 1
  containers:
    - name: reader
      image: {{ quote . }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      command: [sleep, "2147483647"]
      {{- include "yakt.confinement" true | nindent 6 }}
      volumeMounts:
        - {name: backups, mountPath: /backups}
  volumes:
    - {name: backups, persistentVolumeClaim: {claimName: {{ $name }}}}
{{- end }}
