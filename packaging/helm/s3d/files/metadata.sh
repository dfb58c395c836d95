#!/bin/sh
# Prints the lines with secrets that complete the last table of cluster.toml, which is [[db]] or [metadata].
set -eu
chart=/etc/s3d/chart
postgres=/etc/s3d/postgres

engine=s3db
if grep -qx 'engine = "postgres"' $chart/cluster.toml; then engine=postgres; fi

# The chart refuses another engine too, but Argo CD and `helm rollback` pass its checks by. Only PostgreSQL leaves a note,
# so a store of an earlier chart also starts on a full volume.
note=/data/metadata-engine
before=$engine
if [ -s $note ]; then before=$(cat $note); elif [ -d /data/shards ]; then before=s3db; fi
if [ "$before" != $engine ] && [ ! -e $chart/allow-engine-change ]; then
  echo "the metadata of this volume is in $before, so $engine would show an empty store; restore the values of postgres," \
    "or move the metadata and set postgres.allowEngineChange=true" >&2
  exit 78
fi
if [ $engine = s3db ]; then
  rm -f $note
elif [ ! -s $note ] || [ "$before" != $engine ]; then
  echo $engine | dd of=$note.new conv=fsync status=none
  mv $note.new $note
fi

if [ $engine = s3db ]; then
  secret=$(cat /etc/s3d/keys/db-secret)
  printf "\nsecret_access_key = '%s'\n" "$secret"
  exit
fi

url=$(cat $postgres/url)
if [ -e $postgres/ca.pem ]; then
  case $url in *\?*) url="$url&" ;; *) url="$url?" ;; esac
  url=${url}sslrootcert=$postgres/ca.pem
fi
printf '\nurl = "%s"\n' "$(printf %s "$url" | tr -d '\r\n' | sed 's/["\\]/\\&/g')"
if [ -e $postgres/password ]; then echo "password_file = '$postgres/password'"; fi
