#!/bin/bash
# The program `mc` of s3d:minio. packaging/mc has its commands.
set -eu

# The usual health check starts no Node.js, because it may run every second within the server's limits for memory and CPU.
# With Bitnami's variables, the start is about to give the alias another address.
config=${MC_CONFIG_DIR:-${HOME:-}/.mc}/config.json
if [[ $* = 'ready local' && ! -e $config && -z ${MINIO_API_PORT_NUMBER:-}${MINIO_SCHEME:-} ]]; then
  exec /usr/lib/s3d/bin/mc-ready "$@"
fi
exec /usr/bin/node /usr/lib/s3d/mc.mjs "$@"
