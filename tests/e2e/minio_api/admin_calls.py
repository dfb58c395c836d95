"""Makes the calls of MinioAdmin that the arguments spell out, and prints a line of JSON for each."""

import json
import os
import sys
from urllib.parse import urlsplit

from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException

url = urlsplit(os.environ["MC_HOST_root"])
admin = MinioAdmin(
    endpoint=f"{url.hostname}:{url.port}",
    credentials=StaticProvider(url.username, url.password),
    secure=False,
)
failures = 0
for call in sys.argv[1:]:
    try:
        answer = eval(f"admin.{call}")
        print(json.dumps({"call": call, "answer": json.loads(answer) if answer else None}))
    except MinioAdminException as error:
        failures += 1
        print(json.dumps({"status": "error", "call": call, "error": json.loads(error._body)}))
sys.exit(1 if failures else 0)
