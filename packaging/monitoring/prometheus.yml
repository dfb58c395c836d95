# Example config of Prometheus for one s3d store; docs/operate/monitor.md explains it.
# Relative paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each store. The alerts expect that its name begins with "s3d".
  - job_name: s3d
    scheme: https
    params:
      deprecated: ['false']
    authorization:
      # A copy of [admin] metrics_token_file.
      credentials_file: s3d-metrics.token
    tls_config:
      # A copy of certs/ca.pem. Each target must be named as in the config of s3d, because its certificate has that name.
      ca_file: s3d-ca.pem
    static_configs:
      # Each gateway, at its admin port: 1000 above that of S3.
      - targets: ['10.0.0.1:9443', '10.0.0.2:9443', '10.0.0.3:9443']
      # Each process that runs only a database (-db), at the port of its [[db]].
      - targets: ['10.0.0.4:6660', '10.0.0.5:6660', '10.0.0.6:6660']
