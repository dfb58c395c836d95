#!/bin/sh
# The image's `mc`. It has only `mc ready`, the health check of compose files that were written for MinIO.
set -eu

refuse() {
  echo "mc: $1; this image has only 'mc ready ALIAS'. Use 's3d admin', or run MinIO's client in a container of its own" >&2
  exit 1
}

words='' path=/minio/health/cluster insecure=''
case ${MC_INSECURE:-} in true | on | 1) insecure=--insecure ;; esac
for argument; do
  case $argument in
    --insecure) insecure=--insecure ;;
    --cluster-read) path=/minio/health/cluster/read ;;
    --quiet | -q | --no-color) ;;
    -*) refuse "unknown flag $argument" ;;
    *) words="$words $argument" ;;
  esac
done
alias=${words#' ready '}
case $alias in '' | *[!A-Za-z0-9_]*) refuse 'unknown command' ;; esac

url=$(env | sed -n "s/^MC_HOST_$alias=//p")
if [ -n "$url" ]; then
  # The check needs no key.
  host=${url#*://}
  url=${url%%://*}://${host##*@}
elif [ "$alias" = local ]; then
  url=http://localhost:9000
else
  refuse "MC_HOST_$alias is not set"
fi

# Like MinIO's client, it waits for the store.
if curl --silent --fail --noproxy '*' $insecure --max-time 5 --retry 60 --retry-delay 1 --retry-max-time 60 \
  --retry-all-errors --output /dev/null "${url%/}$path"; then
  echo "The cluster '$alias' is ready"
else
  echo "mc: $url is not ready after a minute; 's3d admin health' says why" >&2
  exit 1
fi
