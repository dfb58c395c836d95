/**
 * Every key of table `state` with the meaning of its row, by subject. Braces stand for the parts that vary. `format` is
 * the file that describes the values. docs/internals/state-rows.md is generated from this list.
 */
export const stateKeys = [
  {
    subject: 'The whole store',
    format: 'backend/state/FORMAT.md',
    keys: {
      'cluster:lineage': 'Lineage of the metadata, and the marks that the stores of content may have.',
      'cluster:audit:halted': 'While this row exists, no content is deleted. A restore writes it too.',
      'cluster:given-up:nodes': 'Shard nodes without which an operator has allowed writes.',
      'cluster:given-up:recovery': 'Shard nodes that a recovery has lacked, until they return.',
      'cluster:given-up:replicas': 'Replicas that were away when an operator accepted outdated metadata.',
      'audit-report': 'Result of the last audit.',
      'audit-approved': 'The next audit may delete any number of orphans.',
      'metadata-backup/{time}': 'One of the last complete backups of the metadata.',
      'archive:disks': 'State and position of the archive on the disks.',
      'archive:hold': 'Requests of the jobs that wait for the archive on the disks before they free content.',
      'archive:external': 'Position of an external archive.',
      'archive:lease': 'Lease of the gateway that writes the archive on the disks.',
      dialect: 'The meaning that the store gives to requests. Without this row, it is `aws`.',
      'clock:confirmed': "The last time that a person has confirmed. Writing it moves the store's time.",
      'runtime-config': 'Config values and connections that were set at run time.',
      'declared-key:{HMAC}': 'A start has applied this key pair of `[apply] file`, and never sets it again.',
      'job/paused/{job}': 'While this row exists, the background job is paused.',
      'job/request/{job}': 'A change of this row makes the job look for work at once.',
      'partition-lease/{job}/{partition}': 'Lease of the process that works on one part of a shared job.',
      'usage:{bucket ID}{kind}':
        'Size of a bucket or of its unfinished uploads: a total, a change to add, or the gate of its quota.',
      'upload-size:{upload ID}{slot}': "What some parts of an unfinished upload add to their bucket's usage.",
      'engine:usage:lease': 'Lease of the gateway that adds the changes to the totals.',
      'notify:queue:{destination}\0{time}{ID}': 'An event that waits for its delivery.',
      'notify:dead:{destination}\0{ID}': 'An event that its destination has refused for good.',
      'notify:incident:{kind}': 'When events were last dropped or refused, for `health`.',
      'notify:lease': 'Lease of the gateway that delivers events.',
      'encryption/key/{use}/{fingerprint}{key ID}': 'A master key that content may need, or a retired one.',
      'encryption/history': 'The master keys, in the order in which they came into use.',
    },
  },
  {
    subject: 'The object engine',
    format: 'backend/engine/rows',
    keys: {
      'engine:garbage:lease': 'Lease of the gateway that leads garbage collection.',
      'engine:damaged': 'Objects that reads or the scrubber of files have found damaged, for `health`.',
      'engine:moved': 'Space of the old copies that transitions have left since the last backup.',
      'engine:recoded': 'Space of the old copies that recoding keeps for scheduled backups.',
      'engine:reads:{ID}': 'Long reads of one gateway. Their content is not freed.',
      'engine:upload-active:{upload ID}': 'Time at which a request last worked on an old upload.',
      'engine:upload-cleanup:{upload ID}': 'An upload has ended, and its parts are still to be removed.',
      'engine:upload-completed:{upload ID}': 'Result of a completed upload, for a repeated request.',
      'engine:ended-bucket:{bucket}\0{bucket ID}': 'A deleted bucket whose uploads are still to be ended.',
      'engine:lifecycle:lease': 'Lease of the gateway that leads the lifecycle rules.',
      'engine:lifecycle:bucket:{bucket ID}':
        'Pass of the lifecycle rules: their digest, the day, the row key up to which all is done, and the rows read and expected.',
      'engine:task:{job}:{slot}':
        'Part of a shared pass of `gc` or `lifecycle`: ID of the pass, number, and the order or its result. The slot is one byte. Earlier versions ignore it.',
      'engine:tags:{bucket ID}':
        'Backfill of the tag index: ID of the pass, last row key, number of objects, and whether it is complete.',
      'engine:tags:{bucket ID}{tag}{object key}':
        'Entry of the tag index, with an empty value. The tag is the SHA-256 of the JSON `[key, value]`.',
      'engine:renamed:{bucket ID}{token}': 'A rename of the last hour, for a repeated request.',
      'engine:rotation:lease': 'Lease of the gateway that rotates master keys.',
      'engine:rotation:progress': 'Progress of the current or last key rotation.',
    },
  },
  {
    subject: 'Shared content and undo',
    format: 'docs/internals/undo.md',
    keys: {
      'engine:undo:enabled': 'While this row exists, new buckets share content and have an undo window.',
      'engine:reference:{content ID}{holder}':
        "Another content row needs this content. Without a holder: the content's first owner is gone.",
      'engine:reference-audit': 'Progress and result of the audit of references.',
      'engine:reference-lease': 'Lease of the gateway that audits the references.',
      'engine:undo:entry:{bucket ID}{object key}\0\0{time}{ID}':
        'A version that was deleted or overwritten, former tags, or the absence of an object.',
      'engine:undo:bucket:{bucket}\0{bucket ID}': 'A deleted bucket with its settings.',
      'engine:undo:log:{bucket ID}': "How far back the bucket's entries are complete, and their size.",
      'engine:undo:job:{bucket ID}': 'The last undo of the bucket, with its progress.',
      'engine:undo:lease': 'Lease of the gateway that runs these jobs.',
    },
  },
  {
    subject: 'Watches',
    format: 'backend/engine/watches/README.md',
    keys: {
      'watch:feed:{feed}': 'Lease of a gateway or thread whose clients watch changes.',
      'watch:account:{account}': 'The feeds that watch all buckets of an account.',
      'watch:of:{feed}/{kind}{name}':
        'An account or bucket that the feed watches, or a change that waits for it.',
    },
  },
  {
    subject: 'Transitions and tiers',
    format: 'backend/engine/tiers/FORMAT.md',
    keys: {
      'engine:staged:{content ID}': 'A copy of content that no version references yet.',
      'tier:class:{tier}': 'A storage class whose content is at a remote.',
      'tier:version:{tier}\0{content ID}': 'A version that a recall must bring back.',
      'tier:removal:{tier}\0{content ID}': 'An object to delete at the remote.',
      'tier:usage:{tier}\0{change}': 'What the tier holds, or a change that is not in this total yet.',
      'tier:owner:{tier}\0{time}': "This store's mark for the tier's bucket, and whose mark was found there.",
      'tier:check:{tier}\0{time}': "Checkpoint and last result of the check of the tier's content.",
      'tier:checker:lease': 'Lease of the gateway that checks the tiers.',
      'tier:lease': 'Lease of the tier worker.',
    },
  },
  {
    subject: 'Shard nodes and disks',
    format: 'backend/distributed/FORMAT.md',
    keys: {
      members: 'The shard nodes of the cluster.',
      'server-hosts': 'The hosts and folders of a store of `s3d server` that has grown.',
      'epoch/{epoch}': 'Epoch of running writes. While its row exists, no audit deletes its shards.',
      'node-position/{node}': "Last known end of the node's log.",
      'repair/{spare}{content ID}': 'Shards to rebuild. The most endangered content comes first.',
      'crowded/{content ID}': 'Content with too many shards in one failure domain.',
      'repair-round': 'Repairs that the gateways share now.',
      'repair-walk': "Position in a node's log up to which the shared repairs have followed its order.",
      'repair-lease': 'Lease of the process that leads the repairs.',
      'repair-cleanup-lease': 'Lease of the process that removes repairs of deleted content.',
      'repair-scan': 'Progress of the scan that compares the metadata with the nodes.',
      'scan-wanted/{node}': 'Request for that scan by a node that may have lost data.',
      'scan-wanted-later/{node}': 'Request for that scan by an operator, for a node that is not up.',
      'no-room/{job}': 'Full nodes for which the job waits.',
      rebalance: 'Progress of moving content to its place by the current members.',
      'rebalance-stopped': 'While this row exists, rebalancing only repairs.',
      'recode-progress': "Request to give old objects the store's erasure code, and its progress.",
      'recode-moved': 'Changes when content with a former code gets another place in the metadata.',
      'former-files': 'While this row exists, objects may still be files of the filesystem backend.',
      'recoded-files': 'When the last of those files became shards. Earlier backups need the first disk.',
      'recode-lease': 'Lease of the process that recodes.',
      'retired/{content ID}{index}{node}': 'Old copy of a moved shard, which is deleted later.',
      'removal/{node}{content ID}{index}': 'Shard of deleted content that its node must still delete.',
      'audit-lease': 'Lease of the process that deletes unreferenced shards.',
      'audit-progress': 'What the audit has checked on each node.',
      'scrub-paused': 'While this row exists, no node scrubs.',
      'scrub-request': "An operator's last request for a scrub.",
      'directory/{role}/{ID}': 'Place and size of a data directory.',
      'replica-moves': 'The database replica that moves now, and those that must leave.',
      'failed-disk/{role}/{ID}': 'A data directory that is out of service while its process runs.',
      'disk-order/{role}/{ID}': 'Order to mark the new disk in the place of a failed one, and its answer.',
      'disk-change/{node}': "Order to add a disk to a node's process or to remove one, and its answer.",
      'disk-removal/{host}{path}': 'A disk that is being emptied, and is then let go.',
    },
  },
  {
    subject: 'Files of the filesystem backend',
    format: 'backend/filesystem/FORMAT.md',
    keys: {
      'file-scrub': 'Progress and result of the scrub, and the damage that it could not list yet.',
      'files-in-doubt': 'Files may be missing, and not all objects have been looked at since.',
    },
  },
  {
    subject: 'Buckets that serve a directory',
    format: 'backend/filesystem/served_directory',
    keys: {
      'tree:directory:{bucket}':
        'What the directory has contained, so that one that is not mounted is noticed.',
      'tree:facts:{bucket}\0{object key}\0\0{file state}': 'ETag, checksum and metadata of a file.',
      'tree:hidden:{bucket}\0{object key}': 'Index entry of an object whose file is below `.s3d/keys`.',
      'tree:made:{bucket}\0{path}': 'A directory that was created for objects, and goes with the last one.',
    },
  },
  {
    subject: 'Remotes',
    format: 'backend/remotes/FORMAT.md',
    keys: {
      'remote/{remote}': 'Address and credentials of another S3 store.',
      'remote-bandwidth/{remote}': "The processes that share the remote's bandwidth limit now.",
    },
  },
  {
    subject: 'Rate limits',
    format: 'backend/rate_limits/README.md',
    keys: {
      'rate-limits': 'Requests and bytes a second that accounts, users and buckets may use.',
      'rate-use/{ID}': 'What one gateway has let limited tenants use in the last second.',
    },
  },
  {
    subject: 'Migration',
    format: 'backend/migration/FORMAT.md',
    keys: {
      'migration:lease': 'Lease of the gateway that copies.',
      'migration:bucket:{bucket}': 'State and checkpoint of a migration.',
      'migration:work:{bucket}': 'The worker has something to do.',
      'migration:problem:{bucket}:{object key}\0{digest}': 'Entry of the report.',
      'migration:disks:store': "The start has moved in from MinIO's disks.",
      'migration:disks:users': "The start has imported the users on MinIO's disks, and never does so again.",
      'migration:disks:bucket:{bucket}': "How far a bucket on MinIO's disks is. It outlasts the bucket here.",
      'migration:disks:lease': "Lease of the gateway that frees what is left of MinIO's files.",
      'migration:disks:start-lease': "Lease of the gateway that moves in from MinIO's disks.",
      'migration:disks:order': "The operator has MinIO's files freed key by key.",
      'migration:disks:freed:{bucket}': "The last batch of keys that is freed on MinIO's disks.",
      'migration:of:{ID}:arrived:{object key}': "The key's history is complete here.",
      'migration:of:{ID}:tombstone:{digest}': 'A client has deleted or replaced this version.',
      'migration:of:{ID}:link:{digest}': "The version's bytes are still at the source.",
      'migration:of:{ID}:new-links': 'A link was added since a pass last began to check them all.',
    },
  },
  {
    subject: 'Replication',
    format: 'backend/replication/FORMAT.md',
    keys: {
      'replication:lease': 'Lease of the sender.',
      'replication:work:{route}q{hash}{position}': 'A version that waits to be sent.',
      'replication:work:{route}q{hash}{deletion}': 'A deletion of a version that waits to be sent.',
      'replication:work:{route}b': 'Position of the walk over existing objects.',
      'replication:work:{route}c':
        'Position of the walk that looks for recorded copies in a new destination.',
      'replication:deleted:{version}': 'A version whose deletion was replicated within the last hour.',
      'replication:destination:{route}': 'What the destination of a route is recognized by.',
      'replication:progress:{route}': 'Last error and last success of a route.',
      'replication:comparison:{route}': 'Last result and checkpoint of the comparisons of a route.',
      'replication:comparer:lease': 'Lease of the job that compares.',
      'replication:removed:{hash}': 'A version of a paired bucket that was removed on purpose.',
      'replication:sweep': 'Position of the walk that drops needless records of removals.',
    },
  },
  {
    subject: 'Paired sites',
    format: 'control/sites/FORMAT.md',
    keys: {
      'site:pair': 'The other site, what is replicated to it, and which of the two takes writes.',
      'site:left': 'The pair that the other site has left, until a new pairing is complete.',
      'site:keys': 'The key with which the other site signs its requests.',
      'site:challenge': 'Shows that the other site has not called since a process asked for that.',
      'site:sequence': 'A number that this site raises whenever the other one asks.',
      'site:heard': "The highest of the other site's numbers that this one has heard.",
      'site:receipt:{slot}':
        'The number of a recent write of the other site, which proves that this site has that write.',
      'site:forgotten': 'Unused. Release 0.22.0 may have left it.',
      'site:waiver': 'Unused. Releases 0.20.3 and 0.21.0 may have left it.',
      'site:place': 'The disks of this site, by which it is told from its copies.',
      'site:lease': 'Lease of the gateway that exchanges identities and settings with the other site.',
      'site:progress': 'Result of the last exchange, and what the other site last said of itself.',
      'site:ledger:{subject}': 'Digest of all entries of identities, or of buckets.',
      'site:entry:{subject}/{name}':
        'An identity or a bucket as it is shared, with the history of its parts.',
    },
  },
  {
    subject: 'Scheduled backups',
    format: 'backend/backups/README.md',
    keys: {
      'backup:schedule': 'The backups that `[backup]` has written, and its last attempt.',
      'backup:lease': 'Lease of the gateway that makes a backup.',
    },
  },
  {
    subject: 'Recovery files',
    format: 'server/recovery_file/FORMAT.md',
    keys: {
      'recovery-key': 'Public keys for which the hosts seal their recovery files.',
      'recovery-file/{role}/{ID}': 'Whether the recovery file of a data directory is current.',
    },
  },
  {
    subject: 'History',
    format: 'server/history/FORMAT.md',
    keys: {
      'history/traffic/{time}/{ID}': 'Requests of one gateway in five minutes.',
      'history/capacity/{time}': 'Stored, used and free bytes in six hours.',
      'history/gateway/{name}': "A gateway's last report of its format, jobs and event targets.",
    },
  },
  {
    subject: 'Locks',
    format: 's3db/locks/lock_rows.ts',
    keys: {
      'lock:name:{name}': 'Holder and waiters of a lock.',
      'lock:token:{counter}': 'One of 64 counters of fencing tokens.',
    },
  },
] as const;

type PatternOf<Subject> = Subject extends { readonly keys: infer Keys } ? keyof Keys : never;
type StartOf<Pattern> = Pattern extends `${infer Start}{${string}` ? Start : Pattern;

/** A declared key that names a bucket, up to its first part that varies. */
export type BucketKeyStart = StartOf<
  Extract<PatternOf<(typeof stateKeys)[number]>, `${string}{bucket${string}`>
>;

/** A declared key, up to its first part that varies. */
export type KeyStart = StartOf<PatternOf<(typeof stateKeys)[number]>>;

/** Part of a key. Text stands for its UTF-8 bytes. */
export type KeyPart = string | Uint8Array;

/** Returns a key of table `state`, or a prefix of such keys. */
export function stateKey(start: KeyStart, ...parts: readonly KeyPart[]): Buffer {
  return joinKey([start, ...parts]);
}

export function joinKey(parts: readonly KeyPart[]): Buffer {
  return Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)));
}
