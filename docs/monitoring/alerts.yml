# Alert rules for Prometheus. docs/monitoring.md sets them up, and docs/reference/metrics.md explains each.
# All controllers of one cluster must have the same job, and no other target may have it.
groups:
  # The first two rules cover every check of yakt status. Like that command, they only use a stale report if no node has
  # a better one. So a lost majority alerts, and a restarted node that is catching up does not.
  - name: yakt-health
    rules:
      - alert: YaktCheckFails
        expr: >
          max by (job, code) (
          yakt_health_check{severity="failure"}
          unless on (job, instance) (yakt_health_report_stale == 1 and on (job) yakt_health_report_stale == 0)
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The check {{ $labels.code }} reports a failure
          description: yakt status names the cause and the remedy.
          runbook: docs/health.md#{{ $labels.code | toLower }}
      - alert: YaktCheckWarns
        expr: >
          max by (job, code) (
          yakt_health_check{severity="warning"}
          unless on (job, instance) (yakt_health_report_stale == 1 and on (job) yakt_health_report_stale == 0)
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The check {{ $labels.code }} reports a warning
          description: yakt status names the cause and the remedy.
          runbook: docs/health.md#{{ $labels.code | toLower }}
      - alert: YaktHealthUnknown
        expr: >
          min by (job) (yakt_health_report_age_seconds) >= 120
          or (max by (job) (up) == 0 and on (job) last_over_time(yakt_health_verdict[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node has a recent report on the health of the cluster
          description: All nodes are down, unreachable or stuck, so a failure would go unnoticed. Run yakt status.
          runbook: docs/reference/metrics.md#alerts
      - alert: YaktHealthReportOld
        expr: yakt_health_report_age_seconds >= 120
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The health checks of {{ $labels.instance }} have stopped
          description: Read its log, and check its disk and its load.
          runbook: docs/reference/metrics.md#alerts
  - name: kafka-controllers # these work with Apache's controllers too, under the names of both schemes
    rules:
      - alert: KafkaNoActiveController
        expr: >
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
          or (absent(kafka_controller_kafkacontroller_activecontrollercount) unless on () yakt_health_verdict)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No single controller is active
          description: Topics, leaders and ISRs cannot change. Running partitions continue.
          runbook: docs/health.md#no_quorum
      - alert: KafkaOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: Clients cannot read or write these partitions.
          runbook: docs/health.md#partitions_offline
      - alert: KafkaControllerCutOff
        expr: max by (job, instance) (kafka_controller_kafkacontroller_lastappliedrecordlagms) > 10000
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Controller {{ $labels.instance }} is cut off from the quorum
          description: The process runs, but it has received no metadata for {{ $value }} ms.
          runbook: docs/health.md#controller_cut_off
      - alert: KafkaFencedBrokers
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers are fenced"
          description: They send no heartbeats. The next failure can take partitions offline.
          runbook: docs/health.md#broker_fenced
      - alert: KafkaMetadataErrors
        expr: >
          kafka_controller_kafkacontroller_metadataerrorcount > 0
          unless kafka_controller_kafkacontroller_metadataerrorcount
          == kafka_controller_kafkacontroller_metadataerrorcount offset 1h
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} has logged an error in the last hour
          description: Read its log before you restart anything.
          runbook: docs/reference/metrics.md#alerts
      - alert: KafkaUncleanElections
        expr: >
          max by (job) (
          increase(kafka_controller_controllerstats_uncleanleaderelections_total[10m])
          or increase(kafka_controller_controllerstats_uncleanleaderelectionspersec_total[10m])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: Partitions got leaders that were not in sync
          description: Records may be lost.
          runbook: docs/health.md#records_may_be_lost
      - alert: KafkaRepeatedElections
        expr: >
          max by (job) (
          changes(kafka_server_raft_metrics_current_epoch[10m])
          or changes(kafka_server_raftmetrics_current_epoch[10m])
          ) > 3
        labels: {severity: warning}
        annotations:
          summary: The controllers elect leaders again and again
          description: The disk or the network of a controller is the usual cause.
          runbook: docs/reference/metrics.md#alerts
  - name: yakt
    rules:
      - alert: YaktNotReady
        expr: yakt_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} runs but is not ready
          description: Its /readyz has the reason, such as the peers that it waits for.
          runbook: docs/reference/metrics.md#alerts
      - alert: YaktSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(yakt_log_sync_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of controller {{ $labels.instance }} is slow
          description: One in 100 synced writes takes {{ $value }} s or more. Each change waits for them.
          runbook: docs/reference/metrics.md#alerts
      - alert: YaktBrokerDiskSoonFull
        expr: max by (job, broker, dir) (yakt_broker_disk_full_in_seconds < 3600 and yakt_broker_disk_filling == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.dir }} on broker {{ $labels.broker }} will be full within an hour
          description: Enlarge it, shorten the retention of large topics, or move replicas away.
          runbook: docs/health.md#broker_disk_filling
  - name: yakt-details # optional: these repeat some checks under names of their own, most with the node or the disk
    rules:
      - alert: YaktNoSpareController
        expr: >
          max by (job) (yakt_quorum_spare_controllers) < 1
          and (max by (job) (yakt_quorum_expected_voters) > 1 or count by (job) (up) > 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The next failure of a controller stops all changes
          description: A controller is down or missing from the quorum. See yakt quorum status.
          runbook: docs/health.md#next_controller_failure
      - alert: YaktDiskNearlyFull
        expr: yakt_log_free_bytes < 1073741824
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of controller {{ $labels.instance }} is nearly full
          description: The node refuses changes when less than 64 MiB are free.
          runbook: docs/health.md#disk_low
      - alert: YaktBrokerDiskFilling
        expr: max by (job, broker, dir) (yakt_broker_disk_filling) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.dir }} on broker {{ $labels.broker }} is filling up
          description: A broker stops when its last disk is full. yakt status says when that will be.
          runbook: docs/health.md#broker_disk_filling
      - alert: YaktPolicyHeldBack
        expr: max by (job) (yakt_policy_held_back) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A policy should repair or relieve a broker, but holds back
          description: yakt status has the reason.
          runbook: docs/health.md#policy_held_back
      - alert: YaktGoalsBlocked
        expr: >
          max by (job) (yakt_balancer_blocked_partitions) > 0
          or max by (job) (yakt_balancer_state{state="blocked"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The balancer cannot reach its goals
          description: yakt goals names the partitions that cannot move, and says why.
          runbook: docs/health.md#goals_blocked
      - alert: YaktCertificateExpires
        expr: yakt_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within a week
          description: Replace its key store. If you already have, the node's log says why it was refused.
          runbook: docs/health.md#certificate_expiring
      - alert: YaktRequestPanics
        expr: increase(yakt_request_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A request has met a bug on {{ $labels.instance }} in the last hour
          description: Find "request panicked" in its log, stop the client that it names, and report the stack.
          runbook: docs/health.md#request_panicked
      - alert: YaktOldControllerRuns
        expr: yakt_old_controllers > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: One of Apache's controllers runs again after the migration
          description: The log of {{ $labels.instance }} has its address. Stop it and seal its directory.
          runbook: docs/health.md#old_controller
