# Alert rules for Prometheus. docs/operate/monitoring.md explains how to load them, and docs/reference/metrics.md lists them.
# All controllers of one cluster must have the same job, and no other target may have it. A shadow needs its own job.
#
# The rules work with scrape intervals of up to a minute. A sample stays visible until the next scrape, so a critical
# alert must wait longer than a minute. Otherwise a single scrape during an election would page someone.
groups:
  - name: yakt-health
    rules:
      # The checks of yakt status. Like that command, this uses a stale report only if no node has a current one.
      # Quorum loss therefore counts, but the view of a restarting or removed controller does not.
      - record: job:yakt_health_check:max
        expr: >
          max by (job, code, severity) (
          yakt_health_check
          unless on (job, instance) (yakt_health_report_stale == 1 and on (job) yakt_health_report_stale == 0)
          )
      # 1 while any check fails, and otherwise 0.
      - record: job:yakt_health_failing:max
        expr: max by (job) (job:yakt_health_check:max{severity="failure"}) or 0 * max by (job) (yakt_health_verdict)
      # The jobs whose controllers are working, by implementation.
      - record: job:kafka_controllers_working:group
        expr: >
          group by (job) (yakt_health_verdict unless on (job, instance) (yakt_health_report_stale == 1 or yakt_shadow_offset))
        labels: {implementation: yakt}
      - record: job:kafka_controllers_working:group
        expr: >
          group by (job) (kafka_controller_kafkacontroller_activecontrollercount == 1 unless on (job, instance) yakt_health_verdict)
        labels: {implementation: apache}
      # Those that have just begun, after at least 15 minutes without working controllers of that implementation.
      - record: job:kafka_controllers_new:group
        expr: job:kafka_controllers_working:group unless last_over_time(job:kafka_controllers_working:group[15m] offset 2m)
      # A migration or a rollback can move a cluster to another job, and no label links the two. So a job counts as replaced
      # if the other implementation begins within ten minutes of its end. That is less than the 15 minutes above, so that
      # a cluster that returns from a shared outage replaces none. The latest value holds: 1 if replaced, and 0 if working.
      - record: job:kafka_controllers_replaced:bool
        expr: >
          0 * group by (job) (job:kafka_controllers_working:group)
          or (
          group by (job) (last_over_time(job:kafka_controllers_working:group{implementation="apache"}[10m]))
          and on () job:kafka_controllers_new:group{implementation="yakt"}
          ) or (
          group by (job) (last_over_time(job:kafka_controllers_working:group{implementation="yakt"}[10m]))
          and on () job:kafka_controllers_new:group{implementation="apache"}
          )
      # The wait is in the expression because "for" would start over each time that the code of the failure changes.
      - alert: YaktCheckFails
        expr: >
          max by (job, code) (job:yakt_health_check:max{severity="failure"})
          and on (job) min_over_time(job:yakt_health_failing:max[2m]) == 1
          and on (job) job:yakt_health_failing:max offset 2m == 1
        labels: {severity: critical}
        annotations:
          summary: Health check {{ $labels.code }} is failing
          description: The cluster has reported a failure for at least two minutes. Run yakt status for the cause and the remedy.
          runbook: docs/health.md#{{ $labels.code | toLower }}
      - alert: YaktCheckWarns
        expr: max by (job, code) (job:yakt_health_check:max{severity="warning"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Health check {{ $labels.code }} reports a warning
          description: Run yakt status for the cause and the remedy.
          runbook: docs/health.md#{{ $labels.code | toLower }}
      # "up" disappears when a target leaves service discovery, so this looks for a job that had reports in the last day.
      # A job with an active controller but no reports has been rolled back to Apache's controllers.
      - alert: YaktHealthUnknown
        expr: >
          min by (job) (yakt_health_report_age_seconds unless on (job, instance) yakt_shadow_offset) >= 120
          or (
          group by (job) (last_over_time(yakt_health_verdict[1d]) unless on (job, instance) last_over_time(yakt_shadow_offset[1d]))
          unless on (job) yakt_health_verdict
          unless on (job) kafka_controller_kafkacontroller_activecontrollercount == 1
          unless on (job) last_over_time(job:kafka_controllers_replaced:bool[1d]) == 1
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No controller reports the health of the cluster
          description: All controllers are down, stuck or missing from Prometheus. Run yakt status, and check the scrape targets.
          runbook: docs/operate/monitoring.md#when-a-cluster-disappears
      # The guess above can be wrong, so somebody should confirm it.
      - alert: YaktControllersReplaced
        expr: last_over_time(job:kafka_controllers_replaced:bool[1h]) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The controllers of this job have stopped, and those of another job have begun
          description: This is expected after a migration or a rollback. Otherwise the cluster is down, and no other alert says so.
          runbook: docs/operate/monitoring.md#during-a-migration-or-a-rollback
      # A shadow has no counter for KafkaUncleanElections.
      - alert: YaktShadowSeesLoss
        expr: max by (job) (job:yakt_health_check:max{code="RECORDS_MAY_BE_LOST"}) and on (job) yakt_shadow_offset
        labels: {severity: warning}
        annotations:
          summary: The shadow has seen an unclean election or a replaced disk
          description: Acknowledged records may be lost. Run yakt status before you start a broker, which may have the last copy.
          runbook: docs/health.md#records_may_be_lost
      - alert: YaktShadowDown
        expr: group by (job) (last_over_time(yakt_shadow_offset[1d])) unless on (job) yakt_health_verdict
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The shadow does not report the health of the cluster
          description: The shadow is stopped, or has not caught up since its start. Kafka is not affected. Check the shadow's log.
          runbook: docs/migrate/shadow.md
      - alert: YaktHealthReportOld
        expr: yakt_health_report_age_seconds >= 120
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The health checks on {{ $labels.instance }} have stopped
          description: The node's latest report is over two minutes old. Check its log, its disk and its CPU load.
          runbook: docs/reference/metrics.md#health
  - name: kafka-controllers # These also work with Apache's controllers, under both of Strimzi's naming schemes.
    rules:
      # Each controller is scraped at a different moment, so after a failover the latest samples can add up to 0 or 2.
      # The three cases are: no active controller, two active controllers, and Apache's controllers have all disappeared.
      # A current health report proves that there is an active controller, even if Prometheus cannot scrape it.
      # Combined nodes that have become plain brokers beside YAKt still answer their scrapes, so they have not disappeared.
      - alert: KafkaNoActiveController
        expr: >
          (
          max by (job) (max_over_time(kafka_controller_kafkacontroller_activecontrollercount[90s])) == 0
          unless on (job) yakt_health_report_stale == 0
          unless on (job) last_over_time(job:kafka_controllers_replaced:bool[1d]) == 1
          ) or sum by (job) (
          min_over_time(kafka_controller_kafkacontroller_activecontrollercount[2m])
          and kafka_controller_kafkacontroller_activecontrollercount
          ) > 1 or (
          group by (job) (last_over_time(kafka_controller_kafkacontroller_activecontrollercount[1d]))
          unless on (job) kafka_controller_kafkacontroller_activecontrollercount
          unless on (job) last_over_time(yakt_health_verdict[1d])
          unless on (job) last_over_time(job:kafka_controllers_replaced:bool[1d]) == 1
          unless on (job) (
          up == 1 and on (job, instance) last_over_time(kafka_controller_kafkacontroller_activecontrollercount[1d])
          unless on (job, instance) jmx_scrape_error == 1
          and on () job:kafka_controllers_working:group{implementation="yakt"}
          )
          )
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: The cluster does not have exactly one active controller
          description: Without an active controller, topics, leaders and ISRs cannot change. Check that a majority of the controllers is running and connected.
          runbook: docs/health.md#no_quorum
      # A removed or disconnected controller keeps reporting the numbers that it saw last, so it is ignored.
      - alert: KafkaOfflinePartitions
        expr: >
          max by (job) (
          kafka_controller_kafkacontroller_offlinepartitionscount
          unless on (job, instance) (yakt_health_report_stale == 1 and on (job) yakt_health_report_stale == 0)
          ) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: Clients cannot read or write these partitions. Run yakt status, which names the brokers to start or to wait for.
          runbook: docs/health.md#partitions_offline
      - alert: KafkaControllerCutOff
        expr: max by (job, instance) (kafka_controller_kafkacontroller_lastappliedrecordlagms) > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} is cut off from the quorum
          description: It has received no metadata for {{ $value }} ms. Check its network and its disk, or stop it if it was removed from the quorum.
          runbook: docs/health.md#controller_cut_off
      - alert: KafkaFencedBrokers
        expr: >
          max by (job) (
          kafka_controller_kafkacontroller_fencedbrokercount
          unless on (job, instance) (yakt_health_report_stale == 1 and on (job) yakt_health_report_stale == 0)
          ) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers are fenced"
          description: Another broker failure can take partitions offline. Run yakt status before you restart them, because after an unclean election a restart can delete records.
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
          summary: Out-of-sync replicas were elected as partition leaders
          description: Acknowledged records may be lost. Run yakt status before you start a broker, which may have the last copy.
          runbook: docs/health.md#records_may_be_lost
      - alert: KafkaRepeatedElections
        expr: >
          max by (job) (
          changes(kafka_server_raft_metrics_current_epoch[10m])
          or changes(kafka_server_raftmetrics_current_epoch[10m])
          ) > 3
        labels: {severity: warning}
        annotations:
          summary: The controllers have held more than three elections in ten minutes
          description: Unless you are restarting the controllers, check their disks and their network.
          runbook: docs/reference/metrics.md#alerts
  - name: yakt
    rules:
      - alert: YaktNotReady
        expr: yakt_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} is running but not ready
          description: Request /readyz from the controller to see the reason.
          runbook: docs/reference/metrics.md#alerts
      - alert: YaktSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(yakt_log_sync_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of controller {{ $labels.instance }} is slow
          description: The 99th percentile of its fsync latency is {{ $value }} s, which delays metadata changes. Move the data directory to a faster disk.
          runbook: docs/reference/metrics.md#alerts
      - alert: YaktBrokerDiskSoonFull
        expr: max by (job, broker, dir) (yakt_broker_disk_full_in_seconds < 3600 and yakt_broker_disk_filling == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.dir }} on broker {{ $labels.broker }} will be full within an hour
          description: Grow the disk, shorten the retention of large topics, or move replicas to other brokers.
          runbook: docs/health.md#broker_disk_filling
  - name: yakt-details # Optional. These repeat some health checks under their own names, mostly with node or disk labels.
    rules:
      - alert: YaktNoSpareController
        expr: >
          max by (job) (yakt_quorum_spare_controllers) < 1
          and (max by (job) (yakt_quorum_expected_voters) > 1 or count by (job) (up) > 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One more controller failure would cause quorum loss
          description: A controller is down or missing from the quorum. Run yakt quorum status to find it.
          runbook: docs/health.md#next_controller_failure
      - alert: YaktDiskNearlyFull
        expr: yakt_log_free_bytes < 1073741824
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} has less than 1 GiB of free disk space
          description: It rejects changes below 64 MiB. Free some space, or grow the volume.
          runbook: docs/health.md#disk_low
      - alert: YaktBrokerDiskFilling
        expr: max by (job, broker, dir) (yakt_broker_disk_filling) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.dir }} on broker {{ $labels.broker }} is filling up
          description: A broker stops when its last disk is full. Run yakt status to see how much time is left.
          runbook: docs/health.md#broker_disk_filling
      - alert: YaktPolicyHeldBack
        expr: max by (job) (yakt_policy_held_back) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Automatic repair or disk balancing is blocked
          description: Run yakt status for the reason.
          runbook: docs/health.md#policy_held_back
      - alert: YaktGoalsBlocked
        expr: >
          max by (job) (yakt_balancer_blocked_partitions) > 0
          or max by (job) (yakt_balancer_state{state="blocked"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The balancer cannot reach its goals
          description: Run yakt goals to see which partitions cannot move, and why.
          runbook: docs/health.md#goals_blocked
      - alert: YaktCertificateExpires
        expr: yakt_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within a week
          description: Replace the key store. If you already have, the controller's log says why it rejected the new one.
          runbook: docs/health.md#certificate_expiring
      - alert: YaktRequestPanics
        expr: increase(yakt_request_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A request has failed on {{ $labels.instance }} in the last hour because of a bug
          description: Find "request panicked" in its log, stop the client listed there, and report the stack trace.
          runbook: docs/health.md#request_panicked
      - alert: YaktOldControllerRuns
        expr: yakt_old_controllers > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An Apache controller is running again after the migration
          description: The log of {{ $labels.instance }} has its address. Stop that controller and seal its directory.
          runbook: docs/health.md#old_controller
