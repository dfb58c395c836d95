#!/bin/sh
# Runs s3d with the arguments of the container. A single store that has no config gets one first.
# It is also the image's `minio`, which compose files call from a shell.
set -eu

# The kernel drops each signal to process 1 for which it has no handler, so a stop during the start would be lost.
[ $$ != 1 ] || exec tini -- "$0" "$@"

# For root, the `test -w` of BusyBox is true even on a read-only file system.
is_writable() {
  bash -c 'test -w "$0"' "$1"
}

# A new volume is open to all users. Its owner has no need for that. A folder of another user, such as the host's /tmp, stays open.
if [ "$(id -u)" = 10001 ] && is_writable /data; then find /data -maxdepth 0 -user 10001 -perm 1777 -exec chmod 755 {} +; fi

[ "${1:-}" != minio ] || shift
if [ "${1:-}" = server ]; then
  # MinIO's image works in /, so `server data` means /data.
  case " $* " in *' . '* | *' ./ '*) ;; *) [ "$PWD" != /data ] || cd / ;; esac
  # MinIO would take a folder in /data for a bucket.
  if [ "${TMPDIR:-}" = /data ] && is_writable /tmp; then export TMPDIR=/tmp; fi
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

if is_single_store "$@" && [ -e config/server.toml ]; then
  if ! bash -c 'test -r config/server.toml'; then
    owner=$(stat -c %u:%g config/server.toml)
    echo "s3d: user $(id -u) can't read $PWD/config/server.toml, which belongs to $owner;" \
      "run the container with --user $owner, or give the store to this user" >&2
    exit 78
  fi
elif is_single_store "$@"; then
  for folder in "$PWD" /bitnami/minio/data; do
    if [ -e "$folder/.minio.sys" ] || [ -e "$folder/.s3d.sys" ]; then
      echo "s3d: $folder has a store already; give the container the command: server $folder" >&2
      exit 78
    fi
  done
  if ! is_writable .; then
    owner=$(stat -c %u:%g .)
    echo "s3d: user $(id -u) can't write to $PWD, which belongs to $owner;" \
      "mount a writable volume there, give the folder to this user, or run the container with --user $owner" >&2
    exit 78
  fi
  # A stop waits for the config, because the next start would not complete it.
  trap 'is_stopped=yes' TERM INT
  s3d init -config config/server.toml -host "${S3D_HOST:-0.0.0.0}" -base-path "${S3D_BASE_PATH:-$PWD}" > /dev/null
  if [ -e /etc/s3d/apply.toml ]; then
    printf '\n[apply]\nfile = "/etc/s3d/apply.toml"\n' >> config/server.toml
  fi
  # The keys themselves would stay in the log.
  echo "made $PWD/config/server.toml with new keys"
  echo "to print them: docker exec CONTAINER s3d env"
  echo "to get the CA: docker cp CONTAINER:${S3D_BASE_PATH:-$PWD}/certs/ca.pem ."
  trap - TERM INT
  [ -z "${is_stopped:-}" ] || exit 0
fi
exec s3d "$@"
