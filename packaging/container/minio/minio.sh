#!/bin/bash
# The program `minio` of s3d:minio. Many setups call it without the entrypoint.
set -eu

[ $$ != 1 ] || exec tini -- "$0" "$@"

# MinIO's image reads the secrets of these names without being told to.
for pair in ROOT_USER=access_key ROOT_PASSWORD=secret_key KMS_SECRET_KEY=kms_master_key; do
  variable=MINIO_${pair%=*}_FILE file=${pair#*=}
  if [[ ! -v $variable && (-s /run/secrets/$file || -s $file) ]]; then export "$variable=$file"; fi
done

# Bitnami's image declares this volume, and MinIO's doesn't. So it may cover data that MinIO's image wrote to a volume above it.
covered=/bitnami/minio/data
if [[ "$* ${MINIO_VOLUMES:-}" = *bitnami* && -z ${STARTS_AS_BITNAMI:-} && ! -e $covered/.minio.sys && ! -e $covered/.s3d.sys ]] &&
  grep -qE "/[0-9a-f]{64}(/_data)? $covered " /proc/self/mountinfo &&
  grep -qE '^([^ ]+ ){4}/bitnami(/minio)? ' /proc/self/mountinfo; then
  echo "s3d: an empty volume of this image covers $covered in yours; mount yours outside /bitnami, and name that path in the command" >&2
  exit 78
fi

# A read-only root may have no other place.
[ -w /tmp ] || export TMPDIR=${TMPDIR:-/dev/shm}
exec /usr/lib/s3d/bin/minio "$@"
