#!/bin/sh
# Health check of the container. It asks whether s3d can serve reads, and prints the answer.
# S3D_HEALTH_URL names another address, such as /health of a database.
# It starts no Node.js, because it runs every ten seconds within the server's limits for memory and CPU.
set -u

# Ends the check if the URL $1 answers.
ask() {
  # The request has no credentials and goes to the own container, whose certificate may have any name and issuer.
  if answer=$(curl --silent --show-error --insecure --globoff --noproxy '*' --max-time 8 --write-out '%{http_code}' "$1" 2>&1); then
    printf '%s' "${answer%???}"
    case $answer in *200) exit 0 ;; *) exit 1 ;; esac
  fi
  problem="$1: ${answer%???}"
}

# Prints the key $2 of the config $1, from the lines before its first table.
setting() {
  sed -n "/^\[/q; s/^$2 = //p" "$1" | tr -d '"'
}

ask "${S3D_HEALTH_URL:-https://127.0.0.1:$((${S3D_PORT:-8443} + 1000))/health/ready}"

# `s3d server` has its address from its command line, and writes it into the config in its run folder.
[ -n "${S3D_HEALTH_URL:-}" ] || for root in "${S3D_RUNTIME_DIR:-/dev/shm}" "${XDG_RUNTIME_DIR:-}" /tmp; do
  for config in "$root"/s3d-server-*/server.toml; do
    [ -r "$config" ] || continue
    host=$(setting "$config" host)
    case $host in 0.0.0.0) host=127.0.0.1 ;; ::) host='[::1]' ;; *:*) host="[$host]" ;; esac
    if [ "$(setting "$config" tls)" = false ]; then scheme=http; else scheme=https; fi
    ask "$scheme://$host:$(setting "$config" port)/minio/health/ready"
  done
done
printf '%s' "$problem"
exit 1
