"""Makes users in MinIO, and checks after their import that both stores allow and refuse the same requests.

The argument is `prepare`, `check`, or `show`, which prints MinIO's decisions. The variables are those of docs/use/migrate.md.
"""
import base64
import hashlib
import http.client
import json
import os
import re
import ssl
import subprocess
import sys
from fnmatch import fnmatchcase
from urllib.parse import urlsplit

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

SECRET = "secret-of-the-application"
OBJECTS = ["docs/app1/a", "docs/hr/salaries.txt", "docs/home/home/a", "docs-old/a"]


def statement(effect, actions, resources, resource="Resource", **condition):
    return {"Effect": effect, "Action": [f"s3:{name}" for name in actions.split()],
            resource: [f"arn:aws:s3:::{name}" for name in resources.split()], **({"Condition": condition} if condition else {})}


def allow(*words, **more):
    return statement("Allow", *words, **more)


def deny(*words, **more):
    return statement("Deny", *words, **more)


everything = allow("*", "*")
# Each policy has a user of the same name.
policies = {
    "prefix": [allow("*", "docs/app1/*"), allow("ListBucket", "docs", StringLike={"s3:prefix": ["app1/*"]})],
    "home": [allow("GetObject PutObject", "docs/home/${aws:username}/*"), allow("DeleteObject", "docs/home/${aws:userid}/*"),
             allow("GetObjectTagging", "docs/home/${ldap:username}/*")],
    "odd": [allow("*", "docs/*"), deny("*", "*/salaries.txt")],
    "no-hr": [deny("GetObject", "docs/hr/*"), deny("ListBucket", "docs/*")],
    "bucket-only": [allow("*", "docs")],
    "bucket-star": [allow("Get* List*", "docs*")],
    "bucket-slash": [allow("ListBucket", "docs/ *-old")],
    "objects": [allow("GetObject PutObject DeleteObject", "docs/*")],
    "versions": [allow("GetObjectVersion DeleteObjectVersion ListBucketVersions GetObjectVersionTagging", "docs/*")],
    "tags": [allow("GetObjectTagging PutObjectTagging DeleteObjectTagging", "docs/app1/*")],
    "attributes": [allow("GetObject GetObjectAttributes", "docs/*")],
    "uploads": [allow("ListBucketMultipartUploads ListMultipartUploadParts AbortMultipartUpload", "docs/*")],
    "settings": [allow("GetBucketPolicy GetBucketLocation PutBucketTagging ListAllMyBuckets ForceDeleteBucket", "docs/*")],
    "no-reads": [everything, deny("GetObject", "docs/hr/*"), deny("GetObjectVersion", "docs/app1/*")],
    "no-deletes": [everything, deny("DeleteObject", "docs/hr/*"), deny("DeleteObjectVersion", "docs/app1/*")],
    "no-tags": [everything, deny("GetObjectTagging DeleteObjectTagging", "docs/hr/*"), deny("GetObjectVersionTagging", "*")],
    "no-writes": [everything, deny("PutObject", "docs/hr/*"), deny("PutObjectTagging", "docs/app1/*")],
    "no-versions": [everything, deny("ListBucketVersions", "docs")],
    "no-settings": [everything, deny("GetBucketPolicy DeleteBucket CreateBucket", "docs/* new")],
    "not-resource": [allow("GetObject ListBucket", "docs/*", resource="NotResource")],
    "only-docs": [everything, deny("*", "docs/*", resource="NotResource")],
    "top-level": [allow("ListBucket", "docs", StringEquals={"s3:prefix": ["", "hr/"]})],
    "no-hr-list": [everything, deny("ListBucket", "docs", StringLike={"s3:prefix": ["hr/*"]})],
    "local": [allow("GetObject", "*", IpAddress={"aws:SourceIp": ["127.0.0.0/8"]}),
              allow("PutObject", "*", IpAddress={"aws:SourceIp": ["192.0.2.0/24"]})],
    "keep-versions": [everything, deny("DeleteObject", "docs/*", StringNotEquals={"s3:versionid": [""]})],
    "no-referer": [everything, deny("GetObject", "docs/*", StringLike={"aws:Referer": ["*"]})],
    "by-type": [everything, deny("PutObject", "docs/*", StringEquals={"aws:principaltype": ["User"]})],
    "by-tag": [allow("*", "docs/*", StringNotEquals={"s3:ExistingObjectTag/a": ["b"]})],
    "by-new-tag": [allow("*", "docs/*", StringNotEquals={"s3:RequestObjectTag/a": ["b"]})],
    "claims": [allow("GetObject", "docs/home/${jwt:preferred_username}/* docs/home/${ldap:username}/*")],
    "star": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::docs/*"]},
             {"Effect": "Allow", "Action": ["admin:*"]}, {"Effect": "Allow", "Action": ["kms:*"]}],
    "wildcard": [{"Effect": "Allow", "Action": ["*"], "Resource": ["arn:aws:s3:::docs/app1/*"]}],
    "deny-wildcard": [everything, {"Effect": "Deny", "Action": ["*"], "Resource": ["arn:aws:s3:::docs/app1/*"]}],
}
users = {**{name: name for name in policies}, "grouped": "readwrite", "disabled": "readwrite", "left": "readwrite",
         "member": None, "reader": "readonly", "writer": "writeonly", "boss": "consoleAdmin", "doctor": "diagnostics"}
groups = {"staff": ("grouped", "no-hr"), "former": ("left", "readonly"), "the team": ("member", "prefix")}
# Each service account with its parent and its own policy.
services = {"service": ("grouped", "odd"), "inherits": ("home", None), "narrow": ("reader", "prefix"), "off": ("boss", None),
            "of-disabled": ("disabled", None), "of-left": ("left", None), "no-version": ("home", "no-version"),
            "lister": ("versions", "bucket-slash"), "of-root": (os.environ["OLD_KEY"], "prefix")}

# Requests that only MinIO allows, by key. The manual names each of these differences.
lost = {
    "*": ["buckets all"],
    "home inherits no-version objects writer no-writes": ["put-tagged *"],
    "no-versions no-hr-list grouped service": ["versions*"],
    "no-reads no-referer grouped": ["attributes-version *"],
    "odd service": ["object-acl docs/hr/*"],
    "keep-versions": ["delete-many-version *"],
    "wildcard": ["*"],
}


class Store:
    """Sends signed requests. boto3 would take several times as long."""

    def __init__(self, url, region, owner):
        self.url, self.region, self.owner, self.uploads = url, region, owner, {}
        host = urlsplit(url).netloc
        self.connection = http.client.HTTPConnection(host) if url.startswith("http:") else http.client.HTTPSConnection(
            host, context=ssl.create_default_context(cafile=os.environ["AWS_CA_BUNDLE"]))

    def send(self, method, path, body="", headers=None, key=None):
        digest = {"Content-MD5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode()} if body else {}
        request = AWSRequest(method, f"{self.url}/{path}", data=body.encode(), headers={**digest, **(headers or {})})
        S3SigV4Auth(Credentials(*((key, SECRET) if key else self.owner)), "s3", self.region).add_auth(request)
        self.connection.request(method, f"/{path}", body.encode(), dict(request.headers))
        answer = self.connection.getresponse()
        text = answer.read().decode()
        # MinIO closes the connection after some refusals, without saying so.
        if answer.status >= 400 and self.url.startswith("http:"):
            self.connection.close()
        assert answer.status < 300 or (key and answer.status in (403, 404, 409)), (key, method, path, text)
        return answer.status, text

    def upload(self, path):
        if path not in self.uploads:
            self.uploads[path] = re.search("<UploadId>(.*)</UploadId>", self.send("POST", f"{path}?uploads")[1])[1]
        return f"{path}?uploadId={self.uploads[path]}"

    def allowed(self, key):
        """Returns the names of the requests that are not refused."""
        names = {name for name, request in self.requests()
                 for status, text in [self.send(*request, key=key)] if status != 403 and not re.search("<Code>(AccessDenied|InvalidAccessKeyId)", text)}
        self.uploads = {path: upload for path, upload in self.uploads.items() if f"abort {path}" not in names}
        if "create new" in names:
            self.send("DELETE", "new")
        return names

    def requests(self):
        tagging = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
        attributes = {"x-amz-object-attributes": "ETag"}
        yield "buckets all", ("GET", "")
        yield "create new", ("PUT", "new")
        for bucket in "docs", "docs-old":
            for query in ("location versions uploads versioning lifecycle policy acl tagging encryption list-type=2 prefix= "
                          "prefix=app1%2F prefix=hr%2F versions&prefix=app1%2F versions&prefix=hr%2F").split():
                yield f"{query.replace('%2F', '/')} {bucket}", ("GET", f"{bucket}?{query}")
            yield f"head-bucket {bucket}", ("HEAD", bucket)
            yield f"tag-bucket {bucket}", ("PUT", f"{bucket}?tagging", tagging)
            yield f"delete-policy {bucket}", ("DELETE", f"{bucket}?policy")
            yield f"delete-bucket {bucket}", ("DELETE", bucket)
        for path in OBJECTS:
            bucket, name = path.split("/", 1)
            for suffix, version in ("", ""), ("-version", "versionId=null"):
                query = f"&{version}" if version else ""
                yield f"get{suffix} {path}", ("GET", f"{path}?{version}")
                yield f"head{suffix} {path}", ("HEAD", f"{path}?{version}")
                yield f"attributes{suffix} {path}", ("GET", f"{path}?attributes{query}", "", attributes)
                yield f"tag{suffix} {path}", ("PUT", f"{path}?tagging{query}", tagging)
                yield f"tags{suffix} {path}", ("GET", f"{path}?tagging{query}")
                yield f"untag{suffix} {path}", ("DELETE", f"{path}?tagging{query}")
                yield f"delete{suffix} {path}", ("DELETE", f"{path}.gone?{version}")
                item = f"<Key>{name}.gone</Key>{'<VersionId>null</VersionId>' if version else ''}"
                yield f"delete-many{suffix} {path}", ("POST", f"{bucket}?delete", f"<Delete><Object>{item}</Object></Delete>")
            yield f"object-acl {path}", ("GET", f"{path}?acl")
            yield f"copy {path}", ("PUT", "docs/app1/copy", "", {"x-amz-copy-source": f"{path}.plain"})
            yield f"put {path}", ("PUT", f"{path}.new")
            yield f"put-tagged {path}", ("PUT", f"{path}.new", "", {"x-amz-tagging": "a=b"})
            yield f"part {path}", ("PUT", f"{self.upload(path)}&partNumber=1")
            yield f"parts {path}", ("GET", self.upload(path))
            yield f"abort {path}", ("DELETE", self.upload(path))


def old():
    return Store(os.environ["OLD_URL"], os.environ["OLD_REGION"], (os.environ["OLD_KEY"], os.environ["OLD_SECRET"]))


def new():
    owner = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
    return Store(os.environ["AWS_ENDPOINT_URL"], os.environ["AWS_DEFAULT_REGION"], owner)


def filled(store):
    for path in "docs", "docs-old", *OBJECTS, *(f"{path}.plain" for path in OBJECTS):
        store.send("PUT", path)
    return store


def admin(*words):
    subprocess.run(["mc", "admin", *words], check=True, stdout=subprocess.DEVNULL)


def prepare():
    subprocess.run('mc alias set old "$OLD_URL" "$OLD_KEY" "$OLD_SECRET"', shell=True, check=True)
    for name, statements in policies.items():
        with open(f"{name}.json", "w") as file:
            json.dump({"Version": "2012-10-17", "Statement": statements}, file)
        admin("policy", "create", "old", name, f"{name}.json")
    # Only a service account's policy can lack a version. In AWS, that would turn its variables off.
    with open("no-version.json", "w") as file:
        json.dump({"Statement": policies["home"][:1]}, file)
    for user, policy in users.items():
        admin("user", "add", "old", user, SECRET)
        if policy:
            admin("policy", "attach", "old", policy, "--user", user)
    for group, (member, policy) in groups.items():
        admin("group", "add", "old", group, member)
        admin("policy", "attach", "old", policy, "--group", group)
    for key, (parent, policy) in services.items():
        own = ["--policy", f"{policy}.json"] if policy else []
        admin("user", "svcacct", "add", "old", parent, "--access-key", key, "--secret-key", SECRET, *own)
    admin("group", "disable", "old", "former")
    admin("user", "disable", "old", "disabled")
    admin("user", "svcacct", "disable", "old", "off")


def show():
    store = filled(old())
    print(json.dumps({key: sorted(store.allowed(key)) for key in [*users, *services]}))


def check():
    minio, s3d = filled(old()), filled(new())
    problems, total, fewer = [], 0, 0
    for key in [*users, *services]:
        there, here = minio.allowed(key), s3d.allowed(key)
        known = [pattern for keys, patterns in lost.items() if keys == "*" or key in keys.split() for pattern in patterns]
        missing = sorted(name for name in there - here if not any(fnmatchcase(name, pattern) for pattern in known))
        problems += [f"{key} may do more than in MinIO: {sorted(here - there)}"] if here - there else []
        problems += [f"{key} has lost: {missing}"] if missing else []
        total, fewer = total + len(list(s3d.requests())), fewer + len(there - here)
        # MinIO has no such ACLs, so nobody could share an object in this way.
        for path in "docs/app1/a?acl", "docs/app1/public", "docs?acl":
            if s3d.send("PUT", path, "", {"x-amz-acl": "public-read"}, key)[0] != 403:
                problems.append(f"{key} can publish {path}")
    assert not problems, "\n".join(problems)
    with open("summary.txt", "w") as file:
        print(f"{total} requests, of which only MinIO allows {fewer}", file=file)


{"prepare": prepare, "check": check, "show": show}[sys.argv[1]]()
