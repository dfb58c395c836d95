# Generated from the OpenAPI document by `make sdk`. Do not edit.
from typing import Any, Literal

from . import models
from .bodies import Download, ObjectInfo, Upload
from .transport import Transport


class Client(Transport):
    """Client of an admin listener. Its methods raise ApiError or TransportError, and never retry."""

    def list_buckets(
        self,
        *,
        owner: str | None = None,
        prefix: str | None = None,
        marker: str | None = None,
        max_buckets: int | None = None,
    ) -> models.BucketPage:
        """Lists the buckets of all accounts, or of one.

        :param owner: ID of an account.
        :param marker: Name after which the page starts: next_marker of the previous page.
        """
        return self._json(
            "GET",
            "/buckets",
            query={"owner": owner, "prefix": prefix, "marker": marker, "max_buckets": max_buckets},
        )

    def create_bucket(self, name: str, *, owner: str | None = None) -> models.Bucket:
        """Creates a bucket.

        :param owner: ID or email address of an account. Default: the caller's.
        """
        return self._json("POST", "/buckets", query={"name": name, "owner": owner})

    def get_quota(self, bucket: str) -> models.Quota:
        """Returns the limits of a bucket and how much it stores."""
        return self._json("GET", "/buckets/{bucket}/quota", path={"bucket": bucket})

    def set_quota(
        self,
        bucket: str,
        *,
        max_bytes: int | None = None,
        max_objects: int | None = None,
        count_uploads: bool | None = None,
    ) -> models.Outcome:
        """Replaces the limits of a bucket. At least one is needed.

        :param count_uploads: Whether the parts of unfinished uploads count for max_bytes.
        """
        return self._json(
            "PUT",
            "/buckets/{bucket}/quota",
            path={"bucket": bucket},
            fields={"max_bytes": max_bytes, "max_objects": max_objects, "count_uploads": count_uploads},
        )

    def delete_quota(self, bucket: str) -> models.Outcome:
        """Removes the limits of a bucket."""
        return self._json("DELETE", "/buckets/{bucket}/quota", path={"bucket": bucket})

    def reset_tag_index(self, bucket: str) -> models.Outcome:
        """Makes the next listing by tag rebuild the bucket's tag index."""
        return self._json("POST", "/buckets/{bucket}/tag-index/reset", path={"bucket": bucket})

    def list_objects(
        self,
        bucket: str,
        *,
        prefix: str | None = None,
        delimiter: str | None = None,
        marker: str | None = None,
        max_keys: int | None = None,
        tag: str | None = None,
    ) -> models.ObjectPage:
        """Lists one page of objects in a bucket.

        :param delimiter: Groups the keys that contain it after the prefix.
        :param marker: Name after which the page starts: next_marker of the previous page.
        :param tag: Only objects with this tag, as KEY=VALUE. Put a backslash before an = in the key.
        """
        return self._json(
            "GET",
            "/objects/{bucket}",
            path={"bucket": bucket},
            query={"prefix": prefix, "delimiter": delimiter, "marker": marker, "max_keys": max_keys, "tag": tag},
        )

    def put_object(
        self,
        bucket: str,
        key: str,
        body: Upload,
        *,
        tag: list[str] | None = None,
        if_match: str | None = None,
        if_none_match: str | None = None,
        content_md5: str | None = None,
        content_length: int | None = None,
        content_type: str | None = None,
    ) -> models.StoredObject:
        """Stores an object.

        :param tag: Up to ten tags, each as KEY=VALUE.
        :param content_length: Size of the body in bytes. Needed for a stream.
        """
        return self._json(
            "POST",
            "/objects/{bucket}/{key}",
            path={"bucket": bucket, "key": key},
            query={"tag": tag},
            headers={
                "If-Match": if_match,
                "If-None-Match": if_none_match,
                "Content-MD5": content_md5,
                "Content-Length": content_length,
                "Content-Type": content_type,
            },
            upload=body,
        )

    def get_object(
        self,
        bucket: str,
        key: str,
        *,
        range: str | None = None,
        if_range: str | None = None,
        if_match: str | None = None,
        if_none_match: str | None = None,
        if_modified_since: str | None = None,
        if_unmodified_since: str | None = None,
    ) -> Download:
        """Reads an object or a range of it.

        :param range: One range, such as bytes=0-99, bytes=100- or bytes=-100.
        :param if_range: ETag or date. If the object has changed, the range is ignored.
        """
        return self._download(
            "GET",
            "/objects/{bucket}/{key}",
            path={"bucket": bucket, "key": key},
            headers={
                "Range": range,
                "If-Range": if_range,
                "If-Match": if_match,
                "If-None-Match": if_none_match,
                "If-Modified-Since": if_modified_since,
                "If-Unmodified-Since": if_unmodified_since,
            },
        )

    def head_object(
        self,
        bucket: str,
        key: str,
        *,
        range: str | None = None,
        if_range: str | None = None,
        if_match: str | None = None,
        if_none_match: str | None = None,
        if_modified_since: str | None = None,
        if_unmodified_since: str | None = None,
    ) -> ObjectInfo:
        """Returns the headers of an object.

        :param range: One range, such as bytes=0-99, bytes=100- or bytes=-100.
        :param if_range: ETag or date. If the object has changed, the range is ignored.
        """
        return self._headers(
            "HEAD",
            "/objects/{bucket}/{key}",
            path={"bucket": bucket, "key": key},
            headers={
                "Range": range,
                "If-Range": if_range,
                "If-Match": if_match,
                "If-None-Match": if_none_match,
                "If-Modified-Since": if_modified_since,
                "If-Unmodified-Since": if_unmodified_since,
            },
        )

    def delete_object(self, bucket: str, key: str, *, if_match: str | None = None) -> None:
        """Deletes an object, or adds a delete marker in a bucket with versioning."""
        return self._nothing(
            "DELETE",
            "/objects/{bucket}/{key}",
            path={"bucket": bucket, "key": key},
            headers={"If-Match": if_match},
        )

    def get_prefix_policy(
        self,
        bucket: str,
        access: Literal["read", "write", "upload"],
        *,
        prefix: str | None = None,
    ) -> models.PrefixPolicy:
        """Returns the policy that gives access to one bucket or one of its folders. It changes nothing.

        :param access: write includes read and delete; upload has neither.
        """
        return self._json(
            "GET",
            "/account/prefix-policy",
            query={"bucket": bucket, "prefix": prefix, "access": access},
        )

    def get_client_trust(self, host: str) -> models.ClientTrust:
        """Says what a client must trust when it connects to the S3 listener by a name or an address."""
        return self._json("GET", "/account/trust", query={"host": host})

    def get_own_rights(self) -> models.OwnRights:
        """Returns the caller's own policies and limits."""
        return self._json("GET", "/account/rights")

    def check_policy(
        self,
        kind: Literal["identity", "session", "trust", "bucket"],
        document: str,
        *,
        bucket: str | None = None,
    ) -> models.PolicyCheck:
        """Finds the mistakes in a policy, with their lines. It stores nothing, and needs no rights.

        :param document: The policy, as text.
        :param bucket: The policy's bucket, which need not exist.
        """
        return self._json(
            "POST",
            "/account/policies/check",
            fields={"kind": kind, "document": document, "bucket": bucket},
        )

    def list_account_buckets(
        self,
        *,
        marker: str | None = None,
        max_buckets: int | None = None,
    ) -> models.AccountBucketPage:
        """Lists the buckets that the caller can reach, with their usage and the prefixes that are open to it.

        :param marker: next_marker of the previous page.
        """
        return self._json("GET", "/account/buckets", query={"marker": marker, "max_buckets": max_buckets})

    def get_account_bucket(self, bucket: str) -> models.AccountBucket:
        """Describes one bucket that the caller can reach."""
        return self._json("GET", "/account/buckets/{bucket}", path={"bucket": bucket})

    def preview_lifecycle(
        self,
        bucket: str,
        configuration: str,
        *,
        marker: str | None = None,
    ) -> models.LifecyclePreview:
        """Takes one step of counting what lifecycle rules would delete now, and changes nothing.

        :param configuration: XML as for PutBucketLifecycleConfiguration. For its prefixes you need s3:ListBucketVersions, s3:ListBucketMultipartUploads if a rule aborts uploads, and the right to read tags if a rule has tags.
        :param marker: next_marker of the previous step.
        """
        return self._json(
            "POST",
            "/account/buckets/{bucket}/lifecycle-preview",
            path={"bucket": bucket},
            fields={"configuration": configuration, "marker": marker},
        )

    def list_event_targets(self, bucket: str) -> models.EventTargets:
        """Lists the destinations for a bucket's events, without their addresses. Needs s3:GetBucketNotification."""
        return self._json("GET", "/account/buckets/{bucket}/event-targets", path={"bucket": bucket})

    def get_website_host(self, bucket: str) -> models.WebsiteHost:
        """Returns the host name for a bucket's website. Needs s3:GetBucketWebsite."""
        return self._json("GET", "/account/buckets/{bucket}/website-host", path={"bucket": bucket})

    def list_storage_classes(self) -> models.StorageClassList:
        """Lists the storage classes to which a lifecycle rule can move objects."""
        return self._json("GET", "/account/storage-classes")

    def list_locks(
        self,
        *,
        prefix: str | None = None,
        start_after: str | None = None,
        limit: int | None = None,
    ) -> models.LockPage:
        """Lists the locks that have a holder or waiters."""
        return self._json(
            "GET",
            "/v1/lock",
            query={"prefix": prefix, "start_after": start_after, "limit": limit},
        )

    def get_lock(self, name: str) -> models.LockStatus:
        """Returns the holder and the queue of a lock."""
        return self._json("GET", "/v1/lock/{name}", path={"name": name})

    def acquire_lock(
        self,
        name: str,
        *,
        id: str | None = None,
        owner: str | None = None,
        ttl_ms: int | None = None,
        wait_ms: int | None = None,
        keep_place: bool | None = None,
    ) -> models.LockGrant:
        """Acquires a lock. Fails with LockHeld if it is not free within wait_ms.

        :param id: Unique ID of this acquisition, by which a retry is recognized.
        :param owner: Description of the caller, for listings.
        :param ttl_ms: Duration of the lease. Default: 30 s.
        :param wait_ms: Maximum wait in the queue. Default: 0.
        :param keep_place: Stay in the queue after wait_ms, to ask again with the same id.
        """
        return self._json(
            "POST",
            "/v1/lock/{name}",
            path={"name": name},
            fields={"id": id, "owner": owner, "ttl_ms": ttl_ms, "wait_ms": wait_ms, "keep_place": keep_place},
        )

    def release_lock(
        self,
        name: str,
        *,
        token: int | None = None,
        id: str | None = None,
    ) -> models.LockRelease:
        """Releases a lock or leaves its queue. Needs either token or id."""
        return self._json(
            "DELETE",
            "/v1/lock/{name}",
            path={"name": name},
            query={"token": token, "id": id},
        )

    def renew_lock(self, name: str, token: int) -> models.LockRenewal:
        """Restarts the lease. Fails with LockLost if the token is not the holder's."""
        return self._json("POST", "/v1/lock/{name}/renew", path={"name": name}, fields={"token": token})

    def list_users(self) -> models.UserList:
        """Lists the users that were created at run time."""
        return self._json("GET", "/users")

    def create_user(
        self,
        name: str,
        account_id: str,
        *,
        email: str | None = None,
        admin: bool | None = None,
        policy: list[models.PolicyGrant] | None = None,
        document: str | None = None,
    ) -> models.NewKey:
        """Creates a user with one access key.

        :param policy: Default: all actions on the buckets of the account.
        :param document: An IAM policy document in place of policy.
        """
        return self._json(
            "POST",
            "/users",
            fields={
                "name": name,
                "account_id": account_id,
                "email": email,
                "admin": admin,
                "policy": policy,
                "document": document,
            },
        )

    def export_users(self, *, secrets: bool | None = None) -> models.UserExport:
        """Returns the users with their policies and keys, and on request with the secrets."""
        return self._json("POST", "/users/export", fields={"secrets": secrets})

    def import_users(
        self,
        version: int,
        users: list[models.PortableUser],
        *,
        groups: list[models.PortableGroup] | None = None,
        roles: list[models.PortableRole] | None = None,
        policies: list[models.PortablePolicy] | None = None,
        providers: list[models.PortableProvider] | None = None,
        instance_profiles: list[models.PortableInstanceProfile] | None = None,
        overwrite: bool | None = None,
        dry_run: bool | None = None,
    ) -> models.UserImport:
        """Creates users and keys, or none if one is refused. Users that exist and differ need overwrite. Limits of keys stay if they are omitted; null removes them.

        :param version: 2 if there is more than grants and keys. Its user names are unique only in their account.
        """
        return self._json(
            "POST",
            "/users/import",
            fields={
                "version": version,
                "users": users,
                "groups": groups,
                "roles": roles,
                "policies": policies,
                "providers": providers,
                "instance_profiles": instance_profiles,
                "overwrite": overwrite,
                "dry_run": dry_run,
            },
        )

    def delete_user(self, name: str) -> models.Outcome:
        """Deletes a user and their keys.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        """
        return self._json("DELETE", "/users/{name}", path={"name": name})

    def set_user_policy(
        self,
        name: str,
        *,
        policy: list[models.PolicyGrant] | None = None,
        document: str | None = None,
    ) -> models.PolicyOutcome:
        """Replaces the policy of a user.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        :param document: An IAM policy document in place of policy.
        """
        return self._json(
            "POST",
            "/users/{name}/policy",
            path={"name": name},
            fields={"policy": policy, "document": document},
        )

    def disable_user(self, name: str) -> models.Outcome:
        """Refuses all keys, tokens and logins of a user.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        """
        return self._json("POST", "/users/{name}/disable", path={"name": name})

    def enable_user(self, name: str) -> models.Outcome:
        """Enables a disabled user.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        """
        return self._json("POST", "/users/{name}/enable", path={"name": name})

    def set_user_admin(self, name: str, admin: bool) -> models.Outcome:
        """Makes a user an administrator, or an ordinary user.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        """
        return self._json("POST", "/users/{name}/admin", path={"name": name}, fields={"admin": admin})

    def create_key(self, name: str) -> models.NewKey:
        """Gives a user another key.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        """
        return self._json("POST", "/users/{name}/keys", path={"name": name})

    def create_service_key(
        self,
        name: str,
        *,
        expires: str | None = None,
        description: str | None = None,
        policy: list[models.PolicyGrant] | None = None,
        document: str | None = None,
    ) -> models.NewKey:
        """Gives a user a service-account key. At least one field is needed.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        :param policy: Narrows the user's rights. A key that has it is no administrator.
        :param document: An IAM policy document in place of policy.
        """
        return self._json(
            "POST",
            "/users/{name}/service-keys",
            path={"name": name},
            fields={"expires": expires, "description": description, "policy": policy, "document": document},
        )

    def list_keys(self) -> models.KeyList:
        """Lists the keys that were created at run time."""
        return self._json("GET", "/keys")

    def rotate_key(self, id: str) -> models.NewKey:
        """Creates a new key for the same user and disables this one."""
        return self._json("POST", "/keys/{id}/rotate", path={"id": id})

    def disable_key(self, id: str) -> models.Outcome:
        """Disables a key."""
        return self._json("POST", "/keys/{id}/disable", path={"id": id})

    def enable_key(self, id: str) -> models.Outcome:
        """Enables a disabled key."""
        return self._json("POST", "/keys/{id}/enable", path={"id": id})

    def delete_key(self, id: str) -> models.Outcome:
        """Deletes a key."""
        return self._json("DELETE", "/keys/{id}", path={"id": id})

    def create_chosen_key(
        self,
        name: str,
        chosen: models.ChosenKey,
        *,
        expires: str | None = None,
        description: str | None = None,
        document: str | None = None,
    ) -> models.NewKey:
        """Gives a user a key whose ID and secret the caller has chosen.

        :param name: NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here.
        :param document: An IAM policy document in place of policy.
        """
        return self._json(
            "POST",
            "/users/{name}/chosen-keys",
            path={"name": name},
            fields={"chosen": chosen, "expires": expires, "description": description, "document": document},
        )

    def set_key_terms(
        self,
        id: str,
        *,
        expires: str | None | None = None,
        description: str | None | None = None,
        document: str | None | None = None,
    ) -> models.Outcome:
        """Changes the expiry, description or policy of a key. An omitted field stays; null removes it."""
        return self._json(
            "POST",
            "/keys/{id}/terms",
            path={"id": id},
            fields={"expires": expires, "description": description, "document": document},
        )

    def list_key_uses(self, ids: str) -> models.KeyUses:
        """Returns when keys were last used, up to five minutes behind. Keys without a recorded use are left out.

        :param ids: Up to 100 access key IDs, separated by commas.
        """
        return self._json("GET", "/key-uses", query={"ids": ids})

    def get_first_steps(self) -> models.FirstSteps:
        """Says whether the store has its first bucket, key and object."""
        return self._json("GET", "/first-steps")

    def import_minio_users(
        self,
        zip: str,
        *,
        account_id: str | None = None,
        root_user: str | None = None,
        overwrite: bool | None = None,
        dry_run: bool | None = None,
    ) -> models.MinioImport:
        """Creates the users, keys, groups and policies of MinIO's export, or none if one is refused. Those that exist and differ need overwrite.

        :param zip: The file of 'mc admin cluster iam export' in base64, up to 4 MiB.
        :param account_id: Default: the account of the caller.
        :param root_user: Name of MinIO's root user. Without it, its service accounts are left out.
        """
        return self._json(
            "POST",
            "/users/import/minio",
            fields={
                "zip": zip,
                "account_id": account_id,
                "root_user": root_user,
                "overwrite": overwrite,
                "dry_run": dry_run,
            },
        )

    def explain_access(
        self,
        caller: str,
        action: str,
        resource: str,
        *,
        account_id: str | None = None,
        context: dict[str, list[str]] | None = None,
        draft: models.AccessDraft | None = None,
    ) -> models.AccessExplanation:
        """Decides a request without making it, and tells which statement of which policy decides.

        :param caller: Name of a user, role/NAME, the ARN of either, or the ID of an access key.
        :param account_id: Account of the user or role. Default for a role: your own.
        :param resource: An ARN, `*`, BUCKET or BUCKET/KEY. For a listing, KEY is the prefix.
        :param context: Values of condition keys.
        :param draft: A policy that isn't stored. It joins the caller's policies, or replaces the bucket's.
        """
        return self._json(
            "POST",
            "/access/explain",
            fields={
                "caller": caller,
                "account_id": account_id,
                "action": action,
                "resource": resource,
                "context": context,
                "draft": draft,
            },
        )

    def check_moved_policies(
        self,
        *,
        mend: bool | None = None,
        marker: str | None = None,
    ) -> models.MovedPolicyPage:
        """Looks at up to 100 buckets for policies from MinIO that mc has edited wrongly. The first page also lists all kinds of policies with parts that never apply.

        :param mend: Removes the statements. Needs s3:PutBucketPolicy.
        :param marker: next_marker of the previous page.
        """
        return self._json("POST", "/access/check", fields={"mend": mend, "marker": marker})

    def list_rate_limits(self) -> models.RateLimitList:
        """Lists the rate limits of accounts, users and buckets."""
        return self._json("GET", "/rate-limits")

    def set_rate_limit(
        self,
        kind: Literal["account", "user", "bucket"],
        name: str,
        *,
        requests_per_second: int | None = None,
        bytes_per_second: int | None = None,
    ) -> models.RateLimit:
        """Sets the rates of an account, a user or a bucket, for all gateways together. A rate that is left out has no limit.

        :param name: An account's ID, a bucket, or a user as NAME or ACCOUNT:NAME.
        """
        return self._json(
            "PUT",
            "/rate-limits/{kind}/{name}",
            path={"kind": kind, "name": name},
            fields={"requests_per_second": requests_per_second, "bytes_per_second": bytes_per_second},
        )

    def remove_rate_limit(
        self,
        kind: Literal["account", "user", "bucket"],
        name: str,
    ) -> models.Outcome:
        """Removes a rate limit, also that of a tenant that is gone.

        :param name: An account's ID, a bucket, or a user as NAME or ACCOUNT:NAME.
        """
        return self._json("DELETE", "/rate-limits/{kind}/{name}", path={"kind": kind, "name": name})

    def get_cluster(self) -> models.Cluster:
        """Returns the state of databases, shard nodes, ring and repair."""
        return self._json("GET", "/cluster")

    def list_nodes(self) -> models.NodeList:
        """Returns the state of shard nodes and repair."""
        return self._json("GET", "/nodes")

    def add_node(
        self,
        id: int,
        host: str,
        port: int,
        *,
        weight: float | None = None,
        set: int | None = None,
        zone: str | None = None,
        rack: str | None = None,
    ) -> models.Outcome:
        """Adds a shard node."""
        return self._json(
            "POST",
            "/nodes",
            fields={
                "id": id,
                "host": host,
                "port": port,
                "weight": weight,
                "set": set,
                "zone": zone,
                "rack": rack,
            },
        )

    def list_findings(self) -> models.FindingList:
        """Returns what is wrong in the view of this gateway, and what to do about it."""
        return self._json("GET", "/findings")

    def list_disks(self) -> models.DiskList:
        """Returns the directories that hold data, and the capacity of the store."""
        return self._json("GET", "/disks")

    def replace_disk(
        self,
        role: Literal["node", "db"],
        id: int,
        *,
        system_disk: bool | None = None,
    ) -> models.DiskReplacement:
        """Puts the empty disk into service that was mounted in the place of a failed one. Deletes nothing.

        :param id: ID of a shard node or database replica on the failed disk.
        :param system_disk: Accepts a path on the system disk, although the host's other nodes have their own disks.
        """
        return self._json(
            "POST",
            "/disks/replace",
            fields={"role": role, "id": id, "system_disk": system_disk},
        )

    def list_disk_changes(self) -> models.DiskChangeList:
        """Returns the disks that may be added, and those that are being removed."""
        return self._json("GET", "/disks/changes")

    def add_disk(
        self,
        node: int,
        path: str,
        *,
        system_disk: bool | None = None,
        port: int | None = None,
        weight: float | None = None,
        set: int | None = None,
        more: bool | None = None,
    ) -> models.DiskChange:
        """Adds a disk to a running process. Its path must have been offered on its host.

        :param node: ID of any shard node of the disk's process.
        :param path: Absolute path at which the disk is mounted.
        :param system_disk: Accepts a path on the system disk, or on the disk of another node.
        :param more: Another disk follows, for which the choice of the code waits a minute.
        """
        return self._json(
            "POST",
            "/disks/add",
            fields={
                "node": node,
                "path": path,
                "system_disk": system_disk,
                "port": port,
                "weight": weight,
                "set": set,
                "more": more,
            },
        )

    def remove_disk(self, node: int, path: str) -> models.DiskChange:
        """Moves the shards and the database replica off a disk, and then closes it.

        :param node: ID of any shard node of the disk's process.
        :param path: Absolute path at which the disk is mounted.
        """
        return self._json("POST", "/disks/remove", fields={"node": node, "path": path})

    def drain_node(self, id: int) -> models.Outcome:
        """Moves all shards off a node."""
        return self._json("POST", "/nodes/{id}/drain", path={"id": id})

    def activate_node(self, id: int) -> models.Outcome:
        """Lets a drained node take shards again."""
        return self._json("POST", "/nodes/{id}/activate", path={"id": id})

    def replace_node(self, id: int, host: str, port: int) -> models.Outcome:
        """Gives a node another address."""
        return self._json(
            "POST",
            "/nodes/{id}/replace",
            path={"id": id},
            fields={"host": host, "port": port},
        )

    def set_node_weight(self, id: int, weight: float) -> models.Outcome:
        """Changes a node's share of the shards."""
        return self._json("POST", "/nodes/{id}/weight", path={"id": id}, fields={"weight": weight})

    def locate_node(
        self,
        id: int,
        *,
        zone: str | None = None,
        rack: str | None = None,
    ) -> models.Outcome:
        """Sets the zone or rack of a node's host. An empty name removes it."""
        return self._json(
            "POST",
            "/nodes/{id}/locate",
            path={"id": id},
            fields={"zone": zone, "rack": rack},
        )

    def balance_nodes(self) -> models.Outcome:
        """Switches to balanced placement, and lets nodes of weight 1 weigh by capacity."""
        return self._json("POST", "/nodes/balance")

    def remove_node(self, id: int) -> models.Outcome:
        """Removes a node for good."""
        return self._json("DELETE", "/nodes/{id}", path={"id": id})

    def drain_set(self, id: int) -> models.Outcome:
        """Moves all objects off an erasure set."""
        return self._json("POST", "/sets/{id}/drain", path={"id": id})

    def activate_set(self, id: int) -> models.Outcome:
        """Lets a drained erasure set take objects again."""
        return self._json("POST", "/sets/{id}/activate", path={"id": id})

    def remove_set(self, id: int) -> models.Outcome:
        """Removes all nodes of an erasure set."""
        return self._json("DELETE", "/sets/{id}", path={"id": id})

    def resume_audit(self) -> models.Outcome:
        """Lets a halted audit delete orphans again."""
        return self._json("POST", "/audit/resume")

    def approve_audit(self) -> models.Outcome:
        """Approves the deletion of the orphans that the audit has reported."""
        return self._json("POST", "/audit/approve")

    def accept_older_metadata(self) -> models.Outcome:
        """Serves metadata that is known to be outdated, and gives up the newer changes."""
        return self._json("POST", "/metadata/accept-older")

    def accept_missing_disks(self) -> models.Outcome:
        """Allows writes without the disks that were missing at the start."""
        return self._json("POST", "/metadata/accept-missing")

    def get_info(self) -> models.StoreInfo:
        """Returns an overview of the store."""
        return self._json("GET", "/info")

    def get_heal(self) -> models.Heal:
        """Returns the state of repair."""
        return self._json("GET", "/heal")

    def start_heal(self) -> models.HealStart:
        """Compares all objects with the nodes, and rebuilds the shards that are missing."""
        return self._json("POST", "/heal/start")

    def get_scrub(self) -> models.Scrub:
        """Returns the state of the scrub on each node."""
        return self._json("GET", "/scrub")

    def start_scrub(self) -> models.Scrub:
        """Ends a pause, and starts a scrub on the nodes that have none under way."""
        return self._json("POST", "/scrub/start")

    def pause_scrub(self) -> models.Scrub:
        """Pauses scrubbing on all nodes."""
        return self._json("POST", "/scrub/pause")

    def resume_scrub(self) -> models.Scrub:
        """Ends a pause of scrubbing."""
        return self._json("POST", "/scrub/resume")

    def get_rebalance(self) -> models.Rebalance:
        """Returns the state of rebalancing."""
        return self._json("GET", "/rebalance")

    def start_rebalance(self) -> models.Outcome:
        """Lets rebalancing go on."""
        return self._json("POST", "/rebalance/start")

    def stop_rebalance(self) -> models.Outcome:
        """Stops rebalancing. Repair goes on."""
        return self._json("POST", "/rebalance/stop")

    def inspect_object(
        self,
        bucket: str,
        key: str,
        *,
        version_id: str | None = None,
        from_part: int | None = None,
        quick: Literal["true", "false"] | None = None,
    ) -> models.ObjectLayout:
        """Returns where up to 100 parts of an object are stored, and reads them to find damage.

        :param quick: With true, nothing is read.
        """
        return self._json(
            "GET",
            "/buckets/{bucket}/inspect",
            path={"bucket": bucket},
            query={"key": key, "version_id": version_id, "from_part": from_part, "quick": quick},
        )

    def list_jobs(self) -> models.JobList:
        """Lists the background jobs of this process. A figure that is not known is null."""
        return self._json("GET", "/jobs")

    def pause_job(self, name: str) -> models.Outcome:
        """Pauses a job in all processes, also across restarts. Earlier versions ignore most pauses."""
        return self._json("POST", "/jobs/{name}/pause", path={"name": name})

    def resume_job(self, name: str) -> models.Outcome:
        """Ends the pause of a job."""
        return self._json("POST", "/jobs/{name}/resume", path={"name": name})

    def run_job(self, name: str) -> models.Outcome:
        """Has a job look for work now, wherever it runs. Fails with JobPaused if it is paused."""
        return self._json("POST", "/jobs/{name}/run", path={"name": name})

    def back_up_metadata(self) -> Download:
        """Streams all metadata of one moment. It needs an administrator key of the config."""
        return self._download("POST", "/metadata/backup")

    def record_metadata_backup(self, cluster: str, index: int, last_write: str) -> models.Outcome:
        """Records a verified backup, so that deleted content is kept for it instead of the one before."""
        return self._json(
            "POST",
            "/metadata/backup/record",
            fields={"cluster": cluster, "index": index, "last_write": last_write},
        )

    def get_recovery_status(self) -> models.RecoveryStatus:
        """Says what opens the recovery files, and which disks lack one."""
        return self._json("GET", "/recovery-key")

    def create_recovery_key(
        self,
        *,
        replace: bool | None = None,
        administrators: list[str] | None = None,
    ) -> models.NewRecoveryKey:
        """Makes a recovery key, for which all hosts then seal their recovery files.

        :param replace: Needed if the store has a key, which then stops working.
        :param administrators: Access keys in `[[auth]]` whose secrets shall open the files too. Default: none.
        """
        return self._json(
            "POST",
            "/recovery-key",
            fields={"replace": replace, "administrators": administrators},
        )

    def get_encryption(self) -> models.EncryptionStatus:
        """Lists the master keys that stored content needs, and says whether a rotation is left to do."""
        return self._json("GET", "/encryption")

    def list_usage(self) -> models.UsageList:
        """Returns about how much each bucket holds."""
        return self._json("GET", "/usage")

    def get_bucket(self, bucket: str) -> models.BucketDetails:
        """Returns the owner, settings and usage of a bucket."""
        return self._json("GET", "/buckets/{bucket}", path={"bucket": bucket})

    def count_folders(
        self,
        bucket: str,
        *,
        prefix: str | None = None,
        marker: str | None = None,
        max_versions: int | None = None,
    ) -> models.FolderPage:
        """Counts one page of versions by folder. A folder can be on several pages; add them up.

        :param marker: next_marker of the previous page.
        """
        return self._json(
            "GET",
            "/buckets/{bucket}/usage",
            path={"bucket": bucket},
            query={"prefix": prefix, "marker": marker, "max_versions": max_versions},
        )

    def list_uploads(
        self,
        bucket: str,
        *,
        prefix: str | None = None,
        marker: str | None = None,
    ) -> models.UploadPage:
        """Lists up to 100 unfinished multipart uploads.

        :param marker: next_marker of the previous page.
        """
        return self._json(
            "GET",
            "/buckets/{bucket}/uploads",
            path={"bucket": bucket},
            query={"prefix": prefix, "marker": marker},
        )

    def clean_uploads(
        self,
        bucket: str,
        older_than_s: float,
        *,
        prefix: str | None = None,
        marker: str | None = None,
        dry_run: bool | None = None,
    ) -> models.UploadPage:
        """Looks at up to 100 uploads, and aborts those that have been idle for long enough.

        :param marker: next_marker of the previous page.
        """
        return self._json(
            "POST",
            "/buckets/{bucket}/uploads/clean",
            path={"bucket": bucket},
            fields={"older_than_s": older_than_s, "prefix": prefix, "marker": marker, "dry_run": dry_run},
        )

    def get_code(self) -> models.CodeStatus:
        """Returns the erasure code for new objects, and how far old ones are recoded."""
        return self._json("GET", "/code")

    def set_code(
        self,
        data: int,
        parity: int,
        *,
        less_protection: bool | None = None,
        dry_run: bool | None = None,
    ) -> models.CodeChange:
        """Sets the erasure code for new objects. Fails with unfit_code or less_protection.

        :param less_protection: Accepts a code that protects less than the current one.
        :param dry_run: Only checks the code.
        """
        return self._json(
            "PUT",
            "/code",
            fields={"data": data, "parity": parity, "less_protection": less_protection, "dry_run": dry_run},
        )

    def recode_objects(self) -> models.Outcome:
        """Begins to give old objects the code of new ones, in the background."""
        return self._json("POST", "/code/recode")

    def list_remotes(self) -> models.RemoteList:
        """Lists the remotes, without their secrets."""
        return self._json("GET", "/remotes")

    def add_remote(
        self,
        name: str,
        endpoint: str,
        access_key_id: str,
        secret_access_key: str,
        *,
        region: str | None = None,
        ca: str | None | None = None,
        bandwidth: int | None | None = None,
    ) -> models.RemoteTest:
        """Adds a remote and tests it. It is kept even if the test fails.

        :param endpoint: URL of the S3 API, without a path.
        :param region: Default for a new remote: the one that it asks for, else `us-east-1`.
        :param ca: Authorities to trust, as PEM. Null for the system's.
        :param bandwidth: Bytes per second for the background transfers of all gateways. Null for no limit.
        """
        return self._json(
            "POST",
            "/remotes",
            fields={
                "name": name,
                "endpoint": endpoint,
                "access_key_id": access_key_id,
                "secret_access_key": secret_access_key,
                "region": region,
                "ca": ca,
                "bandwidth": bandwidth,
            },
        )

    def update_remote(
        self,
        name: str,
        *,
        endpoint: str | None = None,
        access_key_id: str | None = None,
        secret_access_key: str | None = None,
        region: str | None = None,
        ca: str | None | None = None,
        bandwidth: int | None | None = None,
    ) -> models.RemoteTest:
        """Changes the given fields of a remote and tests it. Another endpoint or access key needs the secret too.

        :param endpoint: URL of the S3 API, without a path.
        :param region: Default for a new remote: the one that it asks for, else `us-east-1`.
        :param ca: Authorities to trust, as PEM. Null for the system's.
        :param bandwidth: Bytes per second for the background transfers of all gateways. Null for no limit.
        """
        return self._json(
            "PATCH",
            "/remotes/{name}",
            path={"name": name},
            fields={
                "endpoint": endpoint,
                "access_key_id": access_key_id,
                "secret_access_key": secret_access_key,
                "region": region,
                "ca": ca,
                "bandwidth": bandwidth,
            },
        )

    def delete_remote(self, name: str) -> models.Outcome:
        """Removes a remote that nothing uses."""
        return self._json("DELETE", "/remotes/{name}", path={"name": name})

    def test_remote(self, name: str, *, bucket: str | None = None) -> models.RemoteTest:
        """Lists a remote's buckets, reads a little of its tiers, and explains a failure. It writes nothing.

        :param bucket: Lists this bucket instead.
        """
        return self._json("POST", "/remotes/{name}/test", path={"name": name}, query={"bucket": bucket})

    def start_migrations(
        self,
        remote: str,
        *,
        buckets: list[str] | None = None,
        account_id: str | None = None,
        without: list[Literal["policy", "encryption", "public-access-block"]] | None = None,
        continues: bool | None = None,
        dry_run: bool | None = None,
    ) -> models.MigrationStart:
        """Creates buckets of a remote here, with their settings, and starts to copy them. It can be repeated.

        :param buckets: Default: all that the remote lists.
        :param account_id: Owner of the buckets. Default: the caller's account.
        :param without: Settings to leave out.
        :param continues: Continues a cancelled or finished migration into a bucket that is not empty. Deleted objects can return.
        :param dry_run: Only shows what would happen.
        """
        return self._json(
            "POST",
            "/migrations",
            fields={
                "remote": remote,
                "buckets": buckets,
                "account_id": account_id,
                "without": without,
                "continues": continues,
                "dry_run": dry_run,
            },
        )

    def list_migrations(self) -> models.MigrationList:
        """Lists the migrations, also the finished ones."""
        return self._json("GET", "/migrations")

    def free_minio_disks(
        self,
        bucket: str | None,
        *,
        accept_losses: bool | None = None,
    ) -> models.MinioDisksFreeing:
        """Deletes a bucket's files on MinIO's disks, after it has checked the copies. Repeat it until it is done.

        :param bucket: Null for MinIO's system folder, which goes after the last bucket.
        :param accept_losses: Deletes the system folder even with users, keys, groups or policies that were not imported.
        """
        return self._json(
            "POST",
            "/migrations/free",
            fields={"bucket": bucket, "accept_losses": accept_losses},
        )

    def free_minio_disks_as_copied(self, *, accept_losses: bool | None = None) -> models.Outcome:
        """Has MinIO's files of each key deleted once its copy is checked, and the rest after the finish. It can't be taken back.

        :param accept_losses: After a restore of older metadata, does without the keys that were freed since.
        """
        return self._json("POST", "/migrations/free-as-copied", fields={"accept_losses": accept_losses})

    def get_migration_report(self, bucket: str, *, marker: str | None = None) -> models.MigrationReport:
        """Lists a page of the versions that could not be carried over, or that differ.

        :param marker: next_marker of the previous answer.
        """
        return self._json(
            "GET",
            "/migrations/{bucket}/report",
            path={"bucket": bucket},
            query={"marker": marker},
        )

    def compare_migration(
        self,
        bucket: str,
        *,
        marker: str | None = None,
    ) -> models.MigrationComparison:
        """Compares a page of the versions that have arrived with the source, also after the finish.

        :param marker: next_marker of the previous answer.
        """
        return self._json(
            "GET",
            "/migrations/{bucket}/compare",
            path={"bucket": bucket},
            query={"marker": marker},
        )

    def pause_migration(self, bucket: str) -> models.Migration:
        """Pauses the copying. Clients still reach all objects."""
        return self._json("POST", "/migrations/{bucket}/pause", path={"bucket": bucket})

    def resume_migration(self, bucket: str) -> models.Migration:
        """Ends the pause."""
        return self._json("POST", "/migrations/{bucket}/resume", path={"bucket": bucket})

    def verify_migration(self, bucket: str) -> models.Migration:
        """Starts to compare the bucket with its source."""
        return self._json("POST", "/migrations/{bucket}/verify", path={"bucket": bucket})

    def preview_migration_lifecycle(
        self,
        bucket: str,
        *,
        marker: str | None = None,
    ) -> models.LifecyclePreview:
        """Takes one step of previewLifecycle with the rules that wait for the finish.

        :param marker: next_marker of the previous answer.
        """
        return self._json(
            "GET",
            "/migrations/{bucket}/lifecycle-preview",
            path={"bucket": bucket},
            query={"marker": marker},
        )

    def finish_migration(
        self,
        bucket: str,
        *,
        lifecycle: Literal["start", "drop"] | None = None,
        accept_losses: bool | None = None,
    ) -> models.Migration:
        """Stops using the source. It is refused until a verification is clean.

        :param lifecycle: What becomes of the lifecycle rules of the source. Required if there are any.
        :param accept_losses: Does without the versions that the last verification has reported.
        """
        return self._json(
            "POST",
            "/migrations/{bucket}/finish",
            path={"bucket": bucket},
            fields={"lifecycle": lifecycle, "accept_losses": accept_losses},
        )

    def cancel_migration(self, bucket: str) -> models.Outcome:
        """Gives up a migration. The bucket keeps what has arrived and what clients wrote."""
        return self._json("DELETE", "/migrations/{bucket}", path={"bucket": bucket})

    def get_replication_status(self, *, bucket: str | None = None) -> models.ReplicationStatus:
        """Returns what waits for each destination of each bucket with enabled replication rules.

        :param bucket: Only this bucket.
        """
        return self._json("GET", "/replication", query={"bucket": bucket})

    def retry_replication(self, bucket: str) -> models.Outcome:
        """Tries a bucket's waiting and failed versions again now."""
        return self._json("POST", "/replication/{bucket}/retry", path={"bucket": bucket})

    def compare_replication(
        self,
        bucket: str,
        *,
        mend: bool | None = None,
        force: bool | None = None,
        sample_share: float | None = None,
        cursor: str | None = None,
    ) -> models.ReplicationComparison:
        """Compares one page of a bucket's versions with its destinations. It never deletes.

        :param mend: Queues what a destination lacks.
        :param force: Lets `mend` hide newer versions in a store that is no s3d, and send what is `deleted`.
        :param sample_share: Share of the versions whose bytes are compared. Default: 0.
        :param cursor: `next` of the previous page.
        """
        return self._json(
            "POST",
            "/replication/{bucket}/compare",
            path={"bucket": bucket},
            fields={"mend": mend, "force": force, "sample_share": sample_share, "cursor": cursor},
        )

    def get_site_status(self) -> models.SiteStatus:
        """Asks the paired site, and returns how far each of the two is behind."""
        return self._json("GET", "/site")

    def pair_site(
        self,
        name: str,
        endpoint: str,
        access_key_id: str,
        secret_access_key: str,
        own_name: str,
        own_endpoint: str,
        *,
        ca: str | None | None = None,
        own_ca: str | None | None = None,
        allow_http: bool | None = None,
        bandwidth: int | None | None = None,
        delete_versions: bool | None = None,
        read_through: bool | None = None,
        compare_interval_seconds: int | None = None,
        compare_sample: float | None = None,
        expire_versions_days: int | None = None,
    ) -> models.SitePaired:
        """Pairs this store with another s3d, or pairs it again. Every bucket of both gets versioning.

        :param name: Name for the other site.
        :param endpoint: URL of the S3 API, without a path.
        :param ca: Authorities to trust, as PEM. Null for the system's.
        :param access_key_id: An administrator's key of the other site. It isn't stored.
        :param own_name: Name for this site.
        :param own_endpoint: URL at which the other site reaches this one's S3 API.
        :param own_ca: Authorities of this site, as PEM. Null for the system's. Default: what its clients need.
        :param allow_http: Accepts endpoints without TLS on other hosts.
        :param bandwidth: Bytes per second in each direction, or null for no limit. Default: as in the last pairing, or else null.
        :param delete_versions: Replicates the deletions of versions. Default: as in the last pairing, or else false.
        :param read_through: Reads what hasn't arrived from the other site. Default: as in the last pairing, or else false.
        :param compare_interval_seconds: Time between two comparisons of a bucket, or 0 for none. Default: as in the last pairing, or else a week.
        :param compare_sample: Share of the versions whose bytes are compared. Default: as in the last pairing, or else 0.01.
        :param expire_versions_days: Days after which old versions go in buckets whose owner never asked for versioning, or 0 for never. Default: as in the last pairing, or else 0.
        """
        return self._json(
            "POST",
            "/site/pair",
            fields={
                "name": name,
                "endpoint": endpoint,
                "ca": ca,
                "access_key_id": access_key_id,
                "secret_access_key": secret_access_key,
                "own_name": own_name,
                "own_endpoint": own_endpoint,
                "own_ca": own_ca,
                "allow_http": allow_http,
                "bandwidth": bandwidth,
                "delete_versions": delete_versions,
                "read_through": read_through,
                "compare_interval_seconds": compare_interval_seconds,
                "compare_sample": compare_sample,
                "expire_versions_days": expire_versions_days,
            },
        )

    def confirm_site(self) -> models.SiteConfirmed:
        """Declares a copied, moved or restored store to be the real site, so that it sends to the other one again. Never call it in a drill."""
        return self._json("POST", "/site/confirm")

    def fail_over_site(
        self,
        *,
        force: bool | None = None,
        accept: bool | None = None,
    ) -> models.Outcome:
        """Lets this site take over, and fences the other one against writes. `GET /site` shows when that holds.

        :param force: Takes over at once, also if the other site can't be reached.
        :param accept: Goes on without what can't be sent, but waits for all the rest. `has_all_sendable` shows when that has arrived.
        """
        return self._json("POST", "/site/failover", fields={"force": force, "accept": accept})

    def fail_back_site(
        self,
        *,
        force: bool | None = None,
        accept: bool | None = None,
    ) -> models.Outcome:
        """Lifts the fence as soon as the fenced site has caught up.

        :param force: Lifts it at once.
        :param accept: Goes on without what can't be sent, but waits for all the rest. `has_all_sendable` shows when that has arrived.
        """
        return self._json("POST", "/site/failback", fields={"force": force, "accept": accept})

    def unpair_site(self, *, force: bool | None = None) -> models.Outcome:
        """Takes the pair apart. Both sites keep what they have.

        :param force: Drops what waits, and doesn't need the other site.
        """
        return self._json("POST", "/site/unpair", fields={"force": force})

    def list_tiers(self) -> models.TierList:
        """Lists the tiers with what they hold."""
        return self._json("GET", "/tiers")

    def add_tier(
        self,
        name: str,
        remote: str,
        bucket: str,
        *,
        prefix: str | None = None,
    ) -> models.Tier:
        """Makes a remote's bucket a storage class, after it has written, read and deleted an object there."""
        return self._json(
            "POST",
            "/tiers",
            fields={"name": name, "remote": remote, "bucket": bucket, "prefix": prefix},
        )

    def remove_tier(self, name: str) -> models.Outcome:
        """Removes a tier. Fails with TierInUse while it holds content or a lifecycle rule names it."""
        return self._json("DELETE", "/tiers/{name}", path={"name": name})

    def add_tier_alias(self, name: str, alias: str) -> models.Outcome:
        """Lets lifecycle rules name a tier as GLACIER or DEEP_ARCHIVE. Its objects keep the tier's own name as their class."""
        return self._json("PUT", "/tiers/{name}/aliases/{alias}", path={"name": name, "alias": alias})

    def remove_tier_alias(self, name: str, alias: str) -> models.Outcome:
        """Removes an alias of a tier. Fails with TierInUse while a lifecycle rule names it."""
        return self._json("DELETE", "/tiers/{name}/aliases/{alias}", path={"name": name, "alias": alias})

    def recall_tier(self, name: str) -> models.Outcome:
        """Stops transitions to a tier, and brings its content back in the background."""
        return self._json("POST", "/tiers/{name}/recall", path={"name": name})

    def resume_tier(self, name: str) -> models.Outcome:
        """Ends a recall, so that lifecycle rules move content to the tier again."""
        return self._json("POST", "/tiers/{name}/resume", path={"name": name})

    def check_tier(self, name: str) -> models.Outcome:
        """Begins a check that a tier holds its content. The list of tiers has the result."""
        return self._json("POST", "/tiers/{name}/check", path={"name": name})

    def take_over_tier(self, name: str) -> models.Outcome:
        """Makes this store the owner of a tier. It then deletes content there that other copies of the store may need."""
        return self._json("POST", "/tiers/{name}/take-over", path={"name": name})

    def get_undo_status(self, *, bucket: str | None = None) -> models.UndoStatus:
        """Lists the undo windows of up to 1,000 buckets, also of deleted ones."""
        return self._json("GET", "/undo", query={"bucket": bucket})

    def enable_undo(self) -> models.Outcome:
        """Turns on undo, renames and copies without bytes in a store that was made before release 0.23. Earlier releases can't run it afterwards."""
        return self._json("POST", "/undo/enable")

    def set_undo_window(
        self,
        bucket: str,
        window_s: float | None,
        *,
        deleted: bool | None = None,
    ) -> models.Outcome:
        """Sets how long a bucket keeps what is deleted or overwritten. What is older is gone for good.

        :param window_s: 0 keeps nothing; null is the default.
        :param deleted: Set it for the deleted buckets with this name, instead of the present one.
        """
        return self._json(
            "PUT",
            "/undo/buckets/{bucket}/window",
            path={"bucket": bucket},
            fields={"window_s": window_s, "deleted": deleted},
        )

    def list_kept_versions(
        self,
        bucket: str,
        *,
        id: str | None = None,
        prefix: str | None = None,
        after: str | None = None,
        limit: int | None = None,
    ) -> models.KeptVersionList:
        """Lists deleted and overwritten objects by key. A page can be empty without being the last."""
        return self._json(
            "GET",
            "/undo/buckets/{bucket}/kept",
            path={"bucket": bucket},
            query={"id": id, "prefix": prefix, "after": after, "limit": limit},
        )

    def preview_undo(
        self,
        bucket: str,
        *,
        prefix: str | None = None,
        exact: bool | None = None,
        to: str | None = None,
        ago_s: float | None = None,
        take_back: bool | None = None,
        into: str | None = None,
        after: str | None = None,
    ) -> models.UndoPreview:
        """Says what an undo would change.

        :param exact: Whether the prefix is one key.
        :param to: The moment. Give this or `ago_s`.
        :param ago_s: The moment in seconds before the gateway's present time.
        :param take_back: Also delete the objects that an undo has brought back since the moment.
        :param into: A new or empty bucket that gets a copy of the moment.
        """
        return self._json(
            "POST",
            "/undo/buckets/{bucket}/preview",
            path={"bucket": bucket},
            fields={
                "prefix": prefix,
                "exact": exact,
                "to": to,
                "ago_s": ago_s,
                "take_back": take_back,
                "into": into,
                "after": after,
            },
        )

    def start_undo(
        self,
        bucket: str,
        *,
        prefix: str | None = None,
        exact: bool | None = None,
        to: str | None = None,
        ago_s: float | None = None,
        take_back: bool | None = None,
        into: str | None = None,
    ) -> models.UndoJob:
        """Begins to bring back what has been deleted or overwritten since a moment, and the bucket itself.

        :param exact: Whether the prefix is one key.
        :param to: The moment. Give this or `ago_s`.
        :param ago_s: The moment in seconds before the gateway's present time.
        :param take_back: Also delete the objects that an undo has brought back since the moment.
        :param into: A new or empty bucket that gets a copy of the moment.
        """
        return self._json(
            "POST",
            "/undo/buckets/{bucket}/job",
            path={"bucket": bucket},
            fields={
                "prefix": prefix,
                "exact": exact,
                "to": to,
                "ago_s": ago_s,
                "take_back": take_back,
                "into": into,
            },
        )

    def get_undo_job(self, bucket: str) -> models.LastUndo:
        """Returns the bucket's last undo."""
        return self._json("GET", "/undo/buckets/{bucket}/job", path={"bucket": bucket})

    def cancel_undo(self, bucket: str) -> models.Outcome:
        """Stops a running undo. What it has changed stays."""
        return self._json("DELETE", "/undo/buckets/{bucket}/job", path={"bucket": bucket})

    def erase_key(self, bucket: str, key: str) -> models.ErasedKey:
        """Deletes all versions of a key for good, also those that are kept. A lock refuses it."""
        return self._json(
            "POST",
            "/undo/buckets/{bucket}/erase",
            path={"bucket": bucket},
            fields={"key": key},
        )

    def get_health(self) -> models.Health:
        """Returns the readiness for reads, with details for administrators."""
        return self._json("GET", "/health")

    def check_live(self) -> models.Readiness:
        """Succeeds if the process answers."""
        return self._json("GET", "/health/live")

    def check_ready(self) -> models.Readiness:
        """Succeeds if objects can be read."""
        return self._json("GET", "/health/ready")

    def check_writable(self) -> models.Readiness:
        """Succeeds if objects can be stored. At a paired site, it also fails while clients should use the other one."""
        return self._json("GET", "/health/write")

    def get_metrics(self) -> str:
        """Returns the metrics in Prometheus's text format. With ?deprecated=false, old names are left out."""
        return self._text("GET", "/metrics")

    def get_config(self) -> models.Config:
        """Returns the config keys that can change at run time."""
        return self._json("GET", "/config")

    def set_config(self, body: dict[str, Any]) -> models.Config:
        """Changes config keys for all processes: all of the given ones, or none.

        :param body: Values by table.key. Null returns a key to the file's value.
        """
        return self._json("PUT", "/config", json=body)

    def describe_config(self) -> models.ConfigKeyList:
        """Describes the config keys that can change at run time, with their defaults."""
        return self._json("GET", "/config/keys")

    def get_dialect(self) -> models.DialectStatus:
        """Returns the store's dialect."""
        return self._json("GET", "/dialect")

    def set_dialect(
        self,
        dialect: Literal["aws", "minio"],
        *,
        accept: list[Literal["deletes", "opens", "closes", "changes", "unchecked"]] | None = None,
    ) -> models.DialectStatus:
        """Sets the dialect, also of a paired site, and answers when all gateways use it.

        :param accept: Kinds of effects in the preview. With any other, the call fails with UnacceptedEffect.
        """
        return self._json("PUT", "/dialect", fields={"dialect": dialect, "accept": accept})

    def preview_dialect(self, dialect: Literal["aws", "minio"]) -> models.DialectPreview:
        """Lists what a change of the dialect would do, also at a paired site."""
        return self._json("GET", "/dialect/preview", query={"dialect": dialect})

    def get_clock(self) -> models.ClockStatus:
        """Returns the store's own time, and that of the host."""
        return self._json("GET", "/clock")

    def confirm_clock(self, time_ms: int) -> models.ClockStatus:
        """Moves the store's time forward to one that 's3d admin clock confirm' has offered on the gateway's host."""
        return self._json("POST", "/clock/confirm", fields={"time_ms": time_ms})

    def list_connections(self) -> models.ConnectionList:
        """Lists the event destinations and login providers of this gateway's file, and those added at run time."""
        return self._json("GET", "/connections")

    def set_connection(
        self,
        kind: Literal["notifications", "oidc", "ldap"],
        name: str,
        body: dict[str, Any],
        *,
        strict: bool | None = None,
    ) -> models.ConnectionOutcome:
        """Adds or replaces an event destination or a login provider for all gateways.

        :param kind: Name of the table in a config file.
        :param name: For LDAP always `ldap`.
        :param strict: Refuses a provider that has warnings, with `CheckFailed`.
        :param body: Keys as in a config file. `[withheld]` keeps a secret, unless the address changes.
        """
        return self._json(
            "PUT",
            "/connections/{kind}/{name}",
            path={"kind": kind, "name": name},
            query={"strict": strict},
            json=body,
        )

    def delete_connection(
        self,
        kind: Literal["notifications", "oidc", "ldap"],
        name: str,
    ) -> models.Outcome:
        """Removes an event destination or a login provider that was added at run time.

        :param kind: Name of the table in a config file.
        :param name: For LDAP always `ldap`.
        """
        return self._json("DELETE", "/connections/{kind}/{name}", path={"kind": kind, "name": name})

    def list_refusing_destinations(self) -> models.RefusingDestinations:
        """Returns the destinations that have refused events, also removed ones."""
        return self._json("GET", "/refused-events")

    def list_refused_events(
        self,
        destination: str,
        *,
        cursor: str | None = None,
    ) -> models.RefusedEvents:
        """Returns one page of the events that a destination has refused, oldest first.

        :param cursor: `next` of the previous page.
        """
        return self._json(
            "GET",
            "/refused-events/{destination}",
            path={"destination": destination},
            query={"cursor": cursor},
        )

    def resend_refused_events(
        self,
        destination: str,
        *,
        id: str | None = None,
        cursor: str | None = None,
    ) -> models.RefusedEventsChange:
        """Puts refused events at the end of their queue, so they come after later events of their keys.

        :param id: Only this event. Default: one page of them.
        :param cursor: `next` of the previous page.
        """
        return self._json(
            "POST",
            "/refused-events/{destination}/resend",
            path={"destination": destination},
            fields={"id": id, "cursor": cursor},
        )

    def discard_refused_events(
        self,
        destination: str,
        *,
        id: str | None = None,
        cursor: str | None = None,
    ) -> models.RefusedEventsChange:
        """Deletes refused events.

        :param id: Only this event. Default: one page of them.
        :param cursor: `next` of the previous page.
        """
        return self._json(
            "POST",
            "/refused-events/{destination}/discard",
            path={"destination": destination},
            fields={"id": id, "cursor": cursor},
        )

    def apply_declaration(
        self,
        declaration: dict[str, Any],
        *,
        dry_run: bool | None = None,
        prune: bool | None = None,
    ) -> models.Applied:
        """Makes buckets, users, groups, roles, policies and keys as a declaration says.

        :param declaration: The content of a file of s3d admin apply, with documents and secrets in place of files and variables.
        :param prune: Removes the leftovers.
        """
        return self._json(
            "POST",
            "/apply",
            fields={"declaration": declaration, "dry_run": dry_run, "prune": prune},
        )

    def get_openapi(self) -> dict[str, Any]:
        """Returns the OpenAPI document."""
        return self._json("GET", "/openapi.json")

    def trace_requests(
        self,
        *,
        bucket: str | None = None,
        prefix: str | None = None,
        operation: str | None = None,
        status: str | None = None,
        errors: bool | None = None,
        slower_than_ms: int | None = None,
        access_key_id: str | None = None,
        gateway: str | None = None,
    ) -> Download:
        """Streams the S3 requests of this gateway as they finish.

        :param prefix: Start of the object key.
        :param operation: Such as PutObject.
        :param status: Such as 404 or 5xx.
        :param errors: Only requests with a status from 400, or an incomplete answer.
        :param gateway: For sessions of the console: all, or a name from /gateways. Default: this gateway.
        """
        return self._download(
            "GET",
            "/diagnostics/trace",
            query={
                "bucket": bucket,
                "prefix": prefix,
                "operation": operation,
                "status": status,
                "errors": errors,
                "slower_than_ms": slower_than_ms,
                "access_key_id": access_key_id,
                "gateway": gateway,
            },
        )

    def measure_requests(
        self,
        *,
        bucket: str | None = None,
        prefix: str | None = None,
        operation: str | None = None,
        status: str | None = None,
        errors: bool | None = None,
        slower_than_ms: int | None = None,
        access_key_id: str | None = None,
        by: Literal["operation", "bucket", "key", "access-key", "client"] | None = None,
        interval_ms: int | None = None,
        limit: int | None = None,
        gateway: str | None = None,
    ) -> models.RequestTotals:
        """Counts the S3 requests of this gateway for an interval, and lists the longest running ones.

        :param prefix: Start of the object key.
        :param operation: Such as PutObject.
        :param status: Such as 404 or 5xx.
        :param errors: Only requests with a status from 400, or an incomplete answer.
        :param by: Default: operation.
        :param interval_ms: Default: 2000.
        :param limit: Number of running requests. Default: 10.
        :param gateway: For sessions of the console: all, or a name from /gateways. Default: this gateway.
        """
        return self._json(
            "GET",
            "/diagnostics/top",
            query={
                "bucket": bucket,
                "prefix": prefix,
                "operation": operation,
                "status": status,
                "errors": errors,
                "slower_than_ms": slower_than_ms,
                "access_key_id": access_key_id,
                "by": by,
                "interval_ms": interval_ms,
                "limit": limit,
                "gateway": gateway,
            },
        )

    def get_log(
        self,
        *,
        level: Literal["debug", "info", "warn", "error"] | None = None,
        part: Literal["all", "events", "audit"] | None = None,
        limit: int | None = None,
    ) -> models.RecentLog:
        """Returns the last lines of this process's log.

        :param level: Lowest level.
        :param part: events: without S3 requests. audit: only the audit log. Default: all.
        :param limit: Number of recent lines. Default: 100.
        """
        return self._json("GET", "/diagnostics/logs", query={"level": level, "part": part, "limit": limit})

    def follow_log(
        self,
        *,
        level: Literal["debug", "info", "warn", "error"] | None = None,
        part: Literal["all", "events", "audit"] | None = None,
        limit: int | None = None,
        gateway: str | None = None,
    ) -> Download:
        """Streams the last lines of this process's log, and then the new ones.

        :param level: Lowest level.
        :param part: events: without S3 requests. audit: only the audit log. Default: all.
        :param limit: Number of recent lines. Default: 100.
        :param gateway: For sessions of the console: all, or a name from /gateways. Default: this gateway.
        """
        return self._download(
            "GET",
            "/diagnostics/logs/follow",
            query={"level": level, "part": part, "limit": limit, "gateway": gateway},
        )

    def get_diagnostic_report(self) -> models.DiagnosticReport:
        """Returns this process's config, versions, status, metrics and log, without secrets."""
        return self._json("GET", "/diagnostics/report")

    def get_traffic_history(
        self,
        *,
        hours: int | None = None,
        gateway: str | None = None,
    ) -> models.TrafficHistory:
        """Returns the S3 requests, bytes, errors and latency of all gateways, for every five minutes.

        :param hours: Default: 24.
        :param gateway: Name of one gateway. Default: the sum of all.
        """
        return self._json("GET", "/history/traffic", query={"hours": hours, "gateway": gateway})

    def get_capacity_history(self, *, days: int | None = None) -> models.CapacityHistory:
        """Returns the used and free space for every six hours, and when the store will be full.

        :param days: Default: 90.
        """
        return self._json("GET", "/history/capacity", query={"days": days})

    def list_gateways(self) -> models.GatewayList:
        """Lists the gateways that have reported in the last day."""
        return self._json("GET", "/gateways")

    def list_store_jobs(self) -> models.StoreJobList:
        """Lists the background jobs of all gateways, and the queues of the event targets."""
        return self._json("GET", "/gateways/jobs")
