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
# [[db]], [[nodes]] and the first [[auth]]. This text is stored in a ConfigMap, so it must have no secrets.
config: |
  [objects]
  inline = "4KiB"

# Name of a Secret of yours, whose files the nodes see in /etc/s3d/extra: an encryption key file or a metrics token.
# The databases see only the file that metrics_token_file names.
extraSecret: ''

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
  # A pod plans its threads and buffers with its limits, or else with its requests.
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
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
  antiAffinity: required
  topologyKey: kubernetes.io/hostname
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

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
  # Raise this number to issue new certificates from the same CA. They are valid for two years.
  generation: 1

clusterDomain: cluster.local

# Set this to null where the cluster assigns the IDs, as OpenShift does.
podUser:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
