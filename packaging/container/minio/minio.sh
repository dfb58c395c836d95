#!/bin/bash
# The program `minio` of s3d:minio. Many setups call it without the entrypoint.
set -eu

[ $$ != 1 ] || exec tini -- "$0" "$@"

# MinIO's image reads the secrets of these names without being told to.
for pair in ROOT_USER=access_key ROOT_PASSWORD=secret_key KMS_SECRET_KEY=kms_master_key; do
  variable=MINIO_${pair%=*}_FILE file=${pair#*=}
  if [[ ! -v $variable && (-s /run/secrets/$file || -s $file) ]]; then export "$variable=$file"; fi
done

# A read-only root may have no other place.
[ -w /tmp ] || export TMPDIR=${TMPDIR:-/dev/shm}
exec /usr/lib/s3d/bin/minio "$@"
