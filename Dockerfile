# docs/deploy/install.md says how to use the image. tests/e2e/packaging/ runs the steps of this file.

FROM node:24-bookworm AS built
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
RUN npm ci
COPY . .
RUN node_modules/node-linux-*/bin/node packaging/binary/run.ts --without-isal --licenses /licenses.txt /image/usr/bin/s3d

FROM built AS assembled
RUN install -D -m 644 /licenses.txt /image/usr/share/doc/s3d/licenses.txt && packaging/container/assemble.sh /image

FROM assembled AS assembled_minio
RUN packaging/container/minio/assemble.sh /image /minio && node_modules/node-linux-*/bin/node packaging/mc/build.ts /minio/usr/lib/s3d/mc.mjs

# `--target minio` builds the image s3d:minio, which starts as MinIO's does. See docs/reference/minio-image.md.
# Like that, it has no health check: Swarm hides a host from the others until it is healthy, so no cluster would form.
FROM scratch AS minio
LABEL org.opencontainers.image.title="s3d" \
      org.opencontainers.image.description="A distributed S3-compatible object store, in place of MinIO" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=assembled_minio /minio /
ENV PATH=/usr/local/bin:/usr/bin S3D_DIALECT=minio MINIO_CONFIG_ENV_FILE=config.env MC_CONFIG_DIR=/tmp/.mc
# Compose hands the unnamed volumes of a container to its replacement only at paths that the new image declares.
VOLUME ["/data", "/bitnami/minio/data"]
# Proxies and CI runners choose or await the ports of an image, so the console's is left out.
EXPOSE 9000
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]

# The last stage is what `docker build` makes by default.
# The image has s3d, Node.js, BusyBox, bash, curl, tini, ISA-L and their libraries. It has no package manager and no set-user-ID program.
FROM scratch
LABEL org.opencontainers.image.title="s3d" \
      org.opencontainers.image.description="A distributed S3-compatible object store" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=assembled /image /
ENV PATH=/usr/bin:/bin
# A restore needs room for the whole database here. With a read-only root, only the volume has that: /dev/shm has 64 MiB.
# A folder below /data would be missing in volumes that exist.
ENV TMPDIR=/data
USER 10001:10001
WORKDIR /data
VOLUME ["/data"]
# S3 and the admin listener, and S3 of `server`.
EXPOSE 8443 9443 9000
HEALTHCHECK --interval=10s --timeout=10s --start-period=2m CMD ["s3d-healthcheck"]
ENTRYPOINT ["s3d-entrypoint"]
