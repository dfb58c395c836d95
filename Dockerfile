# docs/deploy/install.md says how to use the image. tests/e2e/packaging/ runs the steps of this file.

FROM node:24-bookworm AS built
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
RUN npm ci
COPY . .
RUN node_modules/node-linux-*/bin/node packaging/binary/run.ts --licenses /licenses.txt /image/usr/bin/s3d

FROM built AS assembled
RUN install -D -m 644 /licenses.txt /image/usr/share/doc/s3d/licenses.txt && packaging/container/assemble.sh /image

# The image has s3d, Node.js, BusyBox, bash, curl, tini and their libraries. It has no package manager and no set-user-ID program.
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
