#!/bin/sh
# Runs s3d with the arguments of the container. A single store that has no config gets one first.
# It is also the image's `minio`, which compose files call from a shell.
set -eu

[ "${1:-}" != minio ] || shift
if [ "${1:-}" = server ]; then
  # MinIO's image works in /, so `server data` means /data.
  case " $* " in *' . '* | *' ./ '*) ;; *) [ "$PWD" != /data ] || cd / ;; esac
  # MinIO would take a folder in /data for a bucket.
  if [ "${TMPDIR:-}" = /data ] && [ -w /tmp ]; then export TMPDIR=/tmp; fi
  # MinIO ran as root. Overlooking its certificates would turn TLS off.
  if [ -e /root/.minio ]; then export HOME=/root; fi
  exec s3d "$@"
fi

# Commands, the parts of a cluster, and servers whose config is named never get a new config.
is_single_store() {
  [ -z "${S3D_CONFIG:-}${S3D_NODE:-}${S3D_NODE_HOST:-}${S3D_DB_ONLY:-}${S3D_DB_NODE:-}" ] || return 1
  case ${1:--} in -*) ;; *) return 1 ;; esac
  for argument; do
    case ${argument#-} in
      config* | -config* | node* | -node* | db* | -db* | h | -h | help | -help | [vV] | version | -version)
        case $argument in -*) return 1 ;; esac
        ;;
    esac
  done
}

if is_single_store "$@" && [ ! -e config/server.toml ]; then
  for folder in "$PWD" /bitnami/minio/data; do
    if [ -e "$folder/.minio.sys" ] || [ -e "$folder/.s3d.sys" ]; then
      echo "s3d: $folder has a store already; give the container the command: server $folder" >&2
      exit 78
    fi
  done
  if [ ! -w . ]; then
    echo "s3d: user $(id -u) can't write to $PWD; mount a volume there, or give the folder to this user" >&2
    exit 78
  fi
  s3d init -config config/server.toml -host "${S3D_HOST:-0.0.0.0}" -base-path "${S3D_BASE_PATH:-$PWD}" > /dev/null
  if [ -e /etc/s3d/apply.toml ]; then
    printf '\n[apply]\nfile = "/etc/s3d/apply.toml"\n' >> config/server.toml
  fi
  # The keys themselves would stay in the log.
  echo "made $PWD/config/server.toml with new keys"
  echo "to print them: docker exec CONTAINER s3d env"
  echo "to get the CA: docker cp CONTAINER:${S3D_BASE_PATH:-$PWD}/certs/ca.pem ."
fi
exec s3d "$@"
