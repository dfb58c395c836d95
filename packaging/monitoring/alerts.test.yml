# Tests for "promtool test rules". Each checks exactly which alerts fire: none just before its time, and one from then on.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: all is well
    interval: 1m
    input_series:
      - { series: 'up{job="s3d", instance="a"}', values: 1+0x150 }
      - { series: 'up{job="other", instance="x"}', values: 0+0x150 }
      - { series: 's3d_node_up{job="s3d", instance="a", node="0"}', values: 1+0x150 }
      - { series: 's3d_db_voters{job="s3d", instance="a"}', values: 3+0x150 }
      - { series: 's3d_db_voters_reachable{job="s3d", instance="a"}', values: 3+0x150 }
      - { series: 's3d_metadata_up{job="s3d", instance="a"}', values: 1+0x150 }
      - { series: 's3d_repair_objects{job="s3d", instance="a", spare="0"}', values: 0+0x150 }
      - {
          series: 's3d_disk_available_bytes{job="s3d", instance="a", disk="node-0"}',
          values: 110000000000+0x150,
        }
      - { series: 's3d_disk_size_bytes{job="s3d", instance="a", disk="node-0"}', values: 1000000000000+0x150 }
      - {
          series: 's3d_disk_errors_total{job="s3d", instance="a", disk="node-0", operation="read"}',
          values: 0+0x150,
        }
      - {
          series: 's3d_disk_operation_seconds_sum{job="s3d", instance="a", operation="sync"}',
          values: 0+1x150,
        }
      - {
          series: 's3d_disk_operation_seconds_count{job="s3d", instance="a", operation="sync"}',
          values: 0+100x150,
        }
      - { series: 's3d_disk_damage_found_total{job="s3d", instance="a", disk="node-0"}', values: 0+0x150 }
      - { series: 's3d_content_mismatches_total{job="s3d", instance="a"}', values: 0+0x150 }
      - { series: 's3d_certificate_expiry_timestamp_seconds{job="s3d", instance="a"}', values: 1900800+0x150 }
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="200"}', values: 0+1000x150 }
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="503"}', values: 0+10x150 }
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="501"}', values: 0+500x150 }
      - {
          series: 's3d_transport_fallback_connections{job="s3d", instance="a", peer="node-0"}',
          values: 0+0x150,
        }
      - { series: 's3d_audit_halted{job="s3d", instance="a"}', values: 0+0x150 }
      - { series: 's3d_disk_failed{job="s3d", instance="a"}', values: 0+0x150 }
      - {
          series: 's3d_disk_failed{job="s3d", instance="b", path="/mnt/b", state="opening"}',
          values: 1+0x150,
        }
      - { series: 's3d_lifecycle_pending_buckets{job="s3d", instance="a"}', values: 1+0x30 0+0x119 }
      - {
          series: 's3d_access_log_records_total{job="s3d", instance="a", outcome="dropped"}',
          values: 0+0x150,
        }
      - {
          series: 's3d_access_log_records_total{job="s3d", instance="a", outcome="delivered"}',
          values: 0+9x150,
        }
    promql_expr_test:
      - {
          expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: 20m,
          exp_samples: [],
        }
      - { expr: *firing, eval_time: 150m, exp_samples: [] }

  - name: a disk that hangs and then vanishes
    interval: 1m
    input_series:
      - {
          series: 's3d_disk_failed{job="s3d", instance="a", path="/mnt/b", state="hanging"}',
          values: 1 stale,
        }
      - { series: 's3d_disk_failed{job="s3d", instance="a", path="/mnt/b", state="missing"}', values: _ 1 1 }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="S3dDiskFailed"}', value: 1 }] }

  - name: objects stay crowded
    interval: 1m
    input_series:
      - { series: 's3d_crowded_objects{job="s3d", instance="a"}', values: 30+0x70 }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 60m,
          exp_samples: [{ labels: '{alertname="S3dObjectsCrowded"}', value: 1 }],
        }

  - name: a restart of four minutes
    interval: 1m
    input_series:
      - { series: 'up{job="s3d", instance="a"}', values: 1 0 0 0 0 1 1 1 }
      - { series: 's3d_node_up{job="s3d", instance="a", node="0"}', values: 1 0 0 0 0 1 1 1 }
      - { series: 's3d_db_voters{job="s3d", instance="a"}', values: 3+0x7 }
      - { series: 's3d_db_voters_reachable{job="s3d", instance="a"}', values: 3 2 2 2 2 3 3 3 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - { expr: *firing, eval_time: 7m, exp_samples: [] }

  - name: a process is down
    interval: 1m
    input_series:
      - { series: 'up{job="s3d", instance="a"}', values: 0+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="S3dProcessDown"}', value: 1 }] }

  - name: only its own gateway reaches a node
    interval: 1m
    input_series:
      - { series: 's3d_node_up{job="s3d", instance="a", node="0"}', values: 1+0x9 }
      - { series: 's3d_node_up{job="s3d", instance="b", node="0"}', values: 0+0x9 }
      - { series: 's3d_node_up{job="s3d", instance="c", node="0"}', values: 0+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="S3dNodeDown"}', value: 1 }] }

  - name: one of three gateways does not reach a node
    interval: 1m
    input_series:
      - { series: 's3d_node_up{job="s3d", instance="a", node="0"}', values: 1+0x9 }
      - { series: 's3d_node_up{job="s3d", instance="b", node="0"}', values: 1+0x9 }
      - { series: 's3d_node_up{job="s3d", instance="c", node="0"}', values: 0+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }

  - name: two of three voters are left
    interval: 1m
    input_series:
      - { series: 's3d_db_voters{job="s3d", instance="a"}', values: 3+0x9 }
      - { series: 's3d_db_voters_reachable{job="s3d", instance="a"}', values: 2+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="S3dQuorumAtRisk"}', value: 1 }] }

  - name: four of five voters are left, then three
    interval: 1m
    input_series:
      - { series: 's3d_db_voters{job="s3d", instance="a"}', values: 5+0x20 }
      - { series: 's3d_db_voters_reachable{job="s3d", instance="a"}', values: 4+0x9 3+0x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 15m,
          exp_samples: [{ labels: '{alertname="S3dQuorumAtRisk"}', value: 1 }],
        }

  - name: the only voter runs
    interval: 1m
    input_series:
      - { series: 's3d_db_voters{job="s3d", instance="a"}', values: 1+0x9 }
      - { series: 's3d_db_voters_reachable{job="s3d", instance="a"}', values: 1+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }

  - name: the metadata cannot be read
    interval: 1m
    input_series:
      - { series: 's3d_metadata_up{job="s3d", instance="a"}', values: 0+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 1m,
          exp_samples: [{ labels: '{alertname="S3dMetadataUnavailable"}', value: 1 }],
        }

  - name: repair makes no progress
    interval: 1m
    input_series:
      - { series: 's3d_repair_objects{job="s3d", instance="a", spare="1"}', values: 0+0x39 500+0x70 }
    promql_expr_test:
      - { expr: *firing, eval_time: 99m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 100m,
          exp_samples: [{ labels: '{alertname="S3dRepairStuck"}', value: 1 }],
        }

  - name: a long repair makes progress
    interval: 1m
    input_series:
      - { series: 's3d_repair_objects{job="s3d", instance="a", spare="1"}', values: 0+0x39 5000-10x200 }
    promql_expr_test:
      - { expr: *firing, eval_time: 100m, exp_samples: [] }
      - { expr: *firing, eval_time: 240m, exp_samples: [] }

  - name: objects have no spare shard
    interval: 1m
    input_series:
      - { series: 's3d_repair_objects{job="s3d", instance="a", spare="0"}', values: 2+0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 5m,
          exp_samples: [{ labels: '{alertname="S3dObjectsAtRisk"}', value: 1 }],
        }

  - name: a large disk has 9% free
    interval: 1m
    input_series:
      - { series: 's3d_disk_available_bytes{job="s3d", instance="a"}', values: 90000000000+0x10 }
      - { series: 's3d_disk_size_bytes{job="s3d", instance="a"}', values: 1000000000000+0x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 10m,
          exp_samples: [{ labels: '{alertname="S3dDiskNearlyFull"}', value: 1 }],
        }

  - name: a small disk has 900 MB free
    interval: 1m
    input_series:
      - { series: 's3d_disk_available_bytes{job="s3d", instance="a"}', values: 900000000+0x10 }
      - { series: 's3d_disk_size_bytes{job="s3d", instance="a"}', values: 4000000000+0x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 10m,
          exp_samples: [{ labels: '{alertname="S3dDiskNearlyFull"}', value: 1 }],
        }

  - name: a read fails once
    interval: 1m
    input_series:
      - { series: 's3d_disk_errors_total{job="s3d", instance="a"}', values: 0 0 1+0x70 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - { expr: *firing, eval_time: 2m, exp_samples: [{ labels: '{alertname="S3dDiskErrors"}', value: 1 }] }
      - { expr: *firing, eval_time: 65m, exp_samples: [] }

  - name: a sync takes a second
    interval: 1m
    input_series:
      - {
          series: 's3d_disk_operation_seconds_sum{job="s3d", instance="a", operation="sync"}',
          values: 0+50x20,
        }
      - {
          series: 's3d_disk_operation_seconds_count{job="s3d", instance="a", operation="sync"}',
          values: 0+50x20,
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 15m, exp_samples: [] }
      - { expr: *firing, eval_time: 16m, exp_samples: [{ labels: '{alertname="S3dDiskSlow"}', value: 1 }] }

  - name: a shard is damaged
    interval: 1m
    input_series:
      - { series: 's3d_disk_damage_found_total{job="s3d", instance="a", disk="node-0"}', values: 0 0 1 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - { expr: *firing, eval_time: 2m, exp_samples: [{ labels: '{alertname="S3dDamageFound"}', value: 1 }] }

  - name: content is wrong
    interval: 1m
    input_series:
      - { series: 's3d_content_mismatches_total{job="s3d", instance="a"}', values: 0 0 1 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - { expr: *firing, eval_time: 2m, exp_samples: [{ labels: '{alertname="S3dDamageFound"}', value: 1 }] }

  - name: a certificate ends in 20 days
    interval: 1m
    input_series:
      - { series: 's3d_certificate_expiry_timestamp_seconds{job="s3d", instance="a"}', values: 1728000+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 60m,
          exp_samples: [{ labels: '{alertname="S3dCertificateExpiring"}', value: 1 }],
        }

  - name: a tenth of the requests fails
    interval: 1m
    input_series:
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="200"}', values: 0+90x20 }
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="503"}', values: 0+10x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 10m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 11m,
          exp_samples: [{ labels: '{alertname="S3dServerErrors"}', value: 1 }],
        }

  - name: a tenant is above its rate limit
    interval: 1m
    input_series:
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="200"}', values: 0+10x20 }
      - { series: 's3d_s3_requests_total{job="s3d", instance="a", status="503"}', values: 0+90x20 }
      - { series: 's3d_s3_rate_limited_total{job="s3d", instance="a", kind="user"}', values: 0+90x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: UDP is blocked
    interval: 1m
    input_series:
      - {
          series: 's3d_transport_fallback_connections{job="s3d", instance="a", peer="node-0"}',
          values: 1+0x60,
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 60m,
          exp_samples: [{ labels: '{alertname="S3dTransportFallback"}', value: 1 }],
        }

  - name: the audit is halted
    interval: 1m
    input_series:
      - { series: 's3d_audit_halted{job="s3d", instance="a"}', values: 1+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - { expr: *firing, eval_time: 60m, exp_samples: [{ labels: '{alertname="S3dAuditHalted"}', value: 1 }] }

  - name: lifecycle rules never finish
    interval: 1m
    input_series:
      - { series: 's3d_lifecycle_pending_buckets{job="s3d", instance="a"}', values: 1+0x1440 }
    promql_expr_test:
      - { expr: *firing, eval_time: 23h, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 24h,
          exp_samples: [{ labels: '{alertname="S3dLifecycleBehind"}', value: 1 }],
        }

  - name: the archive on the disks stands still
    interval: 1m
    input_series:
      - series: 's3d_archive_current{job="s3d", instance="a", archive="disks"}'
        values: 0+0x10
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - expr: *firing
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="S3dArchiveBehind"}', value: 1 }]

  - name: replication stands still
    interval: 1m
    input_series:
      - series: 's3d_replication_oldest_age_seconds{job="s3d", instance="a", bucket="b", remote="r"}'
        values: 0+60x30
    promql_expr_test:
      - { expr: *firing, eval_time: 20m, exp_samples: [] }
      - expr: *firing
        eval_time: 21m
        exp_samples: [{ labels: '{alertname="S3dReplicationBehind"}', value: 1 }]

  - name: paired sites differ
    interval: 1m
    input_series:
      - series: 's3d_replication_differences{job="s3d", instance="a", bucket="b", remote="r"}'
        values: 1+0x60
    promql_expr_test:
      - { expr: *firing, eval_time: 29m, exp_samples: [] }
      - expr: *firing
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="S3dSitesDiffer"}', value: 1 }]

  - name: a destination refuses replicas
    interval: 1m
    input_series:
      - series: 's3d_replication_failed_versions{job="s3d", instance="a", bucket="b", remote="r"}'
        values: 1+0x10
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - expr: *firing
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="S3dReplicationFailed"}', value: 1 }]

  - name: events are dropped from a queue
    interval: 1m
    input_series:
      - series: 's3d_notification_last_drop_timestamp_seconds{job="s3d", instance="a", cause="destination"}'
        values: 0+0x9 600+0x200
      - series: 's3d_notification_last_drop_timestamp_seconds{job="s3d", instance="a", cause="excess"}'
        values: 0+0x99 6000+0x100
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="S3dEventsDropped"}', value: 1 }]
      - { expr: *firing, eval_time: 71m, exp_samples: [] }
      - expr: *firing
        eval_time: 100m
        exp_samples: [{ labels: '{alertname="S3dEventsInExcess"}', value: 1 }]

  - name: events reach no queue
    interval: 1m
    input_series:
      - { series: 's3d_notification_unqueued_events_total{job="s3d", instance="a"}', values: 0+0x9 1+0x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="S3dEventsDropped"}', value: 1 }]

  - name: a destination has refused events
    interval: 1m
    input_series:
      - series: 's3d_notification_has_refused_events{job="s3d", instance="a", destination="bus"}'
        values: 1+0x10
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - expr: *firing
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="S3dEventsRefused"}', value: 1 }]

  - name: scheduled backups fail
    interval: 1m
    input_series:
      - { series: 's3d_backup_failing{job="s3d", instance="a"}', values: 1+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 29m, exp_samples: [] }
      - expr: *firing
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="S3dBackupFailing"}', value: 1 }]

  - name: a tier lacks content
    interval: 1m
    input_series:
      - { series: 's3d_tier_owned{job="s3d", instance="a", tier="COLD"}', values: 1+0x60 }
      - { series: 's3d_tier_unreadable_versions{job="s3d", instance="a", tier="COLD"}', values: 2+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - expr: *firing
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="S3dTierDamaged"}', value: 1 }]

  - name: Vault refuses a key
    interval: 1m
    input_series:
      - { series: 's3d_vault_up{job="s3d", instance="a"}', values: 1+0x5 }
      - { series: 's3d_vault_key_usable{job="s3d", instance="a", key="k"}', values: 0+0x5 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="S3dVaultUnusable"}', value: 1 }]

  - name: a token for Vault ends
    interval: 1m
    input_series:
      - { series: 's3d_vault_token_ending{job="s3d", instance="a"}', values: 1+0x5 }
      - { series: 's3d_vault_token_ending{job="s3d", instance="b"}', values: 0+0x5 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="S3dVaultTokenEnding"}', value: 1 }]

  - name: another store owns a tier
    interval: 1m
    input_series:
      - { series: 's3d_tier_owned{job="s3d", instance="a", tier="COLD"}', values: 0+0x60 }
      - { series: 's3d_tier_unreadable_versions{job="s3d", instance="a", tier="COLD"}', values: 0+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dTierUnconfirmed"}', value: 1 }]

  - name: a tier is not checked
    interval: 1m
    input_series:
      - { series: 's3d_tier_owned{job="s3d", instance="a", tier="COLD"}', values: 1+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dTierUnconfirmed"}', value: 1 }]

  - name: a job can't keep its interval
    interval: 1m
    input_series:
      - { series: 's3d_job_overrun_ratio{job="s3d", instance="a", name="scrub", node="1"}', values: 3+0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - { expr: *firing, eval_time: 60m, exp_samples: [{ labels: '{alertname="S3dJobLate"}', value: 1 }] }

  - name: access logs are dropped
    interval: 1m
    input_series:
      - { series: 's3d_access_log_records_total{job="s3d", instance="a", outcome="dropped"}', values: 0 0 7 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - {
          expr: *firing,
          eval_time: 2m,
          exp_samples: [{ labels: '{alertname="S3dAccessLogsDropped"}', value: 1 }],
        }

  - name: a metric stays unknown
    interval: 1m
    input_series:
      - series: 's3d_scrape_failures_total{job="s3d", instance="a", metric="s3d_repair_objects"}'
        values: 0+4x20
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="S3dMetricsUnknown"}', value: 1 }]

  - name: a metric is unknown once
    interval: 1m
    input_series:
      - series: 's3d_scrape_failures_total{job="s3d", instance="a", metric="s3d_repair_objects"}'
        values: 0 1+0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: []

  - name: a store has no targets any more
    interval: 1m
    input_series:
      - series: 'up{job="s3d", instance="a"}'
        values: 1 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="S3dStoreMissing"}', value: 1 }]

  - name: the protection stays unverified
    interval: 1m
    input_series:
      - series: 's3d_protection_verified{job="s3d", instance="a"}'
        values: 0+0x60
    promql_expr_test:
      - expr: *firing
        eval_time: 59m
        exp_samples: []
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dProtectionUnknown"}', value: 1 }]

  - name: a gap in s3d_audit_halted does not delay its alert
    interval: 1m
    input_series:
      - series: 's3d_audit_halted{job="s3d", instance="a"}'
        values: 1+0x29 stale 1+0x60
    promql_expr_test:
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dAuditHalted"}', value: 1 }]

  - name: a gap in s3d_crowded_objects does not delay its alert
    interval: 1m
    input_series:
      - series: 's3d_crowded_objects{job="s3d", instance="a"}'
        values: 1+0x29 stale 1+0x60
    promql_expr_test:
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dObjectsCrowded"}', value: 1 }]

  - name: a gap in s3d_repair_objects does not delay its alert
    interval: 1m
    input_series:
      - series: 's3d_repair_objects{job="s3d", instance="a"}'
        values: 1+0x29 stale 1+0x60
    promql_expr_test:
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dRepairStuck"}', value: 1 }]

  - name: a gap in s3d_job_overrun_ratio does not delay its alert
    interval: 1m
    input_series:
      - series: 's3d_job_overrun_ratio{job="s3d", instance="a"}'
        values: 2+0x29 stale 2+0x60
    promql_expr_test:
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="S3dJobLate"}', value: 1 }]
