#!/bin/bash
# Starts the server of a container that has no command, by the variables of Bitnami's image. Arguments are further flags.
set -eu

usual=/bitnami/minio/data

refuse() {
  echo "s3d: $1; nothing was changed" >&2
  exit 78
}

is_yes() {
  [[ ${1,,} =~ ^(yes|true|1)$ ]]
}

has_store() {
  [ -e "$1/.minio.sys" ] || [ -e "$1/.s3d.sys" ]
}

# Tells whether the operator has mounted something at $1. Runtimes name the volumes that they add by 64 hexadecimal digits.
is_mounted() {
  local root point
  while read -r _ _ _ root point _; do
    if [[ $point = "$1" && ! $root =~ /[0-9a-f]{64}(/_data)?$ ]]; then return 0; fi
  done < /proc/self/mountinfo
  return 1
}

# Sets `folder`. Bitnami's older images kept their data in /data, and many setups still mount a volume there.
choose_folder() {
  local point other
  if [ -n "${MINIO_DATA_DIR:-}" ]; then
    folder=$MINIO_DATA_DIR
  elif [ ! -x /data ] || [ ! -x $usual ]; then
    refuse "user $UID can't look into both /data and $usual; name the store's folder in MINIO_DATA_DIR"
  elif has_store $usual; then
    folder=$usual
    if has_store /data && [ ! /data -ef $usual ]; then
      refuse "both /data and $usual hold a store; name the right one in MINIO_DATA_DIR"
    fi
  elif has_store /data || { is_mounted /data && ! is_mounted $usual; }; then
    folder=/data
  else
    folder=$usual
  fi
  if has_store "$folder"; then return; fi
  while read -r _ _ _ _ point _; do
    # The kernel writes a space in a path as an octal escape.
    printf -v point %b "${point//\\/\\0}"
    for other in "$point" "${point%/}/data" "${point%/}/minio"; do
      if has_store "$other"; then
        refuse "$other holds a store, and $folder has none; set MINIO_DATA_DIR=$other, or for a new store give the command: server $folder"
      fi
    done
  done < /proc/self/mountinfo
}

for name in MINIO_{DATA_DIR,API_PORT_NUMBER,CONSOLE_PORT_NUMBER,BROWSER,SCHEME,SKIP_CLIENT,DISTRIBUTED_MODE_ENABLED,DEFAULT_BUCKETS}; do
  file=${name}_FILE
  [ -n "${!file:-}" ] || continue
  [ -r "${!file}" ] || refuse "$file: can't read ${!file}"
  export "$name=$(< "${!file}")"
  unset "$file"
done

scheme=${MINIO_SCHEME:-http}
port=${MINIO_API_PORT_NUMBER:-${MINIO_PORT_NUMBER:-9000}}
disks=()
if is_yes "${MINIO_DISTRIBUTED_MODE_ENABLED:-}"; then
  [ -n "${MINIO_DISTRIBUTED_NODES:-}" ] || refuse 'MINIO_DISTRIBUTED_MODE_ENABLED needs MINIO_DISTRIBUTED_NODES'
  read -ra disks <<< "${MINIO_DISTRIBUTED_NODES//[,;]/ }"
  disks=("${disks[@]/#/$scheme://}")
  if [[ $MINIO_DISTRIBUTED_NODES != *...* ]]; then
    choose_folder
    disks=("${disks[@]/%/:$port$folder}")
  fi
  unset MINIO_DISTRIBUTED_NODES
elif [ -z "${S3D_VOLUMES:-}${MINIO_VOLUMES:-}" ]; then
  choose_folder
  disks=("$folder")
fi

# Scripts for Bitnami's image expect the alias `local` to have the administrator's key.
user=${MINIO_ROOT_USER:-${MINIO_ACCESS_KEY:-}} password=${MINIO_ROOT_PASSWORD:-${MINIO_SECRET_KEY:-}}
[ ! -r "${MINIO_ROOT_USER_FILE:-}" ] || user=$(< "$MINIO_ROOT_USER_FILE")
[ ! -r "${MINIO_ROOT_PASSWORD_FILE:-}" ] || password=$(< "$MINIO_ROOT_PASSWORD_FILE")
if [ -n "$password" ] && ! is_yes "${MINIO_SKIP_CLIENT:-}"; then
  printf '%s\n' "$user" "$password" | mc alias set --api S3v4 local "$scheme://localhost:$port" > /dev/null ||
    echo "warning: mc's alias 'local' has no key; MINIO_SKIP_CLIENT=yes leaves this step out"
fi

export STARTS_AS_BITNAMI=yes MINIO_CERTS_DIR=${MINIO_CERTS_DIR:-/certs}
set -- --address ":$port" --console-address ":${MINIO_CONSOLE_PORT_NUMBER:-9001}" "$@" "${disks[@]}"
# The server would say that these have no effect.
unset MINIO_{DATA_DIR,API_PORT_NUMBER,PORT_NUMBER,CONSOLE_PORT_NUMBER,SKIP_CLIENT,DISTRIBUTED_MODE_ENABLED}
exec minio server "$@"
