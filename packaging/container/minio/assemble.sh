#!/bin/sh
# Makes the root file system of the image s3d:minio in the folder $2, from that of the first image in $1.
set -eu
here=$(dirname "$(readlink -f "$0")")
cp -a "$1" "$2"
cd "$2"

# As in MinIO's image, each program is in both /bin and /usr/bin, and sh is bash. Scripts rely on its braces and /dev/tcp.
cp -an bin/. usr/bin/
rm -r bin nodes usr/bin/minio usr/bin/s3d-entrypoint usr/bin/s3d-compose-setup usr/lib/s3d/healthcheck.ts
ln -s usr/bin bin
ln -sf bash usr/bin/sh

# The executable acts as MinIO under this name.
ln -s ../../../bin/s3d usr/lib/s3d/bin/minio
mv usr/bin/mc usr/lib/s3d/bin/mc-ready
install -m 755 "$here/minio.sh" usr/bin/minio
install -m 755 "$here/mc.sh" usr/bin/mc
install -m 755 "$here/entrypoint.sh" usr/bin/docker-entrypoint.sh
install -D -m 755 "$here/bitnami.sh" opt/bitnami/scripts/minio/run.sh

# The paths of MinIO's older images, of its fork, and of Bitnami's image.
mkdir -p opt/bin opt/bitnami/minio/bin opt/bitnami/minio-client/bin certs mnt
for path in opt/bin/minio usr/bin/silo opt/bitnami/minio/bin/minio; do ln -s /usr/bin/minio $path; done
for path in usr/bin/mcli opt/bitnami/minio-client/bin/mc; do ln -s /usr/bin/mc $path; done
ln -s /usr/bin/docker-entrypoint.sh opt/bitnami/scripts/minio/entrypoint.sh

# A new volume takes this mode, which lets any `--user` make a store.
install -d -o 0 -g 0 -m 1777 data bitnami/minio/data
