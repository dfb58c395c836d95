#!/bin/sh
# Completes the root file system of the image in the folder $1, which already has usr/bin/s3d.
# This runs in a build stage of the Dockerfile, on Debian.
set -eu
image=$1
here=$(dirname "$(readlink -f "$0")")
downloads=$(mktemp -d)
chown _apt "$downloads"
cd "$downloads"

apt-get update -qq
# Health checks that were written for MinIO's image call curl or bash. The entrypoint makes tini process 1.
programs='bash busybox curl tini'
# shellcheck disable=SC2086
libraries=$(apt-cache depends --recurse --important $programs libstdc++6 libisal2 | grep -E '^(lib|zlib|gcc)' | sort -u)
# shellcheck disable=SC2086
apt-get download -qq $programs $libraries
mkdir -p "$image/var/lib/dpkg/status.d"
for package in *.deb; do
  dpkg-deb --extract "$package" "$image"
  # Vulnerability scanners read the versions of the packages here.
  dpkg-deb --field "$package" > "$image/var/lib/dpkg/status.d/${package%%_*}"
done

cd "$image"
rm -r "$downloads" usr/bin/tini-static usr/lib/*/gconv usr/share/locale usr/share/man
for applet in $(bin/busybox --list); do
  [ -e "bin/$applet" ] || ln -s busybox "bin/$applet"
done

mkdir -p usr/lib/s3d/bin dev proc root sys run
mkdir -m 1777 tmp
cp /etc/os-release etc/os-release
echo 'hosts: files dns' > etc/nsswitch.conf
printf '%s\n' 'root:x:0:0::/root:/bin/sh' 's3d:x:10001:10001::/nonexistent:/bin/false' > etc/passwd
printf '%s\n' 'root:x:0:' 's3d:x:10001:' > etc/group

chmod 755 usr/bin/s3d
# The executable acts as Node.js under this name.
ln -s s3d usr/bin/node
# Earlier images had the program here.
ln -s ../../../bin/s3d usr/lib/s3d/bin/s3d
install -m 755 "$here/entrypoint.sh" usr/bin/s3d-entrypoint
ln -s s3d-entrypoint usr/bin/minio
install -m 755 "$here/mc.sh" usr/bin/mc
install -m 755 "$here/compose_setup.sh" usr/bin/s3d-compose-setup
install -m 755 "$here/healthcheck.sh" usr/bin/s3d-healthcheck
install -m 644 "$here/healthcheck.ts" usr/lib/s3d/healthcheck.ts

# A new volume takes owner and mode from the folder on which it is mounted. This mode lets any `--user` make a store.
install -d -o 10001 -g 10001 -m 1777 data nodes/node0 nodes/node1 nodes/node2 nodes/node3 nodes/node4
