# A compose file as people write it for MinIO. minio_compose.test.ts runs it with the image of s3d.
services:
  minio:
    image: minio/minio
    command: server /data --console-address ":9001"
    environment:
      MINIO_ROOT_USER: admin
      MINIO_ROOT_PASSWORD: correct-horse-battery
      MINIO_UPDATE: 'off'
    ports: ['9000:9000', '9001:9001']
    volumes: ['data:/data']
    healthcheck:
      test: ['CMD', 'mc', 'ready', 'local']

  setup:
    image: minio/mc
    depends_on:
      minio: { condition: service_healthy }
    entrypoint:
      - /bin/sh
      - -ec
      - |
        mc alias set store http://minio:9000 admin correct-horse-battery
        mc mb --ignore-existing store/uploads store/public
        mc anonymous set download store/public
        mc admin user add store app secret-of-the-app
        cat > /tmp/uploads.json << 'END'
        {"Version": "2012-10-17", "Statement": [
          {"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::uploads", "arn:aws:s3:::uploads/*"]}]}
        END
        mc admin policy create store uploads /tmp/uploads.json
        mc admin policy attach store uploads --user app

volumes:
  data:
