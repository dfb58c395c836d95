# One store, with each object as a file in the volume `data`. docs/deploy/install.md has the first steps.
name: s3d

services:
  s3d:
    build: .
    # The certificate is made for this name, and for localhost.
    hostname: s3d
    ports:
      # Remove 127.0.0.1 from the first line to serve other machines. The second port is the admin listener.
      - 127.0.0.1:8443:8443
      - 127.0.0.1:9443:9443
    volumes:
      - data:/data
      # Buckets, users and keys that are there from the first start on: see docs/use/declare.md.
      # - ./store.toml:/etc/s3d/apply.toml:ro
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    restart: unless-stopped
    stop_grace_period: 40s

volumes:
  data:
