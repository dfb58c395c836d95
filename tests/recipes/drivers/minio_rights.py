"""Makes users in MinIO, moves them by `move.sh`, and checks that s3d lets none of them do more than MinIO does.

The argument is `prepare` or `check`. The variables are those of docs/use/migrate.md, and the bucket is `docs`.
"""
import json
import os
import subprocess
import sys

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

SECRET = "secret-of-the-application"
KEYS = ["app1/a", "hr/salaries.txt", "home/home/a"]
config = Config(retries={"total_max_attempts": 1}, request_checksum_calculation="when_required")


def statement(effect, action, resource, **more):
    return {"Effect": effect, "Action": [action], "Resource": [f"arn:aws:s3:::{resource}"], **more}


policies = {
    "prefix": [statement("Allow", "s3:*", "docs/app1/*"),
               statement("Allow", "s3:ListBucket", "docs", Condition={"StringLike": {"s3:prefix": ["app1/*"]}})],
    "home": [statement("Allow", "s3:GetObject", "docs/home/${aws:username}/*"), statement("Allow", "s3:*", "other/*")],
    "no-hr": [statement("Deny", "s3:GetObject", "docs/hr/*"), statement("Deny", "s3:ListBucket", "docs/*")],
    "odd": [statement("Allow", "s3:*", "docs/*"), statement("Deny", "s3:*", "*/salaries.txt")],
}
# Each key with what it must still be able to do. None: the steps must stop, and leave it without rights.
expected = {
    "prefix": {"get app1/a", "put app1/a", "delete app1/a", "list app1/"},
    "home": {"get home/home/a"},
    "grouped": {"get app1/a", "put hr/salaries.txt"},
    "odd": None,
    "disabled": None,
    "left": None,
    "service": None,
}


def old(key=os.environ["OLD_KEY"], secret=os.environ["OLD_SECRET"]):
    return boto3.client("s3", os.environ["OLD_REGION"], endpoint_url=os.environ["OLD_URL"], config=config,
                        aws_access_key_id=key, aws_secret_access_key=secret)


def mc(line):
    subprocess.run(f"mc {line}", shell=True, check=True)


def prepare():
    old().create_bucket(Bucket="docs")
    boto3.client("s3").create_bucket(Bucket="docs")
    mc('alias set old "$OLD_URL" "$OLD_KEY" "$OLD_SECRET"')
    for name, statements in policies.items():
        with open("policy.json", "w") as file:
            json.dump({"Version": "2012-10-17", "Statement": statements}, file)
        mc(f"admin policy create old {name} policy.json")
    users = {"prefix": "prefix", "home": "home", "odd": "odd", "grouped": "readwrite", "disabled": "readwrite",
             "left": "readwrite"}
    for user, policy in users.items():
        mc(f"admin user add old {user} {SECRET}")
        mc(f"admin policy attach old {policy} --user {user}")
    for group, member, policy in ("staff", "grouped", "no-hr"), ("former", "left", "readonly"):
        mc(f"admin group add old {group} {member}")
        mc(f"admin policy attach old {policy} --group {group}")
    mc("admin group disable old former")
    mc("admin user disable old disabled")
    mc(f"admin user svcacct add old grouped --access-key service --secret-key {SECRET} --policy policy.json")


def allowed(client, owner):
    """Returns the names of the requests that succeed."""
    requests = {"set policy": (client.delete_bucket_policy, {}), "list versions": (client.list_object_versions, {})}
    for key in KEYS:
        owner.put_object(Bucket="docs", Key=key, Body=b"x")
        requests |= {
            f"get {key}": (client.get_object, {"Key": key}),
            f"get version {key}": (client.get_object, {"Key": key, "VersionId": "null"}),
            f"copy {key}": (client.copy_object, {"Key": "app1/copy", "CopySource": f"docs/{key}"}),
            f"publish {key}": (client.put_object_acl, {"Key": key, "ACL": "public-read"}),
            f"put {key}": (client.put_object, {"Key": key}),
            f"delete {key}": (client.delete_object, {"Key": key}),
        }
    requests |= {f"list {prefix}": (client.list_objects_v2, {"Prefix": prefix}) for prefix in ("", "app1/", "hr/")}
    names = set()
    for name, (request, arguments) in requests.items():
        try:
            request(Bucket="docs", **arguments)
            names.add(name)
        except ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (403, 501), (name, error)
            # MinIO closes the connection after some refusals, without saying so.
            client.close()
    return names


def check():
    for key, needed in expected.items():
        moved = subprocess.run(["bash", "-e", "move.sh"], env={**os.environ, "APP_KEY": key, "APP_SECRET": SECRET})
        assert (moved.returncode == 0) == (needed is not None), key
    for key, needed in expected.items():
        new = boto3.client("s3", aws_access_key_id=key, aws_secret_access_key=SECRET, config=config)
        here, there = allowed(new, boto3.client("s3")), allowed(old(key, SECRET), old())
        assert here <= there, f"{key} may do more than in MinIO: {sorted(here - there)}"
        assert here == set() if needed is None else needed <= here, f"{key} may do: {sorted(here)}"


{"prepare": prepare, "check": check}[sys.argv[1]]()
