# Alert rules for Prometheus. docs/monitoring.md explains each alert.
# All controllers of one cluster must have the same job, and no other target may have it.
groups:
  - name: kafka-controllers # these work with Apache's controllers too, under the names of both schemes
    rules:
      - alert: KafkaNoActiveController
        expr: >
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
          or absent(kafka_controller_kafkacontroller_activecontrollercount)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No single controller is active
          description: Topics, leaders and ISRs cannot change. Running partitions continue.
      - alert: KafkaOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: Clients cannot read or write these partitions.
      - alert: KafkaControllerCutOff
        expr: max by (job, instance) (kafka_controller_kafkacontroller_lastappliedrecordlagms) > 10000
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Controller {{ $labels.instance }} is cut off from the quorum
          description: The process runs, but it has received no metadata for {{ $value }} ms.
      - alert: KafkaFencedBrokers
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers are fenced"
          description: They send no heartbeats. The next failure can take partitions offline.
      - alert: KafkaMetadataErrors
        expr: >
          kafka_controller_kafkacontroller_metadataerrorcount > 0
          unless kafka_controller_kafkacontroller_metadataerrorcount
          == kafka_controller_kafkacontroller_metadataerrorcount offset 1h
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} has logged an error in the last hour
          description: Read its log before you restart anything.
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
  - name: yakt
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
      - alert: YaktNotReady
        expr: yakt_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Controller {{ $labels.instance }} runs but is not ready
          description: Its /readyz has the reason, such as the peers that it waits for.
      - alert: YaktSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(yakt_log_sync_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of controller {{ $labels.instance }} is slow
          description: One in 100 synced writes takes {{ $value }} s or more. Each change waits for them.
      - alert: YaktDiskNearlyFull
        expr: yakt_log_free_bytes < 1073741824
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of controller {{ $labels.instance }} is nearly full
          description: The node refuses changes when less than 64 MiB are free.
      - alert: YaktBrokerDiskFilling
        expr: max by (job, broker, dir) (yakt_broker_disk_filling) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.dir }} on broker {{ $labels.broker }} is filling up
          description: A broker stops when its last disk is full. yakt status says when that will be.
      - alert: YaktBrokerDiskSoonFull
        expr: max by (job, broker, dir) (yakt_broker_disk_full_in_seconds < 3600 and yakt_broker_disk_filling == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.dir }} on broker {{ $labels.broker }} will be full within an hour
          description: Enlarge it, shorten the retention of large topics, or move replicas away.
      - alert: YaktPolicyHeldBack
        expr: max by (job) (yakt_policy_held_back) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A policy should repair or relieve a broker, but holds back
          description: yakt status has the reason.
      - alert: YaktGoalsBlocked
        expr: >
          max by (job) (yakt_balancer_blocked_partitions) > 0
          or max by (job) (yakt_balancer_state{state="blocked"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The balancer cannot reach its goals
          description: yakt goals names the partitions that cannot move, and says why.
      - alert: YaktCertificateExpires
        expr: yakt_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within a week
          description: Replace its key store. If you already have, the node's log says why it was refused.
      - alert: YaktRequestPanics
        expr: increase(yakt_request_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A request has met a bug on {{ $labels.instance }} in the last hour
          description: Find "request panicked" in its log, stop the client that it names, and report the stack.
      - alert: YaktOldControllerRuns
        expr: yakt_old_controllers > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: One of Apache's controllers runs again after the migration
          description: The log of {{ $labels.instance }} has its address. Stop it and seal its directory.
