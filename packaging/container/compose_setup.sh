#!/bin/sh
# Prepares the five nodes of compose.cluster.yaml before each start. The config and the CA are in /data, which no node
# mounts. The volume of each node, below /nodes, gets the config and its own certificate. Keys are made only once.
set -eu
umask 077
cd /data
nodes='node0 node1 node2 node3 node4'

# New volumes are open to all users. Their owner has no need for that.
[ "$(id -u)" != 10001 ] || find /data /nodes/* -maxdepth 0 -user 10001 -perm 1777 -exec chmod 755 {} +

# With another cluster secret, a node could never read its data again.
for node in $nodes; do
  if [ -e "/nodes/$node/cluster.secret" ] && ! { [ -e cluster.toml ] && cmp -s cluster.secret "/nodes/$node/cluster.secret"; }; then
    echo "s3d: the volume 'authority' lacks cluster.toml or cluster.secret of the cluster to which $node belongs;" \
      "restore it, or copy both files from that node" >&2
    exit 78
  fi
done

random_hex() {
  node -p "crypto.randomBytes($1).toString('hex')"
}

if [ ! -e cluster.toml ]; then
  db_secret=$(random_hex 20)
  access_key_id=$(random_hex 10)
  secret_access_key=$(random_hex 20)
  cat > cluster.toml.new << END
version = "1.0"
region = "us-east-1"
host = "0.0.0.0"
port = 8443
base_path = "/data"

[objects]
inline = "4KiB"

[rs]
data = 3
parity = 2

[[db]]
id = 1
host = "node{0...4}"
port = 6660
raft_port = 7660
path = "db/"
access_key_id = "s3db"
secret_access_key = "$db_secret"

[[nodes]]
id = 0
host = "node{0...4}"
port = 9990
path = "shards/"

[[auth]]
access_key_id = "$access_key_id"
secret_access_key = "$secret_access_key"
account_id = "123456789012"
name = "main"
admin = true
END
  sync cluster.toml.new
  mv cluster.toml.new cluster.toml
  echo 'made cluster.toml with new keys'
  echo 'to print them: docker compose -f compose.cluster.yaml exec node0 s3d env'
fi

# This also renews certificates that end within 60 days.
s3d certs -config cluster.toml > /dev/null
for node in $nodes; do
  mkdir -p "/nodes/$node/certs"
  for file in cluster.toml cluster.secret certs/ca.pem "certs/$node.pem" "certs/$node.key"; do
    target=/nodes/$node/$file
    if ! cmp -s "$file" "$target"; then
      cp "$file" "$target.new"
      sync "$target.new"
      mv "$target.new" "$target"
      echo "wrote $file of $node"
    fi
  done
done
