apiVersion: v2
name: s3d
description: A distributed S3-compatible object store
type: application
version: 0.24.0
appVersion: 0.24.0
kubeVersion: '>=1.25.0-0'
keywords: [s3, object-storage]
