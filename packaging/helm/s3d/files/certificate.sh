#!/bin/sh
# Makes $1 a link to the newest certificate of this pod. Then it goes on in the background, and sends SIGHUP to the
# process $2 after each renewal.
set -eu
link=$1
server=$2
issued=/etc/s3d/tls/host.pem
# renew.ts names a renewal after the certificate that the chart has issued, so it fits the key that this container sees.
renewed=/etc/s3d/renewed/$POD_NAME.$(sha256sum < $issued | cut -c 1-16).pem

used=$(cat "$renewed" 2> /dev/null) || used=
if [ -n "$used" ]; then ln -sf "$renewed" "$link"; else ln -sf $issued "$link"; fi

# Processes that get the signal together take turns within a minute to close their connections. Kubelets bring the file
# at different times, so all pods look for it at the full minute.
while sleep $((60 - $(date +%s) % 60)); do
  if newest=$(cat "$renewed" 2> /dev/null) && [ "$newest" != "$used" ] && ln -sf "$renewed" "$link"; then
    kill -HUP "$server"
    used=$newest
  fi
done &
