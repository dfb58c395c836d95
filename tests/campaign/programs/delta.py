"""A writer of a Delta table: `delta.py write URL BATCH OLDEST` or `delta.py read URL`.

Both print a JSON object with the SHA-256 of each batch: `write` of the one that it has committed, `read` of all in the table.
"""

import hashlib
import json
import random
import sys

import pyarrow as pa
from deltalake import CommitProperties, DeltaTable, Transaction, write_deltalake

ROWS = 2000
WRITER = "campaign"
# A retry would hide a fault.
STORAGE = {"conditional_put": "etag", "max_retries": "0", "timeout": "120s", "connect_timeout": "120s"}
# Without these, the table's log would grow for 30 days.
RETENTION = {
    "delta.checkpointInterval": "10",
    "delta.logRetentionDuration": "interval 60 seconds",
    "delta.deletedFileRetentionDuration": "interval 60 seconds",
}


def write(url, batch, oldest):
    source = random.Random(batch)
    rows = pa.table({"batch": [batch] * ROWS, "id": range(ROWS), "payload": [source.randbytes(500) for _ in range(ROWS)]})
    if not DeltaTable.is_deltatable(url, STORAGE):
        DeltaTable.create(url, rows.schema, configuration=RETENTION, storage_options=STORAGE)
    table = DeltaTable(url, storage_options=STORAGE)
    # An earlier attempt may have committed the batch, and lost the answer.
    if table.transaction_version(WRITER) != batch:
        commit = CommitProperties(app_transactions=[Transaction(WRITER, batch)])
        write_deltalake(table, rows, mode="append", commit_properties=commit)
    table.delete(f"batch < {oldest}")
    if batch % 4 == 3:
        table.optimize.compact()
        table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False, full=True)
    return rows


def read(url):
    return pa.table(DeltaTable(url, storage_options=STORAGE).scan())


def digests(rows):
    hashes = {}
    for row in sorted(rows.to_pylist(), key=lambda row: row["id"]):
        hashes.setdefault(row["batch"], hashlib.sha256()).update(b"%d %b" % (row["id"], row["payload"]))
    return {batch: value.hexdigest() for batch, value in hashes.items()}


command, url, *numbers = sys.argv[1:]
print(json.dumps(digests({"write": write, "read": read}[command](url, *map(int, numbers)))))
