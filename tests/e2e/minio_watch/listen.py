"""Prints the key of each event that MinIO's Python library gets. Arguments: HOST:PORT, key, secret, bucket."""
import json
import sys

from minio import Minio

address, key, secret, bucket = sys.argv[1:]
client = Minio(address, access_key=key, secret_key=secret, secure=False)
with client.listen_bucket_notification(bucket) as events:
    for event in events:
        print(json.dumps(event["Records"][0]["s3"]["object"]["key"]), flush=True)
