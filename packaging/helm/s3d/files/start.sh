#!/bin/sh
# Starts the database or the node of this pod. $1 is `db` or `node`, and $2 the DNS name of the pod.
set -eu
# Process 1 would lose a SIGTERM during its start, and then run until the grace period ends. Images before 0.14.0 lack tini.
if [ $$ = 1 ] && command -v tini > /dev/null; then exec tini -- sh "$0" "$@"; fi
role=$1
host=$2
ordinal=${POD_NAME##*-}
keys=/etc/s3d/keys

# The config gets its secrets here, in memory, so that the ConfigMap has none.
umask 077
{
  cat /etc/s3d/chart/cluster.toml
  sh /etc/s3d/chart/metadata.sh
} > "$S3D_CONFIG"
if [ "$role" = node ]; then
  access_key_id=$(cat $keys/access-key-id)
  secret_access_key=$(cat $keys/secret-access-key)
  printf '%s\n' '' '[[auth]]' "access_key_id = '$access_key_id'" "secret_access_key = '$secret_access_key'" \
    'account_id = "123456789012"' 'name = "main"' 'admin = true' >> "$S3D_CONFIG"
fi

# The server and `s3d admin` both look for certificates below the base path. Links keep the key off the data volume.
mkdir -p /data/certs
ln -sf /etc/s3d/tls/ca.pem /data/certs/ca.pem
ln -sf /etc/s3d/tls/host.key "/data/certs/$host.key"
sh /etc/s3d/chart/certificate.sh "/data/certs/$host.pem" $$

if [ "$role" = db ]; then exec s3d -db -db-node $((ordinal + 1)); fi
exec s3d -node "$ordinal"
