image:
  # Required. There is no public image: build it from the checkout, and push it to a registry of yours.
  repository: ''
  # Default: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

# Clients must sign their requests for this region.
region: us-east-1

# Data and parity shards of each object. Their sum is the least number of nodes.
rs:
  data: 3
  parity: 2

# Further settings, as in docs/reference/configuration.md. The chart sets version, region, host, port, base_path, [rs], [cluster],
# [[nodes]], the first [[auth]], and [[db]] or, with PostgreSQL, [metadata]. This text is stored in a ConfigMap, so it must have
# no secrets.
config: |
  [objects]
  inline = "4KiB"

# Name of a Secret of yours, whose files the nodes see in /etc/s3d/extra: an encryption key file or a metrics token.
# The databases see only the file that metrics_token_file names.
extraSecret: ''

# Buckets by name, each with the settings of docs/reference/apply.md, or {} for none. A bucket or a setting that you remove
# here stays in the store.
#   photos: { versioning: Enabled }
#   reports: {}
buckets: {}

# Users by name. Each gets the Secret s3d-user-NAME for `envFrom`, here and in its further namespaces. The policy is an IAM
# document, the short form, or a list of short forms. A user that you remove here is deleted, with all its keys.
# With --reuse-values, remove it by --set users.NAME=false, because Helm ignores a null then.
#   shop:
#     policy: { bucket: photos, prefix: shop/, access: write }
#     namespaces: [shop]
users: {}

# Each node is a shard node and a gateway.
nodes:
  replicas: 5
  # Fewer replicas than are running are refused unless this is true. First run: s3d admin node remove N -wait
  allowScaleDown: false
  # Kubernetes can't change the storage of an existing StatefulSet.
  # All volumes together need (data + parity) / data times the size of the objects, and a third more as free space.
  storage:
    size: 100Gi
    # Default: the default class of the cluster.
    className: ''
  # A pod plans its threads and buffers with the limits that you set, or else with its requests. If you set no limits and keep
  # the request for memory, its memory is limited to twice that. `limits: {}` sets none. A limit of CPU would only delay answers.
  resources:
    requests:
      cpu: 500m
      memory: 1Gi
  # required: no two pods share a topologyKey. preferred: they do if there are too few machines.
  antiAffinity: required
  topologyKey: kubernetes.io/hostname
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# Replicas of the metadata database. Their number can't be changed later. Five survive two failures.
databases:
  replicas: 3
  # Objects and old versions to plan for. Each volume gets 5Gi and 1.5 KiB an object, as docs/deploy/sizing.md explains,
  # unless storage.size is set. Choose it at the installation: the volumes can't be changed later.
  objects: 10000000
  storage:
    className: ''
  # As for the nodes.
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
  antiAffinity: required
  topologyKey: kubernetes.io/hostname
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# Keeps the metadata in a PostgreSQL server of yours, as docs/deploy/postgres.md describes. Then there are no database pods.
# Set url, secret or both.
postgres:
  # Without a password, such as postgres://s3d@HOST:5432/s3d
  url: ''
  # Name of a Secret of yours. It has the password if url is set, and else the whole URL.
  secret: ''
  # Default: password if url is set, and else url.
  secretKey: ''
  # Name of a Secret with the server's CA. Default: the public CAs.
  caSecret: ''
  caKey: ca.crt
  # A store that exists refuses another engine unless this is true. First move the metadata.
  allowEngineChange: false

updates:
  # A pod that is to be replaced keeps running until the others of its role are up and repair is done, for at most this
  # time. 0: it stops at once.
  maxHoldSeconds: 86400

# The Service for S3. The admin listener has another one, which is always internal.
service:
  type: ClusterIP
  port: 8443
  annotations: {}

secrets:
  # false: the Secrets exist already. Tools that render the chart without asking the cluster need this.
  create: true

certificates:
  # Further DNS names and IP addresses by which clients reach S3.
  names: []
  # Raise this number to give all pods new keys and certificates from the same CA, which restarts them.
  generation: 1

# Certificates are valid for two years. A CronJob renews them, and the pods load them without a restart.
renewal:
  # false: you have certificates from a CA of your own, or may not create a Role.
  enabled: true
  schedule: 17 3 * * *
  daysBefore: 180

# The pods that renew certificates and apply buckets and users. They have the nodeSelector and tolerations of the nodes.
jobs:
  # Default: requests of 50m and 128Mi, and a limit of 512Mi.
  resources: {}
  podAnnotations: {}

clusterDomain: cluster.local

# Set this to null where the cluster assigns the IDs, as OpenShift does.
podUser:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
