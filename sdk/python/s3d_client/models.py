# Generated from the OpenAPI document by `make sdk`. Do not edit.
from typing import Any, Literal, NotRequired, TypedDict

AccessDecider = TypedDict("AccessDecider", {
    # limit: a limit of the caller leaves the request out.
    "kind": Literal["statement", "grant", "limit", "rule"],
    # The policy, or a few words about the rule.
    "source": str,
    # The first statement of a policy has the number 1.
    "statement": int | None,
    "sid": str | None,
    "line": int | None,
})

AccessDraft = TypedDict("AccessDraft", {
    "kind": Literal["identity", "bucket"],
    "document": str,
    # The `source` of the caller's policy that an identity policy replaces.
    "replaces": NotRequired[str],
})

AccessExplanation = TypedDict("AccessExplanation", {
    "decision": Literal["allowed", "explicitDeny", "implicitDeny"],
    "reason": str,
    "decided_by": "AccessDecider | None",
    # ARN of the caller.
    "principal": str,
    # ARN of the resource.
    "resource": str,
    # Condition keys that the decision has read and that had no value.
    "missing_keys": list[str],
    "notes": list[str],
})

AccessKey = TypedDict("AccessKey", {
    "access_key_id": str,
    "disabled": bool,
    "created": str,
    "expires": NotRequired[str],
    "description": NotRequired[str],
    # Narrows the user's rights. A key that has it is no administrator.
    "policy": NotRequired["list[PolicyGrant]"],
    # An IAM policy document in place of policy.
    "document": NotRequired[str],
})

AccountBucket = TypedDict("AccountBucket", {
    "name": str,
    "created": str,
    # Whether another account owns the bucket.
    "shared": bool,
    # Prefixes below which the caller may list, read or write objects.
    "places": "list[BucketPlace]",
    "may_delete": bool,
    # Null with excluded prefixes, and like the next two fields without rights in the bucket.
    "versioning": Literal["Off", "Enabled", "Suspended"] | None,
    "object_lock": bool | None,
    # Whether the bucket's policy, its ACL or the config lets everybody in, and nothing blocks that.
    "public": bool | None,
    # Prefixes below which anybody may read objects. More than these may be public.
    "public_prefixes": list[str],
    # Present if the bucket has replication rules.
    "replicated": NotRequired[bool],
    # Present while the bucket moves in. Its usage lacks what has not arrived.
    "migrating": NotRequired[bool],
    "serves_directory": bool,
    # Null unless the caller may list the whole bucket, and for a served directory.
    "usage": "AccountBucketUsage | None",
})

AccountBucketPage = TypedDict("AccountBucketPage", {
    "buckets": "list[AccountBucket]",
    # Whether the caller's policies allow s3:CreateBucket for some name.
    "may_create": bool,
    # A page may be short or empty and still have a next one.
    "next_marker": str | None,
})

AccountBucketUsage = TypedDict("AccountBucketUsage", {
    "bytes": int,
    # Objects and their old versions, without delete markers.
    "versions": int,
    # Bytes in the parts of unfinished uploads.
    "upload_bytes": int,
    "upload_parts": int,
    "max_bytes": int | None,
    "max_objects": int | None,
    # Whether the parts of unfinished uploads count for max_bytes.
    "count_uploads": bool,
})

Applied = TypedDict("Applied", {
    "account_id": str,
    "dry_run": bool,
    "changes": "list[DeclaredChange]",
    # Things that stay although the declaration does not name them.
    "leftovers": "list[Leftover]",
    "warnings": list[str],
    # The step that failed after all checks had passed. It may have had its effect.
    "failure": NotRequired["ApplyFailure"],
})

ApplyFailure = TypedDict("ApplyFailure", {
    # Place in the declaration, such as users.ann.groups.
    "place": str,
    "message": str,
})

Audit = TypedDict("Audit", {
    "halted": bool,
    "reason": NotRequired[str],
    "finished": str | None,
    "orphans": int,
    "deleted": int,
    # Nodes whose orphans are deleted only after approval.
    "asking": "list[NodeOrphans]",
})

Bucket = TypedDict("Bucket", {
    "name": str,
    "created": str,
    # ID of the account.
    "owner": str,
    "owner_name": str,
})

BucketDetails = TypedDict("BucketDetails", {
    "name": str,
    "created": str,
    "owner": str,
    "owner_name": str,
    "region": str,
    # Whether the config makes it public.
    "public": bool,
    "versioning": str | None,
    # Names of the settings that it has.
    "settings": list[str],
    "max_bytes": int | None,
    "max_objects": int | None,
    # Whether the parts of unfinished uploads count for max_bytes.
    "count_uploads": bool,
    "serves_directory": bool,
    "usage": "StoredAmount | None",
    # Bytes in the parts of unfinished uploads.
    "upload_bytes": int,
    "upload_parts": int,
})

BucketPage = TypedDict("BucketPage", {
    "buckets": "list[Bucket]",
    # Marker of the next page; null on the last one.
    "next_marker": str | None,
})

BucketPlace = TypedDict("BucketPlace", {
    # Empty for the whole bucket.
    "prefix": str,
    "list": bool,
    "read": bool,
    "write": bool,
    # Whether objects or their versions may be deleted.
    "delete": bool,
})

BucketUsage = TypedDict("BucketUsage", {
    "bucket": str,
    "bytes": int,
    "versions": int,
    # Bytes in the parts of unfinished uploads.
    "upload_bytes": int,
    "upload_parts": int,
})

Capacity = TypedDict("Capacity", {
    # Size of the file systems that hold content. A shared one counts once.
    "raw_bytes": int,
    # Without the space of nodes that take no new shards.
    "raw_free_bytes": int,
    # raw_bytes without the share of parity.
    "usable_bytes": int,
    # Upper bound for new objects of the class STANDARD.
    "usable_free_bytes": int,
    # Number of disks that are left out, because they do not answer.
    "uncounted": int,
})

CapacityHistory = TypedDict("CapacityHistory", {
    "interval_s": int,
    # Oldest first. The last is of this moment.
    "samples": "list[CapacitySample]",
    # Null unless the used space has grown steadily for three days.
    "full_in_days": int | None,
})

CapacitySample = TypedDict("CapacitySample", {
    "time": str,
    # Size of all objects and versions.
    "stored_bytes": int | None,
    # With parity. Null while a shard node does not answer.
    "used_bytes": int | None,
    "free_bytes": int | None,
})

ChangedField = TypedDict("ChangedField", {
    "field": str,
    # The old value as JSON. Absent if there was none.
    "from": NotRequired[str],
    # The new value as JSON. Absent if it is removed. Secrets are never shown.
    "to": NotRequired[str],
})

ChosenKey = TypedDict("ChosenKey", {
    "access_key_id": str,
    "secret_access_key": str,
})

ClientTrust = TypedDict("ClientTrust", {
    # The CA's certificate as PEM. Absent without TLS, or for a public CA.
    "authority": NotRequired[str],
    # False if the S3 listener's certificate isn't valid for this host.
    "names_host": bool,
})

ClockStatus = TypedDict("ClockStatus", {
    # The clock of the gateway's host, in milliseconds since 1970.
    "host_ms": int,
    # The store's own time, which stands still while the store is off.
    "store_ms": int,
})

Cluster = TypedDict("Cluster", {
    "cluster_id": str,
    "db": "list[DatabaseReplica]",
    "nodes": "list[ShardNode]",
    # Null while the database does not answer.
    "repair": "Repair | None",
    "sets": NotRequired["list[ErasureSet]"],
    "failed_disks": NotRequired["list[FailedDisk]"],
    # Null while the database does not answer.
    "protection": NotRequired["Protection | None"],
    # Weaknesses of the layout, and harmless mistakes in policies.
    "notes": NotRequired[list[str]],
    "ring": NotRequired["Ring"],
})

CodeChange = TypedDict("CodeChange", {
    # Ways in which the code protects less than the one before.
    "losses": list[str],
})

CodeStatus = TypedDict("CodeStatus", {
    "code": "ErasureCode",
    # file: the code is that of [rs] in this gateway's config.
    "source": Literal["file", "runtime"],
    # Codes that were replaced at run time, and that objects may still have.
    "former": "list[ErasureCode]",
    # A better code that the disks allow.
    "suggested": "ErasureCode | None",
    # Null unless recoding was asked for since the code was set.
    "recode": "RecodeStatus | None",
})

ComparisonExample = TypedDict("ComparisonExample", {
    "key": str,
    "version_id": str,
    # `pending`, `failed`: in the queue. `missing`: only here. `attributes`: other tags or lock. `content`: other or unreadable bytes. `hidden`: current here, but not there. `extra`: only there. `newer`: current here, but a later version is only there. `unfit`: the destination hides or changes this key. `incoming`: in the queue of the other s3d. `deleted`: a client has deleted it on one side, and the other one only keeps its bytes. `undeleted`: the other side still has it in its place. `ambiguous`: paired sites have different current versions, and no record says which is right.
    "kind": Literal["pending", "failed", "missing", "attributes", "content", "hidden", "extra", "newer", "unfit", "incoming", "deleted", "undeleted", "ambiguous"],
})

ComparisonResult = TypedDict("ComparisonResult", {
    "began_at": str,
    "ended_at": str,
    # Number of this store's versions.
    "compared": int,
    # Number of those whose bytes were compared.
    "sampled": int,
    "differences": int,
    # Versions and changes that were on their way. They are no differences.
    "waiting": int,
    # Versions of the kind `deleted`. They are no differences.
    "deleted": int,
    # Up to ten of the differences.
    "examples": "list[ComparisonExample]",
})

Config = TypedDict("Config", {
    "settings": "dict[str, Setting]",
})

ConfigKey = TypedDict("ConfigKey", {
    "key": str,
    "description": str,
    "default": Any,
    # Value of this process's config file, or the default.
    "file_value": Any,
    # The allowed values, for a key that has only a few.
    "choices": NotRequired[list[str]],
    # False if the store's backend doesn't use the key.
    "applies": bool,
})

ConfigKeyList = TypedDict("ConfigKeyList", {
    "keys": "list[ConfigKey]",
})

Connection = TypedDict("Connection", {
    # Name of the table in a config file.
    "kind": Literal["notifications", "oidc", "ldap"],
    "name": str,
    "source": Literal["file", "runtime"],
    # Its keys, as in a config file. Secrets are replaced by `[withheld]`.
    "table": dict[str, Any],
    # Reason why this gateway ignores it.
    "problem": str | None,
    # Policies and groups that its rules name, but that don't exist.
    "warnings": NotRequired[list[str]],
})

ConnectionList = TypedDict("ConnectionList", {
    "connections": "list[Connection]",
})

ConnectionOutcome = TypedDict("ConnectionOutcome", {
    "status": Literal["ok", "done", "accepted"],
    # Reasons why people can't sign in through this provider.
    "warnings": list[str],
})

DataDirectory = TypedDict("DataDirectory", {
    "role": Literal["node", "db", "content", "metadata", "bucket"],
    # ID of the shard node or database replica.
    "id": NotRequired[int],
    # Bucket that serves the directory.
    "bucket": NotRequired[str],
    "host": str,
    "path": str,
    # Size of its file system.
    "size_bytes": int | None,
    "free_bytes": int | None,
    # Version of the process that last recorded the directory.
    "version": NotRequired[str],
    # Start of that process.
    "started": NotRequired[str],
})

DatabaseReplica = TypedDict("DatabaseReplica", {
    "id": int,
    "role": Literal["leader", "follower", "candidate", "learner", "unknown"],
    "up": bool,
    "read_replica": NotRequired[bool],
    "write_obstacle": NotRequired[str],
})

DeclaredChange = TypedDict("DeclaredChange", {
    "action": Literal["create", "change", "delete"],
    # Place in the declaration, such as users.ann.groups.
    "place": str,
    "fields": "list[ChangedField]",
    # False in a dry run, and from the step that failed on.
    "done": bool,
})

DiagnosticReport = TypedDict("DiagnosticReport", {
    "config": dict[str, Any],
    "system": dict[str, Any],
    "status": dict[str, Any],
    "metrics": str,
    "log": list[dict[str, Any]],
})

DialectDifference = TypedDict("DialectDifference", {
    "request": str,
    "before": str,
    "after": str,
})

DialectEffect = TypedDict("DialectEffect", {
    "kind": Literal["deletes", "opens", "closes", "changes", "unchecked"],
    "what": str,
    "count": int,
    # The first of the things that are counted.
    "examples": list[str],
    # Name of the paired site, if they are there.
    "site": NotRequired[str],
})

DialectPreview = TypedDict("DialectPreview", {
    "from": Literal["aws", "minio"],
    "to": Literal["aws", "minio"],
    # The site that changes too.
    "paired_site": str | None,
    "differences": "list[DialectDifference]",
    # What the change does to the things that are stored.
    "effects": "list[DialectEffect]",
})

DialectStatus = TypedDict("DialectStatus", {
    "dialect": Literal["aws", "minio"],
    # Further steps for the operator.
    "notes": list[str],
})

Disk = TypedDict("Disk", {
    "name": str,
    "free_bytes": int | None,
    "full": bool,
    # Size of its file system, if that is known.
    "size_bytes": NotRequired[int],
})

DiskChange = TypedDict("DiskChange", {
    "host": str,
    "path": str,
    # ID of the disk's shard node. Absent if it has only a database replica.
    "node": NotRequired[int],
    # Port of an added node, if other processes must reach it.
    "port": NotRequired[int],
    "warnings": list[str],
})

DiskChangeList = TypedDict("DiskChangeList", {
    # Unused paths of [disks] offered, each with a node of the process that may add it.
    "offers": "list[DiskOffer]",
    # Disks that are being emptied, and are still open.
    "removals": "list[DiskRemoval]",
})

DiskList = TypedDict("DiskList", {
    # Lacks those of earlier versions, of processes that run only a database, and, without the metadata, of other processes.
    "directories": "list[DataDirectory]",
    "capacity": "Capacity",
})

DiskOffer = TypedDict("DiskOffer", {
    "node": int,
    "host": str,
    "path": str,
})

DiskRemoval = TypedDict("DiskRemoval", {
    "host": str,
    "path": str,
    "obstacle": NotRequired[str],
})

DiskReplacement = TypedDict("DiskReplacement", {
    # Path of the disk, as the command disk replace takes it.
    "path": str,
    # Directories that got a mark. They are used within seconds.
    "marked": list[str],
    # Directories that have a mark already.
    "unchanged": list[str],
    "warnings": list[str],
})

DisksMayFail = TypedDict("DisksMayFail", {
    # With all objects readable.
    "without_stop": int,
    # With writes going on too. -1 if they fail now.
    "without_write_stop": int,
    # With all but the changes of the last seconds left for `s3d recover`.
    "without_loss": int,
    # The same in a line.
    "text": str,
})

EncryptionStatus = TypedDict("EncryptionStatus", {
    # ID of the master key for new objects on this gateway.
    "active": str,
    "keys": "list[MasterKey]",
    # What keeps this gateway from encrypting or decrypting.
    "problems": list[str],
    # Whether all keys are current and there is no problem: no rotation is left to do.
    "settled": bool,
})

ErasedKey = TypedDict("ErasedKey", {
    # Versions that were in the bucket.
    "versions": int,
    "kept_versions": int,
    # Objects, present or kept, that share bytes with it.
    "copies": "list[RemainingCopy]",
    # Whether there may be copies that are not listed.
    "more_copies": bool,
    # Whether other stores may have it.
    "replicated": bool,
})

ErasureCode = TypedDict("ErasureCode", {
    "data": int,
    "parity": int,
})

ErasureSet = TypedDict("ErasureSet", {
    "id": int,
    "membership": Literal["active", "incomplete", "draining", "drained"],
    "health": Literal["ok", "degraded", "read_only", "unavailable"],
    "nodes": list[int],
    "up": int,
    "weight": float,
    "virtual_nodes": int,
})

ErrorBody = TypedDict("ErrorBody", {
    # Stable code, such as NoSuchKey.
    "error": str,
    "message": str,
})

EventTarget = TypedDict("EventTarget", {
    "name": str,
    "type": str,
    # As last counted by the gateway that delivers.
    "queued": int | None,
    # Since the gateways started, like failed and dropped.
    "delivered": int,
    # Attempts that failed. Their events are tried again.
    "failed": int,
    "dropped": int,
})

EventTargets = TypedDict("EventTargets", {
    "targets": "list[EventTarget]",
})

FailedDisk = TypedDict("FailedDisk", {
    "role": Literal["node", "db"],
    # ID of the shard node or database replica that is out of service.
    "id": int,
    "host": str,
    "path": str,
    "state": Literal["missing", "read-only", "hanging", "failing", "opening"],
    "reason": str,
})

Finding = TypedDict("Finding", {
    # error: requests fail. warning: they work, but the operator is needed. note: good to know.
    "severity": Literal["error", "warning", "note"],
    # True for a warning that something could not be checked.
    "unknown": NotRequired[bool],
    "problem": str,
    # What the problem means for the objects.
    "effect": NotRequired[str],
    # Absent if problem says what to do.
    "remedy": NotRequired[str],
    # Arguments of s3d for the next step. They only show things.
    "commands": list[str],
    "failed_disk": NotRequired["FailedDisk"],
})

FindingList = TypedDict("FindingList", {
    # unknown: nothing is known to be wrong, but not everything could be checked.
    "verdict": NotRequired[Literal["good", "bad", "unknown"]],
    # One line: the disks that are online, what works, and what may fail.
    "summary": NotRequired[str],
    # Further disks that may fail at once. Absent unless it is known.
    "disks_may_fail": NotRequired["DisksMayFail"],
    # The gravest first. The store is healthy if all are notes.
    "findings": "list[Finding]",
    # Whether all disks, nodes and replicas serve, and all shards are verified to exist.
    "whole": bool,
    # Failures that are tolerated now, one line each. The first counts disks, that is file systems, if all are known.
    "may_fail": list[str],
    # How far each archive of the metadata is behind, one line each.
    "archives": NotRequired[list[str]],
})

FirstSteps = TypedDict("FirstSteps", {
    # Whether the caller may create and fill buckets. If not, the rest is false.
    "allowed": bool,
    "has_bucket": bool,
    # Whether there is a key beside those of the config.
    "has_key": bool,
    # A store with more than five buckets is taken to have one.
    "has_object": bool,
})

FolderPage = TypedDict("FolderPage", {
    "folders": "list[FolderUsage]",
    # Marker of the next page; null on the last one.
    "next_marker": str | None,
})

FolderUsage = TypedDict("FolderUsage", {
    # A folder below the prefix, or the prefix itself for what is in no folder.
    "prefix": str,
    "objects": int,
    "bytes": int,
    "old_versions": int,
    "old_bytes": int,
    "delete_markers": int,
})

Gateway = TypedDict("Gateway", {
    # HOST:PORT of its S3 listener.
    "name": str,
    "admin_url": str,
    # False for a process with -shards-only.
    "serves_s3": bool,
    # Whether it is the one that gives this answer.
    "answering": bool,
    # Seconds since the gateway reported this.
    "age_s": int,
    # Whether its next report is overdue, as when it has stopped.
    "silent": bool,
})

GatewayList = TypedDict("GatewayList", {
    "gateways": "list[Gateway]",
})

GatewayTraffic = TypedDict("GatewayTraffic", {
    "name": str,
    "requests": int,
    # Answers with a status from 400 to 499.
    "client_errors": int,
    # Answers with a status from 500.
    "server_errors": int,
    "received_bytes": int,
    "sent_bytes": int,
    # Time that half of the requests did not exceed. Null without requests.
    "p50_ms": float | None,
    # The same for 99% of them. 60000 stands for more than 30 seconds.
    "p99_ms": float | None,
})

Heal = TypedDict("Heal", {
    "active": bool,
    # Share of the objects that are still to be compared with the nodes.
    "comparison_left": float | None,
    "last_comparison": str | None,
    "repair": "Repair",
    "protection": NotRequired["Protection | None"],
})

HealStart = TypedDict("HealStart", {
    # Nodes that are not up. They are compared when they are back.
    "skipped_nodes": list[int],
})

Health = TypedDict("Health", {
    "status": Literal["ok", "unavailable"],
    "obstacles": NotRequired[list[str]],
    "warnings": NotRequired[list[str]],
    "writable": NotRequired[bool],
    # Absent until this gateway has read it.
    "dialect": NotRequired[Literal["aws", "minio"]],
    "write_obstacles": NotRequired[list[str]],
    "disks": NotRequired["list[Disk]"],
    "replication": NotRequired["list[ReplicaLag]"],
    "nodes": NotRequired["list[ShardNode]"],
    "repair": NotRequired["Repair | None"],
    "failed_disks": NotRequired["list[FailedDisk]"],
    # Null while the database does not answer.
    "protection": NotRequired["Protection | None"],
    # Weaknesses of the layout, and harmless mistakes in policies.
    "notes": NotRequired[list[str]],
    # Whether the disks have a sealed copy of the config and the store's secret.
    "recovery_files": NotRequired[Literal["none", "incomplete", "complete", "unknown"]],
    # Further disks that may fail at once. Absent unless it is known.
    "disks_may_fail": NotRequired["DisksMayFail"],
    # Only while the disks sleep: when each last took a synced write. A later failure shows when they wake.
    "sleeping_disks": NotRequired["list[SleepingDisk]"],
    "archives": NotRequired["list[MetadataArchive]"],
    # What would make the store safer. They never change the verdict.
    "suggestions": NotRequired["list[Suggestion]"],
    # What could not be read, one line each. Its fields are empty or null.
    "unknown": NotRequired[list[str]],
    # unknown: nothing is known to be wrong, but not everything could be checked.
    "verdict": NotRequired[Literal["good", "bad", "unknown"]],
    # One line: the disks that are online, what works, and what may fail.
    "summary": NotRequired[str],
})

HeldPolicy = TypedDict("HeldPolicy", {
    "source": str,
    "policy": NotRequired["list[PolicyGrant]"],
    # An IAM policy document in place of policy.
    "document": NotRequired[str],
})

IdentityTag = TypedDict("IdentityTag", {
    "key": str,
    "value": str,
})

IdlePolicy = TypedDict("IdlePolicy", {
    # Names the policy and what it belongs to.
    "policy": str,
    # Whether it denies less, or allows more, than it says.
    "opens_access": bool,
    "warnings": list[str],
})

ImportedEntity = TypedDict("ImportedEntity", {
    "kind": str,
    "name": str,
    "effect": Literal["created", "replaced"],
})

ImportedNames = TypedDict("ImportedNames", {
    "created": list[str],
    "replaced": list[str],
    "unchanged": list[str],
})

InlinePolicy = TypedDict("InlinePolicy", {
    "name": str,
    # An IAM policy document, as text.
    "document": str,
})

Job = TypedDict("Job", {
    "name": str,
    # store: one gateway at a time runs it. Otherwise each gateway or shard node runs its own.
    "scope": Literal["store", "gateway", "node"],
    # ID of the shard node.
    "node": int | None,
    # standby: another gateway runs it. failing: its last round failed, and it will try again.
    "state": Literal["running", "idle", "paused", "standby", "failing"],
    # Also true while a paused job is still running to the end of its step.
    "paused": bool,
    "pausable": NotRequired[bool],
    # How a pause endangers data, if it does.
    "pause_risk": NotRequired[str],
    # Unit of done, left and per_s.
    "unit": str,
    # Share of the current pass that is done, from 0 to 1.
    "progress": float | None,
    "left": float | None,
    # Estimated time left. Null while the job does not advance.
    "eta_s": int | None,
    # Measured over the last minute, on all gateways that share the job.
    "per_s": float | None,
    # Only if a whole pass takes longer than the interval of the job.
    "late": NotRequired["JobDelay"],
    # Since this process started, like errors.
    "done": int,
    "errors": int,
    "last_run": str | None,
    "last_error": "JobError | None",
})

JobDelay = TypedDict("JobDelay", {
    "pass_s": int,
    "interval_s": int,
    "remedy": str,
})

JobError = TypedDict("JobError", {
    "time": str,
    "message": str,
})

JobList = TypedDict("JobList", {
    "jobs": "list[Job]",
})

JoinConfig = TypedDict("JoinConfig", {
    "config": dict[str, Any],
})

KeptVersion = TypedDict("KeptVersion", {
    "key": str,
    "version_id": str,
    "size": int,
    "last_modified": str,
    # An undo to a millisecond before this time brings it back.
    "ended": str,
    "overwritten": bool,
})

KeptVersionList = TypedDict("KeptVersionList", {
    "versions": "list[KeptVersion]",
    "next": str | None,
})

KeyList = TypedDict("KeyList", {
    "keys": "list[UserKey]",
})

KeyUse = TypedDict("KeyUse", {
    "access_key_id": str,
    "last_used": str,
})

KeyUses = TypedDict("KeyUses", {
    "uses": "list[KeyUse]",
})

LackingRecoveryFile = TypedDict("LackingRecoveryFile", {
    "role": Literal["node", "db"],
    "id": int,
    "host": str,
    "reason": str,
})

LastUndo = TypedDict("LastUndo", {
    "job": "UndoJob | None",
})

LeavingNode = TypedDict("LeavingNode", {
    "node": int,
    "why": str,
})

Leftover = TypedDict("Leftover", {
    # Place in the declaration, such as users.ann.groups.
    "place": str,
    # Why pruning leaves it too. Absent if pruning would remove it.
    "kept": NotRequired[str],
})

LifecycleEffect = TypedDict("LifecycleEffect", {
    "count": int,
    "bytes": int,
    # Up to five object keys.
    "examples": list[str],
})

LifecyclePreview = TypedDict("LifecyclePreview", {
    # Number of versions and uploads that this step has read.
    "examined": int,
    "deleted": "LifecycleEffect",
    "hidden": "LifecycleEffect",
    "markers": "LifecycleEffect",
    "uploads": "LifecycleEffect",
    "locked": "LifecycleEffect",
    "moved": NotRequired["LifecycleEffect"],
    # Null after the last step.
    "next_marker": str | None,
})

LockGrant = TypedDict("LockGrant", {
    "name": str,
    "id": str,
    "owner": str,
    # Fencing token: greater than that of every earlier holder.
    "token": int,
    "ttl_ms": int,
    # Earliest end of the lease in log time. Do not compare it with a wall clock.
    "expires_ms": int,
    "waited_ms": int,
})

LockHolder = TypedDict("LockHolder", {
    "owner": str,
    # Fencing token: greater than that of every earlier holder.
    "token": int,
    "ttl_ms": int,
    # Earliest end of the lease in log time. Do not compare it with a wall clock.
    "expires_ms": int,
})

LockPage = TypedDict("LockPage", {
    "locks": "list[LockStatus]",
    # start_after of the next page.
    "next": str | None,
})

LockRelease = TypedDict("LockRelease", {
    # False if there was no such holder or waiter.
    "released": bool,
})

LockRenewal = TypedDict("LockRenewal", {
    "name": str,
    "owner": str,
    # Fencing token: greater than that of every earlier holder.
    "token": int,
    "ttl_ms": int,
    # Earliest end of the lease in log time. Do not compare it with a wall clock.
    "expires_ms": int,
})

LockStatus = TypedDict("LockStatus", {
    "name": str,
    "holder": "LockHolder | None",
    "waiters": "list[LockWaiter]",
})

LockWaiter = TypedDict("LockWaiter", {
    "owner": str,
})

MasterKey = TypedDict("MasterKey", {
    "id": str,
    # rest: encryption at rest and SSE-S3. kms: SSE-KMS.
    "use": Literal["rest", "kms"],
    "fingerprint": str,
    # Name of the key in Vault, if it is there.
    "vault_key": str | None,
    "vault_version": int | None,
    # An old key is needed until it leaves this list.
    "state": Literal["current", "old", "unknown"],
})

MayFail = TypedDict("MayFail", {
    # A lower bound, like the alternatives below. -1 if too much may have failed.
    "nodes": int,
    "hosts": int,
    "racks": NotRequired[int],
    "zones": NotRequired[int],
    # Absent with PostgreSQL.
    "databases": NotRequired[int],
})

MetadataArchive = TypedDict("MetadataArchive", {
    "kind": Literal["disks", "external"],
    # waiting: it may not begin yet. starting: its first copy is under way. yielded: space is scarce.
    "state": Literal["waiting", "starting", "current", "behind", "failing", "yielded"],
    # Changes of this many seconds may be missing. Null if it has none yet.
    "lag_s": float | None,
    # Why it waits, or what keeps failing.
    "reason": NotRequired[str],
    # Its size on the disks, without parity.
    "bytes": NotRequired[int],
    # Number of disks that its weakest file can still lose.
    "spare": NotRequired[int],
})

Migration = TypedDict("Migration", {
    "bucket": str,
    "remote": str,
    # copied: verify it next. verified: it can be finished. different: see the report.
    "state": Literal["copying", "copied", "verifying", "verified", "different", "finished"],
    "paused": bool,
    "started": str,
    # Versions and delete markers that have arrived.
    "versions": int,
    "bytes": int,
    # Null, like total_bytes, until the source has been counted.
    "total_versions": int | None,
    "total_bytes": int | None,
    # Estimate for the copying of this bucket alone. Buckets take turns, so their times add up. Null if it is not known.
    "seconds_left": int | None,
    # Recent rate of the copying during this bucket's turns, so rates don't add up. Null if it is not known.
    "bytes_per_second": int | None,
    # Versions that the last verification has compared.
    "checked": int,
    # Number of entries in the report.
    "problems": int,
    # Why it does not advance. It keeps trying.
    "error": str | None,
    # Whether lifecycle rules of the source wait for the finish.
    "has_lifecycle": bool,
    # Settings that are not carried over as they were, with the reason.
    "notes": list[str],
})

MigrationComparison = TypedDict("MigrationComparison", {
    "compared": int,
    "differences": "list[MigrationDifference]",
    "next_marker": str | None,
})

MigrationDifference = TypedDict("MigrationDifference", {
    "key": str,
    "version_id": str,
    # unknown: the source does not return the version.
    "kind": Literal["different", "unknown"],
    "message": str,
})

MigrationList = TypedDict("MigrationList", {
    "migrations": "list[Migration]",
    # Present from a move in from MinIO's disks until they are freed.
    "minio_disks": NotRequired["MinioDisks"],
})

MigrationPlan = TypedDict("MigrationPlan", {
    "bucket": str,
    # ready: it would start. unchanged: it was started from this remote before.
    "outcome": Literal["ready", "started", "unchanged", "refused"],
    # Names of the settings that are carried over.
    "settings": list[str],
    # Settings that are not carried over as they were, with the reason.
    "notes": list[str],
    # Why it is refused.
    "obstacles": list[str],
})

MigrationProblem = TypedDict("MigrationProblem", {
    "key": str,
    "version_id": str | None,
    "message": str,
})

MigrationReport = TypedDict("MigrationReport", {
    "problems": "list[MigrationProblem]",
    "next_marker": str | None,
})

MigrationStart = TypedDict("MigrationStart", {
    "account_id": str,
    "buckets": "list[MigrationPlan]",
})

MinioDifference = TypedDict("MinioDifference", {
    "kind": Literal["policy", "group", "user", "key"],
    "name": str,
    "reason": str,
})

MinioDisks = TypedDict("MinioDisks", {
    "buckets": "list[MinioDisksBucket]",
    # Whether MinIO's files of each key are deleted once it is copied.
    "frees_as_copied": NotRequired[bool],
    # Size of the versions that were freed in that way.
    "freed_bytes": NotRequired[int],
    "warnings": list[str],
    # What is left to do.
    "steps": "list[MinioDisksStep]",
    # Users, groups, policies and keys that are not carried over as they were.
    "notes": list[str],
})

MinioDisksBucket = TypedDict("MinioDisksBucket", {
    "bucket": str,
    # waiting: it could not move in.
    "stage": Literal["waiting", "started", "freeing", "freed"],
})

MinioDisksFreeing = TypedDict("MinioDisksFreeing", {
    "done": bool,
    # What is being done.
    "progress": str | None,
})

MinioDisksStep = TypedDict("MinioDisksStep", {
    "problem": str,
    "remedy": str,
    # Whether it should come before any of MinIO's files is deleted.
    "before_freeing": NotRequired[bool],
})

MinioImport = TypedDict("MinioImport", {
    "created": list[str],
    "replaced": list[str],
    "unchanged": list[str],
    "account_id": str,
    "groups": "ImportedNames",
    "policies": "ImportedNames",
    # Keys that are left out. The reasons are in differences.
    "skipped_keys": list[str],
    # Everything that isn't carried over as it was, by its name in MinIO.
    "differences": "list[MinioDifference]",
    "dry_run": bool,
    # Each change that can give more access to something that exists.
    "widened": list[str],
    # Each revocation that stays, although MinIO lacks it.
    "kept": list[str],
    "warnings": list[str],
})

MovedPolicy = TypedDict("MovedPolicy", {
    "bucket": str,
    # Each as JSON.
    "statements": list[str],
})

MovedPolicyPage = TypedDict("MovedPolicyPage", {
    "buckets": "list[MovedPolicy]",
    "next_marker": str | None,
    # Up to 200 that open access, and then up to 200 others.
    "idle_policies": NotRequired["list[IdlePolicy]"],
    # Number of further such policies.
    "unlisted_policies": NotRequired[int],
})

Moving = TypedDict("Moving", {
    "position": float,
    "leaving": "list[LeavingNode]",
    "transfers": "list[Transfer]",
})

NewKey = TypedDict("NewKey", {
    "access_key_id": str,
    "secret_access_key": str,
    # Warnings about input that was accepted, but is probably a mistake.
    "warnings": NotRequired[list[str]],
})

NewRecoveryKey = TypedDict("NewRecoveryKey", {
    # It is stored nowhere.
    "recovery_key": str,
})

NodeList = TypedDict("NodeList", {
    "nodes": "list[ShardNode]",
    # Null while the database does not answer.
    "repair": "Repair | None",
    "sets": NotRequired["list[ErasureSet]"],
    "failed_disks": NotRequired["list[FailedDisk]"],
    # Null while the database does not answer.
    "protection": NotRequired["Protection | None"],
    # Weaknesses of the layout, and harmless mistakes in policies.
    "notes": NotRequired[list[str]],
    # One line: the disks that are online, what works, and what may fail.
    "summary": NotRequired[str],
})

NodeOrphans = TypedDict("NodeOrphans", {
    "node": int,
    "orphans": int,
    "shards": int,
})

NodeScrub = TypedDict("NodeScrub", {
    "id": int,
    "state": Literal["running", "paused", "idle", "unreachable", "unsupported"],
    "started": str | None,
    "finished": str | None,
    "checked_bytes": int | None,
    "total_bytes": int | None,
    # Damaged places that the current or last scrub found.
    "damaged_ranges": int | None,
    # Damaged shards that have not been rebuilt yet.
    "damaged_shards": int | None,
})

ObjectLayout = TypedDict("ObjectLayout", {
    "bucket": str,
    "key": str,
    "version_id": str,
    "size": int,
    "modified": str,
    "storage_class": str,
    "part_count": int,
    "parts": "list[PartLayout]",
    # from_part of the next page; null on the last one.
    "next_part": int | None,
})

ObjectPage = TypedDict("ObjectPage", {
    "objects": "list[ObjectSummary]",
    "prefixes": list[str],
    # Marker of the next page; null on the last one.
    "next_marker": str | None,
})

ObjectSummary = TypedDict("ObjectSummary", {
    "key": str,
    "size": int,
    "etag": str,
    "modified": str,
    "storage_class": str,
})

Outcome = TypedDict("Outcome", {
    "status": Literal["ok", "done", "accepted"],
})

OwnRights = TypedDict("OwnRights", {
    # Absent for a key or a token with a policy of its own.
    "policies": NotRequired["list[HeldPolicy]"],
    # Each limit must allow a request too.
    "limits": "list[RightsLimit]",
})

PartLayout = TypedDict("PartLayout", {
    "number": int,
    "content_id": str,
    "size": int,
    "stored_bytes": int,
    "encrypted": bool,
    "compressed": bool,
    "storage": Literal["shards", "inline", "file", "remote"],
    "remote": NotRequired["RemoteObject"],
    "state": Literal["ok", "unchecked", "degraded", "unreadable", "missing", "damaged"],
    "erasure_code": NotRequired["ErasureCode"],
    # Further shards that may be lost. Negative if too few are left.
    "may_lose": NotRequired[int],
    "shards": NotRequired["list[ShardPlace]"],
    "may_fail": NotRequired["MayFail"],
    # Whether a host, rack or zone has more of the shards than is necessary.
    "crowded": NotRequired[bool],
})

Partition = TypedDict("Partition", {
    "set": int | None,
    "share": float,
    "holders": list[int],
})

PolicyCheck = TypedDict("PolicyCheck", {
    # At most one error for each statement, and 50 findings in all.
    "findings": "list[PolicyFinding]",
})

PolicyFinding = TypedDict("PolicyFinding", {
    # A policy with an error would be refused.
    "severity": Literal["error", "warning"],
    # The first line has the number 1.
    "line": int,
    "message": str,
})

PolicyGrant = TypedDict("PolicyGrant", {
    # May contain the wildcards * and ?.
    "bucket": str,
    "actions": list[str],
})

PolicyOutcome = TypedDict("PolicyOutcome", {
    "status": Literal["done"],
    # Warnings about input that was accepted, but is probably a mistake.
    "warnings": NotRequired[list[str]],
    # Policies that still apply beside this one.
    "other_policies": NotRequired[list[str]],
})

PortableGroup = TypedDict("PortableGroup", {
    "name": str,
    "account_id": str,
    "path": NotRequired[str],
    "inline_policies": NotRequired["list[InlinePolicy]"],
    # ARNs of managed policies.
    "attached_policies": NotRequired[list[str]],
    # Whether its members are denied everything.
    "disabled": NotRequired[bool],
})

PortableInstanceProfile = TypedDict("PortableInstanceProfile", {
    "name": str,
    "account_id": str,
    "path": NotRequired[str],
    "role": NotRequired[str | None],
    "tags": NotRequired["list[IdentityTag]"],
})

PortableKey = TypedDict("PortableKey", {
    "access_key_id": str,
    "secret_access_key": NotRequired[str],
    "disabled": NotRequired[bool],
    "created": NotRequired[str],
    "expires": NotRequired[str | None],
    "description": NotRequired[str | None],
    "policy": NotRequired["list[PolicyGrant] | None"],
    "document": NotRequired[str | None],
})

PortablePolicy = TypedDict("PortablePolicy", {
    "name": str,
    "account_id": str,
    "path": NotRequired[str],
    # An IAM policy document, as text.
    "document": str,
    "description": NotRequired[str | None],
    "tags": NotRequired["list[IdentityTag]"],
})

PortableProvider = TypedDict("PortableProvider", {
    "name": str,
    "account_id": str,
    "path": NotRequired[str],
    "url": str,
    "client_ids": list[str],
    "thumbprints": NotRequired[list[str]],
    "tags": NotRequired["list[IdentityTag]"],
})

PortableRole = TypedDict("PortableRole", {
    "name": str,
    "account_id": str,
    "path": NotRequired[str],
    "inline_policies": NotRequired["list[InlinePolicy]"],
    # ARNs of managed policies.
    "attached_policies": NotRequired[list[str]],
    # An IAM policy document, as text.
    "trust_policy": str,
    "description": NotRequired[str | None],
    "max_session_seconds": NotRequired[int],
    # ARN of the permissions boundary.
    "boundary": NotRequired[str | None],
    "tags": NotRequired["list[IdentityTag]"],
})

PortableUser = TypedDict("PortableUser", {
    "name": str,
    "account_id": str,
    "email": NotRequired[str | None],
    "admin": NotRequired[bool],
    "policy": "list[PolicyGrant]",
    "keys": NotRequired["list[PortableKey]"],
    "path": NotRequired[str],
    "inline_policies": NotRequired["list[InlinePolicy]"],
    # ARNs of managed policies.
    "attached_policies": NotRequired[list[str]],
    "disabled": NotRequired[bool],
    "groups": NotRequired[list[str]],
    # ARN of the permissions boundary.
    "boundary": NotRequired[str | None],
    "tags": NotRequired["list[IdentityTag]"],
    # Whether CreateUser made it, so that aws:userid is its own ID.
    "iam_user": NotRequired[bool],
})

PrefixPolicy = TypedDict("PrefixPolicy", {
    "document": str,
})

Protection = TypedDict("Protection", {
    # What may fail now with all objects readable.
    "may_fail": "MayFail",
    # What may fail now with writes going on.
    "may_fail_for_writes": "MayFail",
    # may_fail once everything is up and in place.
    "at_best": "MayFail",
    # Objects that lack shards, or have too many in one domain.
    "less_protected_objects": int,
    # What is stored with former codes that protect less. Absent once a recode has found none left.
    "weaker_code": NotRequired["WeakerCode"],
    # Nodes that lost shards, and count as failed until compared.
    "nodes_with_losses": list[int],
    # Checks that have not finished, one line each.
    "unverified": list[str],
})

Quota = TypedDict("Quota", {
    "bucket": str,
    "max_bytes": int | None,
    "max_objects": int | None,
    # Whether the parts of unfinished uploads count for max_bytes.
    "count_uploads": bool,
    "used_bytes": int,
    "used_objects": int,
    # Bytes in the parts of unfinished uploads.
    "upload_bytes": int,
    "upload_parts": int,
})

RateLimit = TypedDict("RateLimit", {
    "kind": Literal["account", "user", "bucket"],
    # For an account, its ID.
    "name": str,
    "account_id": str,
    "requests_per_second": int | None,
    "bytes_per_second": int | None,
    # False if the tenant is gone. The limit holds again if it returns.
    "exists": bool,
})

RateLimitList = TypedDict("RateLimitList", {
    "limits": "list[RateLimit]",
})

Readiness = TypedDict("Readiness", {
    "status": Literal["ok", "unavailable"],
    "obstacles": NotRequired[list[str]],
    "warnings": NotRequired[list[str]],
})

Rebalance = TypedDict("Rebalance", {
    "active": bool,
    "counting": NotRequired[bool],
    # True while an administrator has stopped it.
    "stopped": NotRequired[bool],
    "objects_left": float,
    "bytes_left": float,
    "eta_s": float,
    "objects_moved": int,
    "bytes_moved": float,
    "waiting": int,
    # Objects with too many shards in one host, rack or zone.
    "crowded": NotRequired[int],
    # True until all placements have been checked.
    "unchecked": NotRequired[bool],
    # Full nodes for which repairs or moves wait.
    "full_nodes": NotRequired[list[int]],
})

RecentLog = TypedDict("RecentLog", {
    "entries": list[dict[str, Any]],
})

RecodeStatus = TypedDict("RecodeStatus", {
    "state": Literal["running", "waiting", "paused", "done"],
    # Versions that were recoded so far.
    "versions": int,
    # Size of those versions.
    "bytes": int,
    # Versions and uploads that the running pass has read.
    "checked": int,
    # Versions and uploads that could not be recoded yet.
    "left": int,
    # What the job waits for, or why one of those was left.
    "problem": str | None,
})

RecoveryStatus = TypedDict("RecoveryStatus", {
    # When the recovery key was made. Null if the store has none.
    "created": str | None,
    # Access keys whose secrets also open the files of this gateway's host.
    "administrators": list[str],
    # Disks that are not known to have a current recovery file.
    "lacking": "list[LackingRecoveryFile]",
})

RefusedEvent = TypedDict("RefusedEvent", {
    # ID that the destination gets with the event.
    "id": str,
    # Name of the event.
    "event": str,
    "bucket": str,
    "key": str,
    "refused_at": str,
    "reason": str,
    # The event as JSON text.
    "message": str,
})

RefusedEvents = TypedDict("RefusedEvents", {
    "events": "list[RefusedEvent]",
    # Null on the last page.
    "next": str | None,
})

RefusedEventsChange = TypedDict("RefusedEventsChange", {
    # Number of the events.
    "count": int,
    # Null on the last page.
    "next": str | None,
})

RefusingDestinations = TypedDict("RefusingDestinations", {
    "destinations": list[str],
})

RemainingCopy = TypedDict("RemainingCopy", {
    "bucket": str,
    "key": str,
})

Remote = TypedDict("Remote", {
    "name": str,
    "endpoint": str,
    "region": str,
    "access_key_id": str,
    "has_ca": bool,
    # Bytes per second.
    "bandwidth": int | None,
    # What keeps it from being removed.
    "used_by": list[str],
})

RemoteList = TypedDict("RemoteList", {
    "remotes": "list[Remote]",
})

RemoteObject = TypedDict("RemoteObject", {
    "name": str,
    "bucket": str,
    "key": str,
})

RemoteTest = TypedDict("RemoteTest", {
    "ok": bool,
    # The buckets that the key can see.
    "buckets": list[str],
    # The error of the request that failed.
    "problem": str | None,
    # Its likely cause, and what to change.
    "advice": str | None,
    # What else needs attention in the remote's tiers.
    "notes": NotRequired[list[str]],
})

Repair = TypedDict("Repair", {
    # Number of objects with shards that are missing, or on nodes that are down.
    "objects": int,
    # True if the figures come from a sample.
    "estimated": NotRequired[bool],
    "bytes": float,
    "eta_s": float,
    # Entry i counts those objects that can lose i more shards.
    "by_spare": list[int],
    "reasons": list[str],
    # Reasons why more objects may be affected than are known yet.
    "comparing": NotRequired[list[str]],
    "rebalance": "Rebalance",
    "audit": "Audit",
})

ReplicaLag = TypedDict("ReplicaLag", {
    "id": int,
    "role": str,
    "up": bool,
    "lag_entries": int | None,
})

ReplicationComparison = TypedDict("ReplicationComparison", {
    # Number of this store's versions on the page.
    "compared": int,
    # Number of those whose bytes were compared. Absent before release 0.16.
    "sampled": NotRequired[int],
    "differences": "list[ReplicationDifference]",
    # Null on the last page.
    "next": str | None,
})

ReplicationDifference = TypedDict("ReplicationDifference", {
    "destination": str,
    "key": str,
    "version_id": str,
    # `pending`, `failed`: in the queue. `missing`: only here. `attributes`: other tags or lock. `content`: other or unreadable bytes. `hidden`: current here, but not there. `extra`: only there. `newer`: current here, but a later version is only there. `unfit`: the destination hides or changes this key. `incoming`: in the queue of the other s3d. `deleted`: a client has deleted it on one side, and the other one only keeps its bytes. `undeleted`: the other side still has it in its place. `ambiguous`: paired sites have different current versions, and no record says which is right.
    "kind": Literal["pending", "failed", "missing", "attributes", "content", "hidden", "extra", "newer", "unfit", "incoming", "deleted", "undeleted", "ambiguous"],
    # Whether this call queued the version.
    "is_queued": bool,
})

ReplicationFailure = TypedDict("ReplicationFailure", {
    "key": str,
    "version_id": str,
    "error": str,
})

ReplicationRoute = TypedDict("ReplicationRoute", {
    "bucket": str,
    "remote": str,
    # Bucket at the remote.
    "destination": str,
    # Versions that wait, including the failed ones.
    "backlog": int,
    "backlog_bytes": int,
    # Versions that were refused. They are tried again slowly.
    "failed": int,
    # For how long the oldest entry has waited, or 0.
    "oldest_age_seconds": int,
    # Whether the numbers come from a sample, because the queue is long.
    "is_estimate": bool,
    # Whether existing objects are still being queued, or looked for at the destination.
    "is_backfilling": bool,
    # Whether the destination may lack versions that count as sent.
    "is_unconfirmed": bool,
    # Up to ten of the failed versions.
    "failures": "list[ReplicationFailure]",
    # Null if nothing waits, and the destination is confirmed.
    "last_error": str | None,
    "last_error_at": str | None,
    "last_success_at": str | None,
    # Only a paired bucket has scheduled comparisons.
    "comparison": NotRequired["ScheduledComparison"],
})

ReplicationStatus = TypedDict("ReplicationStatus", {
    "routes": "list[ReplicationRoute]",
})

RequestGroup = TypedDict("RequestGroup", {
    # Null for the requests beyond 1000 groups.
    "name": str | None,
    "requests": int,
    "errors": int,
    "received_bytes": int,
    "sent_bytes": int,
    # Numbers of requests by the upper bound of their duration.
    "latency_ms": dict[str, int],
})

RequestRecord = TypedDict("RequestRecord", {
    "time": str,
    "request_id": str,
    "operation": str,
    "method": str,
    "bucket": str,
    "key": str,
    # 0 until the answer begins.
    "status": int,
    "duration_ms": float,
    "received_bytes": int,
    "sent_bytes": int,
    # Whether the answer couldn't be sent completely.
    "broken": bool,
    "client": NotRequired[str],
    "access_key_id": NotRequired[str],
    "error_code": NotRequired[str],
    "reason": NotRequired[str],
    "trace_id": NotRequired[str],
})

RequestTotals = TypedDict("RequestTotals", {
    "interval_ms": int,
    "groups": "list[RequestGroup]",
    "running_count": int,
    "running": "list[RequestRecord]",
    # With the parameter gateway: those that gave no answer.
    "unreachable": NotRequired[list[str]],
})

RightsLimit = TypedDict("RightsLimit", {
    "kind": Literal["key", "boundary", "session"],
    "policies": "list[HeldPolicy]",
})

Ring = TypedDict("Ring", {
    "placement": Literal["ring", "sets"],
    "set_size": int | None,
    "members_version": int,
    "virtual_nodes": int,
    # False if the partitions are estimated from a sample.
    "exact": bool,
    "partition_count": int,
    # The largest partitions.
    "partitions": "list[Partition]",
    "moving": "Moving | None",
})

ScheduledComparison = TypedDict("ScheduledComparison", {
    "interval_seconds": float,
    # Share of the versions, from 0 to 1, whose bytes are compared.
    "sample_share": float,
    # The result of the last complete comparison. It is `unknown` until one with this destination has ended.
    "verdict": Literal["unknown", "equal", "different"],
    "last": "ComparisonResult | None",
    "is_running": bool,
    # Whether none has ended for two intervals.
    "is_overdue": bool,
    # Whether the job has failed several times in a row.
    "is_failing": bool,
    "last_error": str | None,
    "last_error_at": str | None,
})

Scrub = TypedDict("Scrub", {
    "paused": bool,
    # With an automatic rate: that of the fullest node while it has clients.
    "bytes_per_s": float,
    # Whether the rate follows the load of each disk.
    "automatic": NotRequired[bool],
    "interval_s": float,
    # True on the filesystem backend. Its folder is node 0, whose damaged shards are the listed files.
    "files": NotRequired[bool],
    "nodes": "list[NodeScrub]",
})

Setting = TypedDict("Setting", {
    # As in a config file.
    "value": Any,
    "source": Literal["file", "runtime"],
})

ShardNode = TypedDict("ShardNode", {
    "id": int,
    "state": Literal["up", "suspect", "down", "removed"],
    "used_bytes": int | None,
    "free_bytes": int | None,
    "shards": int | None,
    "host": str,
    "port": int,
    "weight": float,
    "membership": Literal["active", "draining", "drained", "removing", "removed"],
    "set": NotRequired[int],
    "zone": NotRequired[str],
    "rack": NotRequired[str],
    # Protocol of the answering gateway's connection to the node: `http3`, `tls`, `http2`, `webtransport/http3` or `webtransport/http2`.
    "protocol": NotRequired[str],
})

ShardPlace = TypedDict("ShardPlace", {
    "index": int,
    "node": int | None,
    "state": Literal["ok", "present", "missing", "damaged", "unreachable"],
    "reason": NotRequired[str],
    "host": NotRequired[str],
    "zone": NotRequired[str],
    "rack": NotRequired[str],
})

SiteComparisons = TypedDict("SiteComparisons", {
    "equal": int,
    "different": int,
    "unknown": int,
})

SiteConfirmed = TypedDict("SiteConfirmed", {
    # False if the store was the real site already.
    "was_needed": bool,
})

SiteConflict = TypedDict("SiteConflict", {
    "at": str,
    "what": str,
})

SiteFailure = TypedDict("SiteFailure", {
    "bucket": str,
    "key": str,
    "version_id": str,
    "error": str,
})

SiteLack = TypedDict("SiteLack", {
    # When the other site said so.
    "at": str,
    # Versions and deletions that the other site has yet to send, with the failed ones.
    "versions": int,
    "bytes": int,
    "failed": int,
    # Up to 20 of the failed ones. Empty if their site doesn't answer, or has a release before 0.20.
    "failures": "list[SiteFailure]",
    "oldest_age_seconds": int,
    # False while the other site is still finding out what this one lacks.
    "is_complete": bool,
})

SitePair = TypedDict("SitePair", {
    # The other site.
    "name": str,
    "endpoint": str,
    "paired_at": str,
    "is_ending": bool,
    # Whether this site has gone back to a backup or a snapshot, and has yet to get what it has lost.
    "is_restored": bool,
    # Whether this store was copied, moved or restored, and sends nothing until it is confirmed.
    "needs_confirmation": bool,
    "delete_versions": bool,
    "read_through": bool,
    "compare_interval_seconds": int,
    "compare_sample": float,
    "expire_versions_days": int,
    # Why the other site can't be asked now, or why the last exchange has failed.
    "error": str | None,
    "last_exchange_at": str | None,
    # Null if the other site can't be asked.
    "identities_equal": bool | None,
    # The same for the buckets and their settings.
    "settings_equal": bool | None,
    # Whether the other site has a release before 0.20. The sites can then have different current versions.
    "has_older_release": bool,
    # This site's buckets that serve a directory, and aren't replicated.
    "left_out": list[str],
    "here": "SiteState",
    "there": "SiteState",
})

SitePaired = TypedDict("SitePaired", {
    "notes": list[str],
})

SiteState = TypedDict("SiteState", {
    # `opening` is fenced until the site has caught up.
    "writes": Literal["open", "fenced", "opening"],
    # Whether the site is known to follow `writes` in all its buckets.
    "is_confirmed": bool,
    # Whether it has all that the other site had accepted before the last pairing, failover or failback.
    "has_caught_up": bool,
    # The same, except for the failed versions and the `problems` of both sites.
    "has_all_sendable": bool,
    # Null if the other site has never said.
    "lacks": "SiteLack | None",
    # Numbers of its buckets by their last comparison with the other site.
    "compared": "SiteComparisons | None",
    "problems": list[str],
    # The last changes that both sites had made at the same time.
    "conflicts": "list[SiteConflict]",
})

SiteStatus = TypedDict("SiteStatus", {
    "pair": "SitePair | None",
})

SleepingDisk = TypedDict("SleepingDisk", {
    "name": str,
    "path": str,
    "checked_at": str,
})

StorageClass = TypedDict("StorageClass", {
    "name": str,
    "tier": bool,
})

StorageClassList = TypedDict("StorageClassList", {
    "classes": "list[StorageClass]",
})

StoreDisk = TypedDict("StoreDisk", {
    "name": str,
    "free_bytes": int | None,
    "full": bool,
    # Size of its file system, if that is known.
    "size_bytes": NotRequired[int],
})

StoreInfo = TypedDict("StoreInfo", {
    # Version of the gateway that answers, like uptime_s.
    "version": str,
    "uptime_s": int,
    "backend": Literal["filesystem", "distributed"],
    "cluster_id": str,
    # Absent until this gateway has read it.
    "dialect": NotRequired[Literal["aws", "minio"]],
    "region": str,
    "erasure_code": "ErasureCode | None",
    "nodes": "list[ShardNode]",
    "db": "list[DatabaseReplica]",
    # True if the metadata is in PostgreSQL, for which db then stands.
    "postgres": NotRequired[bool],
    "disks": "list[StoreDisk]",
    "usage": "StoredAmount | None",
    "repair": "Repair | None",
    "problems": list[str],
    "failed_disks": NotRequired["list[FailedDisk]"],
    # Null while the database does not answer.
    "protection": NotRequired["Protection | None"],
    # Weaknesses of the layout, and harmless mistakes in policies.
    "notes": NotRequired[list[str]],
})

StoreJob = TypedDict("StoreJob", {
    "name": str,
    # store: one gateway at a time runs it. Otherwise each gateway or shard node runs its own.
    "scope": Literal["store", "gateway", "node"],
    # ID of the shard node.
    "node": int | None,
    # standby: another gateway runs it. failing: its last round failed, and it will try again.
    "state": Literal["running", "idle", "paused", "standby", "failing"],
    # Also true while a paused job is still running to the end of its step.
    "paused": bool,
    "pausable": NotRequired[bool],
    # How a pause endangers data, if it does.
    "pause_risk": NotRequired[str],
    # Unit of done, left and per_s.
    "unit": str,
    # Share of the current pass that is done, from 0 to 1.
    "progress": float | None,
    "left": float | None,
    # Estimated time left. Null while the job does not advance.
    "eta_s": int | None,
    # Measured over the last minute, on all gateways that share the job.
    "per_s": float | None,
    # Only if a whole pass takes longer than the interval of the job.
    "late": NotRequired["JobDelay"],
    # Since this process started, like errors.
    "done": int,
    "errors": int,
    "last_run": str | None,
    "last_error": "JobError | None",
    "gateway": str,
    # Seconds since the gateway reported this.
    "age_s": int,
    # Whether its next report is overdue, as when it has stopped.
    "silent": bool,
})

StoreJobList = TypedDict("StoreJobList", {
    "jobs": "list[StoreJob]",
    "event_targets": "list[EventTarget]",
})

StoredAmount = TypedDict("StoredAmount", {
    "bytes": int,
    "versions": int,
})

StoredObject = TypedDict("StoredObject", {
    "etag": str,
    "size": int,
})

Suggestion = TypedDict("Suggestion", {
    "problem": str,
    "remedy": str,
})

Tier = TypedDict("Tier", {
    # The storage class that lifecycle rules name.
    "name": str,
    # Other names for it in lifecycle rules.
    "aliases": NotRequired[list[str]],
    "remote": str,
    "bucket": str,
    "prefix": str,
    "created": str,
    # Only an active tier gets new content. recalled: no version is left in it.
    "state": Literal["active", "recalling", "recalled"],
    # Versions in the tier. A deleted one counts until its garbage is collected.
    "versions": int,
    # Size of those versions.
    "bytes": int,
    # Objects at the remote: one for each part, also of deleted content.
    "remote_objects": int,
    "remote_bytes": int,
    # The last failure of a running recall.
    "last_error": str | None,
    # Whether this store owns the tier, or why it doesn't. Only the owner deletes at the remote.
    "ownership": Literal["own", "other", "restored", "copied", "unmarked", "unknown"],
    "check": "TierCheck",
    # What is wrong or not known, with the next step.
    "problems": list[str],
})

TierCheck = TypedDict("TierCheck", {
    # Whether the remote holds the content.
    "state": Literal["ok", "damaged", "unknown"],
    "running": bool,
    # Versions that the running check has read, or else the last one.
    "checked": int,
    "unreadable": int,
    # End of the last check that still holds.
    "finished": str | None,
    # Why the running check doesn't advance.
    "error": str | None,
})

TierList = TypedDict("TierList", {
    "tiers": "list[Tier]",
})

TrafficHistory = TypedDict("TrafficHistory", {
    "from": str,
    "to": str,
    "interval_s": int,
    # Oldest first. An interval that no gateway has recorded is left out.
    "intervals": "list[TrafficInterval]",
    "total": "TrafficTotal",
    # Totals of each gateway, whatever the parameter gateway says.
    "gateways": "list[GatewayTraffic]",
    # Whether there were too many rows, so that the oldest are left out.
    "truncated": bool,
})

TrafficInterval = TypedDict("TrafficInterval", {
    "start": str,
    # Less than interval_s for the current interval.
    "seconds": float,
    # Number of gateways that have recorded it.
    "gateways": int,
    "requests": int,
    # Answers with a status from 400 to 499.
    "client_errors": int,
    # Answers with a status from 500.
    "server_errors": int,
    "received_bytes": int,
    "sent_bytes": int,
    # Time that half of the requests did not exceed. Null without requests.
    "p50_ms": float | None,
    # The same for 99% of them. 60000 stands for more than 30 seconds.
    "p99_ms": float | None,
})

TrafficTotal = TypedDict("TrafficTotal", {
    "requests": int,
    # Answers with a status from 400 to 499.
    "client_errors": int,
    # Answers with a status from 500.
    "server_errors": int,
    "received_bytes": int,
    "sent_bytes": int,
    # Time that half of the requests did not exceed. Null without requests.
    "p50_ms": float | None,
    # The same for 99% of them. 60000 stands for more than 30 seconds.
    "p99_ms": float | None,
})

Transfer = TypedDict("Transfer", {
    "from": int | None,
    "to": int,
    "shards": int,
})

UndoChange = TypedDict("UndoChange", {
    "key": str,
    "change": str,
})

UndoCounts = TypedDict("UndoCounts", {
    # Deleted objects that come back.
    "restored": int,
    # Overwritten objects that get their former content.
    "reverted": int,
    # Objects that get their former tags.
    "retagged": int,
    # Objects that an earlier undo has brought back, and that go again.
    "removed": int,
    # Versions and delete markers that come back in a versioned bucket.
    "versions": int,
    # Objects that can't come back.
    "failed": int,
})

UndoJob = TypedDict("UndoJob", {
    "bucket": str,
    "prefix": str,
    "exact": bool,
    "to": str,
    # The bucket that is changed.
    "target": str,
    "started": str,
    # incomplete: it has ended, but some objects could not come back.
    "state": Literal["running", "done", "incomplete", "cancelled"],
    "counts": "UndoCounts",
    # The first failures.
    "problems": list[str],
    # Why a running job doesn't advance.
    "waiting": str | None,
})

UndoPreview = TypedDict("UndoPreview", {
    "to": str,
    "counts": "UndoCounts",
    "creates_bucket": bool,
    "examples": "list[UndoChange]",
    "problems": list[str],
    "notes": list[str],
    # When the newest object was written that came after the moment, and has been deleted or overwritten too.
    "younger": str | None,
    # The value of `after` for the rest. The counts of all pages add up.
    "next": str | None,
})

UndoStatus = TypedDict("UndoStatus", {
    "enabled": bool,
    "default_window_s": float,
    "buckets": "list[UndoWindow]",
    "truncated": bool,
})

UndoWindow = TypedDict("UndoWindow", {
    "bucket": str,
    # Tells apart the buckets that have had this name.
    "id": str,
    # When the bucket itself was deleted.
    "deleted": str | None,
    # 0 if the bucket keeps nothing.
    "window_s": float,
    # Whether the window is `[gc] delay`, and yields when disks are full.
    "default": bool,
    # The earliest moment to which the bucket can go back now.
    "back_to": str | None,
    "kept_versions": int,
    # Their size. Content that several share counts for each.
    "kept_bytes": int,
    # Whether these two are from an earlier count, or from a part.
    "estimated": bool,
    # The last undo.
    "job": "UndoJob | None",
})

UnfinishedUpload = TypedDict("UnfinishedUpload", {
    "key": str,
    "upload_id": str,
    "initiator": str,
    "started": str,
    "last_active": str,
    "idle_s": int,
    "parts": int,
    "bytes": int,
})

UploadPage = TypedDict("UploadPage", {
    "uploads": "list[UnfinishedUpload]",
    # Marker of the next page; null on the last one.
    "next_marker": str | None,
})

UsageList = TypedDict("UsageList", {
    "buckets": "list[BucketUsage]",
    # Buckets that serve a directory. Their usage is not counted.
    "served_directories": list[str],
})

User = TypedDict("User", {
    "name": str,
    "account_id": str,
    "email": str | None,
    "admin": bool,
    "policy": "list[PolicyGrant]",
    "keys": "list[AccessKey]",
    "path": NotRequired[str],
    "inline_policies": NotRequired["list[InlinePolicy]"],
    # ARNs of managed policies.
    "attached_policies": NotRequired[list[str]],
    "disabled": NotRequired[bool],
    "groups": NotRequired[list[str]],
    # ARN of the permissions boundary.
    "boundary": NotRequired[str | None],
    "tags": NotRequired["list[IdentityTag]"],
    # Whether CreateUser made it, so that aws:userid is its own ID.
    "iam_user": NotRequired[bool],
    # Provider through which the person signs in.
    "provider": NotRequired[str],
    "display_name": NotRequired[str],
})

UserExport = TypedDict("UserExport", {
    # 2 if there is more than grants and keys. Its user names are unique only in their account.
    "version": int,
    "users": "list[PortableUser]",
    "groups": NotRequired["list[PortableGroup]"],
    "roles": NotRequired["list[PortableRole]"],
    "policies": NotRequired["list[PortablePolicy]"],
    "providers": NotRequired["list[PortableProvider]"],
    "instance_profiles": NotRequired["list[PortableInstanceProfile]"],
})

UserImport = TypedDict("UserImport", {
    "created": list[str],
    "replaced": list[str],
    "unchanged": list[str],
    # Groups, roles, policies, providers and instance profiles that change.
    "others": NotRequired["list[ImportedEntity]"],
    # Keys whose secret is neither in the request nor in the store.
    "skipped_keys": list[str],
    "dry_run": bool,
    # Each way in which a user or key that exists gets more access.
    "widened": NotRequired[list[str]],
    # Warnings about input that was accepted, but is probably a mistake.
    "warnings": NotRequired[list[str]],
})

UserKey = TypedDict("UserKey", {
    "access_key_id": str,
    "disabled": bool,
    "created": str,
    "expires": NotRequired[str],
    "description": NotRequired[str],
    # Narrows the user's rights. A key that has it is no administrator.
    "policy": NotRequired["list[PolicyGrant]"],
    # An IAM policy document in place of policy.
    "document": NotRequired[str],
    "user": str,
    "account_id": NotRequired[str],
    "expired": bool,
})

UserList = TypedDict("UserList", {
    "users": "list[User]",
})

WeakerCode = TypedDict("WeakerCode", {
    "codes": "list[ErasureCode]",
    # Each part of a multipart object counts as one.
    "objects": int,
    "bytes": int,
    # True if the figures come from a sample, which can miss a few objects.
    "estimated": bool,
})

WebsiteHost = TypedDict("WebsiteHost", {
    # Null if the config names neither a domain for websites nor this bucket.
    "host": str | None,
})
