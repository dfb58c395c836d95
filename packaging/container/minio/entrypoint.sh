#!/bin/bash
# The entrypoint of s3d:minio. It takes the commands of MinIO's image, and those of Bitnami's, which needs none.
set -eu

# The kernel drops each signal to process 1 for which it has no handler, so a stop during the start would be lost.
[ $$ != 1 ] || exec tini -- "$0" "$@"

if [ $# = 0 ]; then
  set -- /opt/bitnami/scripts/minio/run.sh
elif ! type -P -- "$1" > /dev/null; then
  set -- minio "$@"
fi

if [ -n "${MINIO_USERNAME:-}" ] && [ -n "${MINIO_GROUPNAME:-}" ]; then
  uid=1000 gid=1000
  if [ -n "${MINIO_UID:-}" ] && [ -n "${MINIO_GID:-}" ]; then uid=$MINIO_UID gid=$MINIO_GID; fi
  unset MINIO_USERNAME MINIO_GROUPNAME MINIO_UID MINIO_GID
  # Without a namespace to enter, this only changes the user, and drops its other groups.
  [ "$(id -u):$(id -g)" = "$uid:$gid" ] || set -- nsenter -F -S "$uid" -G "$gid" -- "$(type -P -- "$1")" "${@:2}"
fi
exec "$@"
