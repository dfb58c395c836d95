# Alerts for s3d; docs/reference/alerts.md lists them. Each store is one job, whose name begins with "s3d".
# Test changes with: promtool test rules alerts.test.yml
# An unknown value is absent. Rules that wait an hour or more then take the last one, so that a gap doesn't restart their time.
groups:
  - name: s3d
    rules:
      # Each gateway reports the same repair queue.
      - record: job:s3d_repair_objects:max
        expr: >-
          max by (job) (sum by (job, instance) (s3d_repair_objects))
          or max by (job) (sum by (job, instance) (last_over_time(s3d_repair_objects[10m])))

      - alert: S3dProcessDown
        expr: up{job=~"s3d.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          action: >-
            Start the process, and read its log. If it runs, the targets page of Prometheus has the reason, such as a wrong
            token or certificate.

      - alert: S3dStoreMissing
        # With service discovery, a process that is gone leaves no target that could be down.
        expr: count by (job) (last_over_time(up{job=~"s3d.*"}[1d])) unless count by (job) (up)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Prometheus has no target of {{ $labels.job }} any more, so no other alert can fire.
          action: Start the store, or repair the service discovery. If the store was removed, the alert ends after a day.

      - alert: S3dMetricsUnknown
        expr: sum by (job, instance) (increase(s3d_scrape_failures_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot read some of its metrics, so their alerts cannot fire.'
          action: >-
            s3d_scrape_failures_total names them. Run "s3d admin health", and look for a slow database, a disk that hangs,
            or a lack of CPU time.

      - alert: S3dProtectionUnknown
        expr: min by (job) (s3d_protection_verified) == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: More objects may lack shards than the metrics show.
          action: Stop no node and remove no disk. "s3d admin heal status" says which check has not finished.

      - alert: S3dNodeDown
        # A node's own gateway always reaches it, so half of the gateways decide.
        expr: avg by (job, node) (s3d_node_up) <= 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Shard node {{ $labels.node }} is down for at least half of the gateways.
          action: >-
            Start the node or repair its network. If it is lost for good, run "s3d admin node replace" or "s3d admin node
            remove".

      - alert: S3dQuorumAtRisk
        # Some voter is missing, and the others are no more than a majority.
        expr: >-
          max by (job) (s3d_db_voters_reachable) < max by (job) (s3d_db_voters)
          and max by (job) (s3d_db_voters_reachable) <= floor(max by (job) (s3d_db_voters) / 2) + 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Only {{ $value }} voters of the metadata database are connected. It tolerates no further failure.
          action: Stop no other database. Find the missing one with "s3d admin db status", and start it.

      - alert: S3dMetadataUnavailable
        expr: s3d_metadata_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Gateway {{ $labels.instance }} cannot read the metadata, so its requests fail.
          action: >-
            Run "s3d admin db status", and start a majority of the databases, or PostgreSQL. If only one gateway is affected,
            check its network.

      - alert: S3dRepairStuck
        expr: job:s3d_repair_objects:max > 0 unless job:s3d_repair_objects:max < job:s3d_repair_objects:max offset 30m
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} objects lack shards, and their number has not fallen for an hour.'
          action: >-
            "s3d admin node status" says what the shards wait for. Start that node, add a node or space, or raise
            repair.rate and repair.disk_rate with "s3d admin config set".

      - alert: S3dObjectsAtRisk
        expr: max by (job) (s3d_repair_objects{spare="0"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} objects cannot lose another shard.'
          action: Stop no shard node. Start those that "s3d admin node status" shows as down, and keep their disks.

      - alert: S3dObjectsCrowded
        expr: >-
          (max by (job) (s3d_crowded_objects)
          or max by (job) (last_over_time(s3d_crowded_objects[10m]))) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} objects have too many shards in one host, rack or zone.'
          action: >-
            "s3d admin node status" says what may fail now. Start the nodes that are down, and give space to those that are
            full.

      - alert: S3dDiskNearlyFull
        # A shard node refuses writes below 512 MiB, whatever the size of its disk.
        expr: s3d_disk_available_bytes < 0.1 * s3d_disk_size_bytes or s3d_disk_available_bytes < 2 ^ 30
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Disk {{ $labels.disk }} of {{ $labels.instance }} has only {{ $value | humanize1024 }}B free.
          action: Enlarge the disk, add a node, or delete objects. While space is scarce, deleted objects are freed within a minute.

      - alert: S3dDiskFailed
        # A disk in the state "opening" works, and only needs time.
        expr: max by (job, host, path) (s3d_disk_failed{state!="opening"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The disk with {{ $labels.path }} on {{ $labels.host }} is out of service.
          action: >-
            "s3d admin health" says why. Mount the disk again, or mount an empty one and run "s3d disk replace PATH" on that
            host.

      - alert: S3dDiskErrors
        expr: sum by (job, instance, disk) (increase(s3d_disk_errors_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: Operations on disk {{ $labels.disk }} of {{ $labels.instance }} have failed in the last hour.
          action: Read the logs of the process and of the kernel. Unless the disk was only full, replace it.

      - alert: S3dDiskSlow
        expr: >-
          rate(s3d_disk_operation_seconds_sum{operation="sync"}[5m])
          / rate(s3d_disk_operation_seconds_count{operation="sync"}[5m]) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A sync of disk {{ $labels.disk }} of {{ $labels.instance }} takes {{ $value | humanizeDuration }}.
          action: Check the disk's health and other users. Lower scrub.rate and compaction.rate, or replace the disk.

      - alert: S3dDamageFound
        expr: increase(s3d_disk_damage_found_total[1h]) > 0 or increase(s3d_content_mismatches_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has found damaged data in the last hour.'
          action: >-
            Read the log of the process, and check its disk and memory. A cluster rebuilds damaged shards itself. On the
            filesystem backend, restore the object from a backup.

      - alert: S3dCertificateExpiring
        expr: s3d_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Certificate {{ $labels.file }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          action: Renew it with "s3d certs" or at its issuer, copy it to the host, and send SIGHUP to each process there.

      - alert: S3dServerErrors
        # 501 answers an operation that s3d doesn't have, which is no fault. Nor is the 503 for a tenant above its limit.
        expr: >-
          (sum by (job) (rate(s3d_s3_requests_total{status=~"5..", status!="501"}[5m]))
          - (sum by (job) (rate(s3d_s3_rate_limited_total[5m])) or 0 * sum by (job) (rate(s3d_s3_requests_total[5m]))))
          / sum by (job) (rate(s3d_s3_requests_total[5m])) > 0.05
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the S3 requests fail with a server error.'
          action: Read /health/write of a gateway, which lists the obstacles, and the gateways' logs.

      - alert: S3dTransportFallback
        expr: sum by (job, peer) (s3d_transport_fallback_connections) > 0
        for: 1h
        labels: { severity: info }
        annotations:
          summary: Connections to {{ $labels.peer }} do not use the preferred protocol.
          action: Open its port for both UDP and TCP between all hosts, or choose one protocol with [transport] driver.

      - alert: S3dAuditHalted
        expr: >-
          (max by (job) (s3d_audit_halted)
          or max by (job) (last_over_time(s3d_audit_halted[10m]))) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The deletion of orphans is halted, because the metadata may not list all that is stored.
          action: >-
            Run "s3d admin audit status". Only if the metadata is the right one, run "s3d admin audit resume" or "s3d admin
            audit approve".

      - alert: S3dLifecycleBehind
        expr: >-
          (max by (job) (s3d_lifecycle_pending_buckets)
          or max by (job) (last_over_time(s3d_lifecycle_pending_buckets[10m]))) > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: The lifecycle rules of {{ $value }} buckets have not been executed completely for a day.
          action: Search the gateways' logs for "lifecycle", which names the bucket and the error.

      - alert: S3dArchiveBehind
        expr: min by (job) (s3d_archive_current{archive="disks"}) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The archive on the disks lacks the latest changes of the metadata.
          action: Run "s3d admin health" for the reason, and make backups until it is current.

      - alert: S3dReplicationBehind
        expr: max by (job, bucket, remote) (s3d_replication_oldest_age_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The copy of {{ $labels.bucket }} at {{ $labels.remote }} is {{ $value | humanizeDuration }} behind.
          action: Run "s3d admin replication status" for the last error, and "s3d admin jobs" to see if it is paused.

      - alert: S3dSitesDiffer
        expr: max by (job, bucket, remote) (s3d_replication_differences) > 0 or max by (job, bucket, remote) (s3d_replication_comparison_stalled) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The bucket {{ $labels.bucket }} differs from its copy at {{ $labels.remote }}, or can't be compared with it.
          action: Run "s3d admin replication status" for examples and the last error.

      - alert: S3dReplicationFailed
        expr: max by (job, bucket, remote) (s3d_replication_failed_versions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Versions of {{ $labels.bucket }} can't be replicated to {{ $labels.remote }}.
          action: Remove the cause that "s3d admin replication status" names, then run "s3d admin replication retry BUCKET".

      - alert: S3dBackupFailing
        expr: max by (job) (s3d_backup_failing) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The scheduled backup of the metadata has failed or is overdue.
          action: Run "s3d admin jobs" for the reason.

      - alert: S3dTierDamaged
        expr: max by (job, tier) (s3d_tier_unreadable_versions) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Content in tier {{ $labels.tier }} can't be read.
          action: Run "s3d admin tier list". Bring the objects back at the remote, then run "s3d admin tier check NAME".

      - alert: S3dTierUnconfirmed
        expr: >-
          max by (job, tier) (s3d_tier_owned) == 0
          or (max by (job, tier) (s3d_tier_owned) unless max by (job, tier) (s3d_tier_unreadable_versions))
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: This store may not own tier {{ $labels.tier }}, or has not checked its content.
          action: Run "s3d admin tier list" for the reason.

      - alert: S3dVaultUnusable
        expr: min by (job) (s3d_vault_up) == 0 or min by (job) (s3d_vault_key_usable) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A gateway can't use Vault, or one of its keys.
          action: Run "s3d admin encryption" for the reason.

      - alert: S3dVaultTokenEnding
        expr: max by (job) (s3d_vault_token_ending) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A gateway's token for Vault ends soon, and nothing replaces it.
          action: Run "s3d admin health -all" for the time and the reason.

      - alert: S3dJobLate
        expr: >-
          (max by (job, name, node) (s3d_job_overrun_ratio)
          or max by (job, name, node) (last_over_time(s3d_job_overrun_ratio[10m]))) > 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: A pass of the job {{ $labels.name }} takes {{ $value | humanize }} times its interval.
          action: Run "s3d admin health", which says what to do for this job.

      - alert: S3dAccessLogsDropped
        expr: sum by (job) (increase(s3d_access_log_records_total{outcome="dropped"}[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: Access log records were lost in the last hour.
          action: >-
            Search the gateways' logs for "access records". Check that the target bucket exists, accepts the logs and is
            within its quota.

      - alert: S3dEventsDropped
        expr: >-
          max by (job) (s3d_notification_last_drop_timestamp_seconds{cause="destination"}) > time() - 3600 > 0
          or sum by (job) (increase(s3d_notification_unqueued_events_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: Events of buckets were lost in the last hour.
          action: >-
            Search the gateways' logs for "dropped", which names the destination. Repair it, add it again, or raise [events]
            queue_limit.

      - alert: S3dEventsInExcess
        expr: max by (job) (s3d_notification_last_drop_timestamp_seconds{cause="excess"}) > time() - 3600 > 0
        labels: { severity: info }
        annotations:
          summary: Events of reads, or refused events, were dropped in the last hour, because an account has too many.
          action: Run "s3d admin health", which names the destination.

      - alert: S3dEventsRefused
        expr: max by (job, destination) (s3d_notification_has_refused_events) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The destination {{ $labels.destination }} has refused events, which wait for a decision.
          action: Remove the cause that "s3d admin events list" names, then resend or discard them.
