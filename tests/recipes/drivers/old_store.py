"""Acts as the application of a store that is being left, and checks what arrived in s3d.

The arguments are names of functions in this file. The variables are those of docs/use/migrate.md.
"""
import gzip
import json
import os
import random
import sys
from datetime import datetime, timezone

import boto3
from botocore import UNSIGNED
from botocore.config import Config

bucket = os.environ["BUCKET"]
old_key = {"aws_access_key_id": os.environ["OLD_KEY"], "aws_secret_access_key": os.environ["OLD_SECRET"]}
old = boto3.client("s3", os.environ["OLD_REGION"], endpoint_url=os.environ["OLD_URL"], **old_key,
                   config=Config(request_checksum_calculation="when_required"))
# With Garage and SeaweedFS, the request after an empty PUT with `Expect: 100-continue` waits until it times out.
old.meta.events.register("before-sign.s3", lambda request, **_: request.headers.__delitem__("Expect"))
new = boto3.client("s3")

large = random.Random(1).randbytes(20 << 20)
packed = gzip.compress(b"text " * 100, mtime=0)
headers = {"ContentType": "text/x-note", "CacheControl": "max-age=60", "Metadata": {"colour": "green"}}
tag_set = [{"Key": "team", "Value": "red"}]
rules = [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]
cors_rules = [{"AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.com"], "MaxAgeSeconds": 60}]
statement = {"Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject"],
             "Resource": [f"arn:aws:s3:::{bucket}/public/*"]}
lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": datetime(2099, 1, 1, tzinfo=timezone.utc),
        "ObjectLockLegalHoldStatus": "ON"}
final = {"large": large, "a b+ü/note.txt": b"note", "empty": b"", "folder/": b"", "packed.txt": packed,
         "changed": b"after!", "public/added": b"added"}


def put(key, body, **more):
    old.put_object(Bucket=bucket, Key=key, Body=body, **more)


def read(client, key, **more):
    return client.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def create():
    old.create_bucket(Bucket=bucket)


def versioning():
    old.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def fill():
    with open("large", "wb") as file:
        file.write(large)
    old.upload_file("large", bucket, "large")
    put("a b+ü/note.txt", b"note", **headers)
    put("empty", b"")
    put("folder/", b"")
    put("packed.txt", packed, ContentEncoding="gzip")
    put("changed", b"before")
    put("deleted", b"deleted")


def change():
    """Makes the last writes before the switch. The changed object keeps its size."""
    put("changed", final["changed"])
    put("public/added", final["public/added"])
    old.delete_object(Bucket=bucket, Key="deleted")


def check_objects():
    keys = [item["Key"] for item in new.list_objects_v2(Bucket=bucket)["Contents"]]
    assert keys == sorted(final), keys
    for key, body in final.items():
        assert read(new, key) == body, key
    note = new.head_object(Bucket=bucket, Key="a b+ü/note.txt")
    assert {name: note.get(name) for name in headers} == headers, note
    assert new.head_object(Bucket=bucket, Key="packed.txt").get("ContentEncoding") == "gzip"


def check_versions():
    listing = new.list_object_versions(Bucket=bucket)
    history = [read(new, "changed", VersionId=v["VersionId"]) for v in listing["Versions"] if v["Key"] == "changed"]
    assert history == [b"after!", b"before"], history
    assert [(marker["Key"], marker["IsLatest"]) for marker in listing["DeleteMarkers"]] == [("deleted", True)]


def check_old_key():
    """The page gives the key the right to read, and no other."""
    client = boto3.client("s3", **old_key)
    assert read(client, "changed") == final["changed"]
    for write in client.put_object, client.delete_object:
        try:
            write(Bucket=bucket, Key="changed")
        except client.exceptions.ClientError as error:
            assert error.response["Error"]["Code"] == "AccessDenied", error
        else:
            raise AssertionError("the key may write")


def create_locked():
    old.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    put("free", b"free")
    put("locked", b"locked", ChecksumAlgorithm="CRC32", **lock)


def check_locks():
    head = new.head_object(Bucket=bucket, Key="locked")
    assert {name: head.get(name) for name in lock} == lock, head
    assert not lock.keys() & new.head_object(Bucket=bucket, Key="free").keys()


def set_tags():
    old.put_object_tagging(Bucket=bucket, Key="large", Tagging={"TagSet": tag_set})


def check_tags():
    assert new.get_object_tagging(Bucket=bucket, Key="large")["TagSet"] == tag_set


def set_lifecycle():
    old.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})


def check_lifecycle():
    copied = new.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert copied == rules, copied


def set_policy():
    old.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def check_policy():
    assert read(boto3.client("s3", config=Config(signature_version=UNSIGNED)), "public/added") == b"added"


def set_cors():
    old.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": cors_rules})


def check_cors():
    copied = new.get_bucket_cors(Bucket=bucket)["CORSRules"]
    assert copied == cors_rules, copied


for name in sys.argv[1:]:
    globals()[name]()
