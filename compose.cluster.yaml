# Five nodes on one machine, each with a database, a shard node and a gateway. Any two may be down without a failed read.
# To survive the loss of a disk, put each volume on a disk of its own. docs/deploy/install.md has the first steps.
name: s3d-cluster

x-container: &container
  image: localhost/s3d
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

x-node: &node
  <<: *container
  # The service `setup` builds the image.
  pull_policy: never
  depends_on:
    setup:
      condition: service_completed_successfully
  environment:
    S3D_CONFIG: /data/cluster.toml
  restart: unless-stopped
  stop_grace_period: 40s

services:
  # Makes the config and the certificates, and ends. No node can read the CA's key or the key of another node.
  setup:
    <<: *container
    build: .
    pull_policy: build
    entrypoint: [s3d-compose-setup]
    network_mode: none
    healthcheck:
      disable: true
    volumes:
      - authority:/data
      - node0:/nodes/node0
      - node1:/nodes/node1
      - node2:/nodes/node2
      - node3:/nodes/node3
      - node4:/nodes/node4

  node0:
    <<: *node
    command: [-node, '0']
    volumes: [node0:/data]
    ports: [127.0.0.1:8443:8443, 127.0.0.1:9443:9443]

  node1:
    <<: *node
    command: [-node, '1']
    volumes: [node1:/data]
    ports: [127.0.0.1:8444:8443]

  node2:
    <<: *node
    command: [-node, '2']
    volumes: [node2:/data]
    ports: [127.0.0.1:8445:8443]

  node3:
    <<: *node
    command: [-node, '3']
    volumes: [node3:/data]
    ports: [127.0.0.1:8446:8443]

  node4:
    <<: *node
    command: [-node, '4']
    volumes: [node4:/data]
    ports: [127.0.0.1:8447:8443]

volumes:
  authority:
  node0:
  node1:
  node2:
  node3:
  node4:
