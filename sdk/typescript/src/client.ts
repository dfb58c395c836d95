// Generated from the OpenAPI document by `make sdk`. Do not edit.
import type { Download, ObjectInfo, Upload } from './bodies.ts';
import { Transport, type CallOptions, type ClientOptions } from './transport.ts';

export interface AccessDecider {
  /** limit: a limit of the caller leaves the request out. */
  kind: 'statement' | 'grant' | 'limit' | 'rule';
  /** The policy, or a few words about the rule. */
  source: string;
  /** The first statement of a policy has the number 1. */
  statement: number | null;
  sid: string | null;
  line: number | null;
}

export interface AccessDraft {
  kind: 'identity' | 'bucket';
  document: string;
  /** The `source` of the caller's policy that an identity policy replaces. */
  replaces?: string | undefined;
}

export interface AccessExplanation {
  decision: 'allowed' | 'explicitDeny' | 'implicitDeny';
  reason: string;
  decided_by: AccessDecider | null;
  /** ARN of the caller. */
  principal: string;
  /** ARN of the resource. */
  resource: string;
  /** Condition keys that the decision has read and that had no value. */
  missing_keys: string[];
  notes: string[];
}

export interface AccessKey {
  access_key_id: string;
  disabled: boolean;
  created: string;
  expires?: string | undefined;
  description?: string | undefined;
  /** Narrows the user's rights. A key that has it is no administrator. */
  policy?: PolicyGrant[] | undefined;
  /** An IAM policy document in place of policy. */
  document?: string | undefined;
}

export interface AccountBucket {
  name: string;
  created: string;
  /** Whether another account owns the bucket. */
  shared: boolean;
  /** Prefixes below which the caller may list, read or write objects. */
  places: BucketPlace[];
  may_delete: boolean;
  /** Null with excluded prefixes, and like the next two fields without rights in the bucket. */
  versioning: 'Off' | 'Enabled' | 'Suspended' | null;
  object_lock: boolean | null;
  /** Whether the bucket's policy, its ACL or the config lets everybody in, and nothing blocks that. */
  public: boolean | null;
  /** Prefixes below which anybody may read objects. More than these may be public. */
  public_prefixes: string[];
  /** Present if the bucket has replication rules. */
  replicated?: boolean | undefined;
  /** Present while the bucket moves in. Its usage lacks what has not arrived. */
  migrating?: boolean | undefined;
  serves_directory: boolean;
  /** Null unless the caller may list the whole bucket, and for a served directory. */
  usage: AccountBucketUsage | null;
}

export interface AccountBucketPage {
  buckets: AccountBucket[];
  /** Whether the caller's policies allow s3:CreateBucket for some name. */
  may_create: boolean;
  /** A page may be short or empty and still have a next one. */
  next_marker: string | null;
}

export interface AccountBucketUsage {
  bytes: number;
  /** Objects and their old versions, without delete markers. */
  versions: number;
  /** Bytes in the parts of unfinished uploads. */
  upload_bytes: number;
  upload_parts: number;
  max_bytes: number | null;
  max_objects: number | null;
  /** Whether the parts of unfinished uploads count for max_bytes. */
  count_uploads: boolean;
}

export interface Applied {
  account_id: string;
  dry_run: boolean;
  changes: DeclaredChange[];
  /** Things that stay although the declaration does not name them. */
  leftovers: Leftover[];
  warnings: string[];
  /** The step that failed after all checks had passed. It may have had its effect. */
  failure?: ApplyFailure | undefined;
}

export interface ApplyFailure {
  /** Place in the declaration, such as users.ann.groups. */
  place: string;
  message: string;
}

export interface Audit {
  halted: boolean;
  reason?: string | undefined;
  finished: string | null;
  orphans: number;
  deleted: number;
  /** Nodes whose orphans are deleted only after approval. */
  asking: NodeOrphans[];
}

export interface Bucket {
  name: string;
  created: string;
  /** ID of the account. */
  owner: string;
  owner_name: string;
}

export interface BucketDetails {
  name: string;
  created: string;
  owner: string;
  owner_name: string;
  region: string;
  /** Whether the config makes it public. */
  public: boolean;
  versioning: string | null;
  /** Names of the settings that it has. */
  settings: string[];
  max_bytes: number | null;
  max_objects: number | null;
  /** Whether the parts of unfinished uploads count for max_bytes. */
  count_uploads: boolean;
  serves_directory: boolean;
  usage: StoredAmount | null;
  /** Bytes in the parts of unfinished uploads. */
  upload_bytes: number;
  upload_parts: number;
}

export interface BucketPage {
  buckets: Bucket[];
  /** Marker of the next page; null on the last one. */
  next_marker: string | null;
}

export interface BucketPlace {
  /** Empty for the whole bucket. */
  prefix: string;
  list: boolean;
  read: boolean;
  write: boolean;
  /** Whether objects or their versions may be deleted. */
  delete: boolean;
}

export interface BucketUsage {
  bucket: string;
  bytes: number;
  versions: number;
  /** Bytes in the parts of unfinished uploads. */
  upload_bytes: number;
  upload_parts: number;
}

export interface Capacity {
  /** Size of the file systems that hold content. A shared one counts once. */
  raw_bytes: number;
  /** Without the space of nodes that take no new shards. */
  raw_free_bytes: number;
  /** raw_bytes without the share of parity. */
  usable_bytes: number;
  /** Upper bound for new objects of the class STANDARD. */
  usable_free_bytes: number;
  /** Number of disks that are left out, because they do not answer. */
  uncounted: number;
}

export interface CapacityHistory {
  interval_s: number;
  /** Oldest first. The last is of this moment. */
  samples: CapacitySample[];
  /** Null unless the used space has grown steadily for three days. */
  full_in_days: number | null;
}

export interface CapacitySample {
  time: string;
  /** Size of all objects and versions. */
  stored_bytes: number | null;
  /** With parity. Null while a shard node does not answer. */
  used_bytes: number | null;
  free_bytes: number | null;
}

export interface ChangedField {
  field: string;
  /** The old value as JSON. Absent if there was none. */
  from?: string | undefined;
  /** The new value as JSON. Absent if it is removed. Secrets are never shown. */
  to?: string | undefined;
}

export interface ChosenKey {
  access_key_id: string;
  secret_access_key: string;
}

export interface ClientTrust {
  /** The CA's certificate as PEM. Absent without TLS, or for a public CA. */
  authority?: string | undefined;
  /** False if the S3 listener's certificate isn't valid for this host. */
  names_host: boolean;
}

export interface ClockStatus {
  /** The clock of the gateway's host, in milliseconds since 1970. */
  host_ms: number;
  /** The store's own time, which stands still while the store is off. */
  store_ms: number;
}

export interface Cluster {
  cluster_id: string;
  db: DatabaseReplica[];
  nodes: ShardNode[];
  /** Null while the database does not answer. */
  repair: Repair | null;
  sets?: ErasureSet[] | undefined;
  failed_disks?: FailedDisk[] | undefined;
  /** Null while the database does not answer. */
  protection?: Protection | null | undefined;
  /** Weaknesses of the layout, and harmless mistakes in policies. */
  notes?: string[] | undefined;
  ring?: Ring | undefined;
}

export interface CodeChange {
  /** Ways in which the code protects less than the one before. */
  losses: string[];
}

export interface CodeStatus {
  code: ErasureCode;
  /** file: the code is that of [rs] in this gateway's config. */
  source: 'file' | 'runtime';
  /** Codes that were replaced at run time, and that objects may still have. */
  former: ErasureCode[];
  /** A better code that the disks allow. */
  suggested: ErasureCode | null;
  /** Null unless recoding was asked for since the code was set. */
  recode: RecodeStatus | null;
}

export interface ComparisonExample {
  key: string;
  version_id: string;
  /** `pending`, `failed`: in the queue. `missing`: only here. `attributes`: other tags or lock. `content`: other or unreadable bytes. `hidden`: current here, but not there. `extra`: only there. `newer`: current here, but a later version is only there. `unfit`: the destination hides or changes this key. `incoming`: in the queue of the other s3d. `deleted`: a client has deleted it on one side, and the other one only keeps its bytes. `undeleted`: the other side still has it in its place. `ambiguous`: paired sites have different current versions, and no record says which is right. */
  kind:
    | 'pending'
    | 'failed'
    | 'missing'
    | 'attributes'
    | 'content'
    | 'hidden'
    | 'extra'
    | 'newer'
    | 'unfit'
    | 'incoming'
    | 'deleted'
    | 'undeleted'
    | 'ambiguous';
}

export interface ComparisonResult {
  began_at: string;
  ended_at: string;
  /** Number of this store's versions. */
  compared: number;
  /** Number of those whose bytes were compared. */
  sampled: number;
  differences: number;
  /** Versions and changes that were on their way. They are no differences. */
  waiting: number;
  /** Versions of the kind `deleted`. They are no differences. */
  deleted: number;
  /** Up to ten of the differences. */
  examples: ComparisonExample[];
}

export interface Config {
  settings: Record<string, Setting>;
}

export interface ConfigKey {
  key: string;
  description: string;
  default: unknown;
  /** Value of this process's config file, or the default. */
  file_value: unknown;
  /** The allowed values, for a key that has only a few. */
  choices?: string[] | undefined;
  /** False if the store's backend doesn't use the key. */
  applies: boolean;
}

export interface ConfigKeyList {
  keys: ConfigKey[];
}

export interface Connection {
  /** Name of the table in a config file. */
  kind: 'notifications' | 'oidc' | 'ldap';
  name: string;
  source: 'file' | 'runtime';
  /** Its keys, as in a config file. Secrets are replaced by `[withheld]`. */
  table: Record<string, unknown>;
  /** Reason why this gateway ignores it. */
  problem: string | null;
  /** Policies and groups that its rules name, but that don't exist. */
  warnings?: string[] | undefined;
}

export interface ConnectionList {
  connections: Connection[];
}

export interface ConnectionOutcome {
  status: 'ok' | 'done' | 'accepted';
  /** Reasons why people can't sign in through this provider. */
  warnings: string[];
}

export interface DataDirectory {
  role: 'node' | 'db' | 'content' | 'metadata' | 'bucket';
  /** ID of the shard node or database replica. */
  id?: number | undefined;
  /** Bucket that serves the directory. */
  bucket?: string | undefined;
  host: string;
  path: string;
  /** Size of its file system. */
  size_bytes: number | null;
  free_bytes: number | null;
  /** Version of the process that last recorded the directory. */
  version?: string | undefined;
  /** Start of that process. */
  started?: string | undefined;
}

export interface DatabaseReplica {
  id: number;
  role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  up: boolean;
  read_replica?: boolean | undefined;
  write_obstacle?: string | undefined;
}

export interface DeclaredChange {
  action: 'create' | 'change' | 'delete';
  /** Place in the declaration, such as users.ann.groups. */
  place: string;
  fields: ChangedField[];
  /** False in a dry run, and from the step that failed on. */
  done: boolean;
}

export interface DiagnosticReport {
  config: Record<string, unknown>;
  system: Record<string, unknown>;
  status: Record<string, unknown>;
  metrics: string;
  log: Record<string, unknown>[];
}

export interface DialectDifference {
  request: string;
  before: string;
  after: string;
}

export interface DialectEffect {
  kind: 'deletes' | 'opens' | 'closes' | 'changes' | 'unchecked';
  what: string;
  count: number;
  /** The first of the things that are counted. */
  examples: string[];
  /** Name of the paired site, if they are there. */
  site?: string | undefined;
}

export interface DialectPreview {
  from: 'aws' | 'minio';
  to: 'aws' | 'minio';
  /** The site that changes too. */
  paired_site: string | null;
  differences: DialectDifference[];
  /** What the change does to the things that are stored. */
  effects: DialectEffect[];
}

export interface DialectStatus {
  dialect: 'aws' | 'minio';
  /** Further steps for the operator. */
  notes: string[];
}

export interface Disk {
  name: string;
  free_bytes: number | null;
  full: boolean;
  /** Size of its file system, if that is known. */
  size_bytes?: number | undefined;
}

export interface DiskChange {
  host: string;
  path: string;
  /** ID of the disk's shard node. Absent if it has only a database replica. */
  node?: number | undefined;
  /** Port of an added node, if other processes must reach it. */
  port?: number | undefined;
  warnings: string[];
}

export interface DiskChangeList {
  /** Unused paths of [disks] offered, each with a node of the process that may add it. */
  offers: DiskOffer[];
  /** Disks that are being emptied, and are still open. */
  removals: DiskRemoval[];
}

export interface DiskList {
  /** Lacks those of earlier versions, of processes that run only a database, and, without the metadata, of other processes. */
  directories: DataDirectory[];
  capacity: Capacity;
}

export interface DiskOffer {
  node: number;
  host: string;
  path: string;
}

export interface DiskRemoval {
  host: string;
  path: string;
  obstacle?: string | undefined;
}

export interface DiskReplacement {
  /** Path of the disk, as the command disk replace takes it. */
  path: string;
  /** Directories that got a mark. They are used within seconds. */
  marked: string[];
  /** Directories that have a mark already. */
  unchanged: string[];
  warnings: string[];
}

export interface DisksMayFail {
  /** With all objects readable. */
  without_stop: number;
  /** With writes going on too. -1 if they fail now. */
  without_write_stop: number;
  /** With all but the changes of the last seconds left for `s3d recover`. */
  without_loss: number;
  /** The same in a line. */
  text: string;
}

export interface EncryptionStatus {
  /** ID of the master key for new objects on this gateway. */
  active: string;
  keys: MasterKey[];
  /** What keeps this gateway from encrypting or decrypting. */
  problems: string[];
  /** Whether all keys are current and there is no problem: no rotation is left to do. */
  settled: boolean;
}

export interface ErasedKey {
  /** Versions that were in the bucket. */
  versions: number;
  kept_versions: number;
  /** Objects, present or kept, that share bytes with it. */
  copies: RemainingCopy[];
  /** Whether there may be copies that are not listed. */
  more_copies: boolean;
  /** Whether other stores may have it. */
  replicated: boolean;
}

export interface ErasureCode {
  data: number;
  parity: number;
}

export interface ErasureSet {
  id: number;
  membership: 'active' | 'incomplete' | 'draining' | 'drained';
  health: 'ok' | 'degraded' | 'read_only' | 'unavailable';
  nodes: number[];
  up: number;
  weight: number;
  virtual_nodes: number;
}

export interface ErrorBody {
  /** Stable code, such as NoSuchKey. */
  error: string;
  message: string;
}

export interface EventTarget {
  name: string;
  type: string;
  /** As last counted by the gateway that delivers. */
  queued: number | null;
  /** Since the gateways started, like failed and dropped. */
  delivered: number;
  /** Attempts that failed. Their events are tried again. */
  failed: number;
  dropped: number;
}

export interface EventTargets {
  targets: EventTarget[];
}

export interface FailedDisk {
  role: 'node' | 'db';
  /** ID of the shard node or database replica that is out of service. */
  id: number;
  host: string;
  path: string;
  state: 'missing' | 'read-only' | 'hanging' | 'failing' | 'opening';
  reason: string;
}

export interface Finding {
  /** error: requests fail. warning: they work, but the operator is needed. note: good to know. */
  severity: 'error' | 'warning' | 'note';
  /** True for a warning that something could not be checked. */
  unknown?: boolean | undefined;
  problem: string;
  /** What the problem means for the objects. */
  effect?: string | undefined;
  /** Absent if problem says what to do. */
  remedy?: string | undefined;
  /** Arguments of s3d for the next step. They only show things. */
  commands: string[];
  failed_disk?: FailedDisk | undefined;
}

export interface FindingList {
  /** unknown: nothing is known to be wrong, but not everything could be checked. */
  verdict?: 'good' | 'bad' | 'unknown' | undefined;
  /** One line: the disks that are online, what works, and what may fail. */
  summary?: string | undefined;
  /** Further disks that may fail at once. Absent unless it is known. */
  disks_may_fail?: DisksMayFail | undefined;
  /** The gravest first. The store is healthy if all are notes. */
  findings: Finding[];
  /** Whether all disks, nodes and replicas serve, and all shards are verified to exist. */
  whole: boolean;
  /** Failures that are tolerated now, one line each. The first counts disks, that is file systems, if all are known. */
  may_fail: string[];
  /** How far each archive of the metadata is behind, one line each. */
  archives?: string[] | undefined;
}

export interface FirstSteps {
  /** Whether the caller may create and fill buckets. If not, the rest is false. */
  allowed: boolean;
  has_bucket: boolean;
  /** Whether there is a key beside those of the config. */
  has_key: boolean;
  /** A store with more than five buckets is taken to have one. */
  has_object: boolean;
}

export interface FolderPage {
  folders: FolderUsage[];
  /** Marker of the next page; null on the last one. */
  next_marker: string | null;
}

export interface FolderUsage {
  /** A folder below the prefix, or the prefix itself for what is in no folder. */
  prefix: string;
  objects: number;
  bytes: number;
  old_versions: number;
  old_bytes: number;
  delete_markers: number;
}

export interface Gateway {
  /** HOST:PORT of its S3 listener. */
  name: string;
  admin_url: string;
  /** False for a process with -shards-only. */
  serves_s3: boolean;
  /** Whether it is the one that gives this answer. */
  answering: boolean;
  /** Seconds since the gateway reported this. */
  age_s: number;
  /** Whether its next report is overdue, as when it has stopped. */
  silent: boolean;
}

export interface GatewayList {
  gateways: Gateway[];
}

export interface GatewayTraffic {
  name: string;
  requests: number;
  /** Answers with a status from 400 to 499. */
  client_errors: number;
  /** Answers with a status from 500. */
  server_errors: number;
  received_bytes: number;
  sent_bytes: number;
  /** Time that half of the requests did not exceed. Null without requests. */
  p50_ms: number | null;
  /** The same for 99% of them. 60000 stands for more than 30 seconds. */
  p99_ms: number | null;
}

export interface Heal {
  active: boolean;
  /** Share of the objects that are still to be compared with the nodes. */
  comparison_left: number | null;
  last_comparison: string | null;
  repair: Repair;
  protection?: Protection | null | undefined;
}

export interface HealStart {
  /** Nodes that are not up. They are compared when they are back. */
  skipped_nodes: number[];
}

export interface Health {
  status: 'ok' | 'unavailable';
  obstacles?: string[] | undefined;
  warnings?: string[] | undefined;
  writable?: boolean | undefined;
  /** Absent until this gateway has read it. */
  dialect?: 'aws' | 'minio' | undefined;
  write_obstacles?: string[] | undefined;
  disks?: Disk[] | undefined;
  replication?: ReplicaLag[] | undefined;
  nodes?: ShardNode[] | undefined;
  repair?: Repair | null | undefined;
  failed_disks?: FailedDisk[] | undefined;
  /** Null while the database does not answer. */
  protection?: Protection | null | undefined;
  /** Weaknesses of the layout, and harmless mistakes in policies. */
  notes?: string[] | undefined;
  /** Whether the disks have a sealed copy of the config and the store's secret. */
  recovery_files?: 'none' | 'incomplete' | 'complete' | 'unknown' | undefined;
  /** Further disks that may fail at once. Absent unless it is known. */
  disks_may_fail?: DisksMayFail | undefined;
  /** Only while the disks sleep: when each last took a synced write. A later failure shows when they wake. */
  sleeping_disks?: SleepingDisk[] | undefined;
  archives?: MetadataArchive[] | undefined;
  /** What would make the store safer. They never change the verdict. */
  suggestions?: Suggestion[] | undefined;
  /** What could not be read, one line each. Its fields are empty or null. */
  unknown?: string[] | undefined;
  /** unknown: nothing is known to be wrong, but not everything could be checked. */
  verdict?: 'good' | 'bad' | 'unknown' | undefined;
  /** One line: the disks that are online, what works, and what may fail. */
  summary?: string | undefined;
}

export interface HeldPolicy {
  source: string;
  policy?: PolicyGrant[] | undefined;
  /** An IAM policy document in place of policy. */
  document?: string | undefined;
}

export interface IdentityTag {
  key: string;
  value: string;
}

export interface IdlePolicy {
  /** Names the policy and what it belongs to. */
  policy: string;
  /** Whether it denies less, or allows more, than it says. */
  opens_access: boolean;
  warnings: string[];
}

export interface ImportedEntity {
  kind: string;
  name: string;
  effect: 'created' | 'replaced';
}

export interface ImportedNames {
  created: string[];
  replaced: string[];
  unchanged: string[];
}

export interface InlinePolicy {
  name: string;
  /** An IAM policy document, as text. */
  document: string;
}

export interface Job {
  name: string;
  /** store: one gateway at a time runs it. Otherwise each gateway or shard node runs its own. */
  scope: 'store' | 'gateway' | 'node';
  /** ID of the shard node. */
  node: number | null;
  /** standby: another gateway runs it. failing: its last round failed, and it will try again. */
  state: 'running' | 'idle' | 'paused' | 'standby' | 'failing';
  /** Also true while a paused job is still running to the end of its step. */
  paused: boolean;
  pausable?: boolean | undefined;
  /** How a pause endangers data, if it does. */
  pause_risk?: string | undefined;
  /** Unit of done, left and per_s. */
  unit: string;
  /** Share of the current pass that is done, from 0 to 1. */
  progress: number | null;
  left: number | null;
  /** Estimated time left. Null while the job does not advance. */
  eta_s: number | null;
  /** Measured over the last minute, on all gateways that share the job. */
  per_s: number | null;
  /** Only if a whole pass takes longer than the interval of the job. */
  late?: JobDelay | undefined;
  /** Since this process started, like errors. */
  done: number;
  errors: number;
  last_run: string | null;
  last_error: JobError | null;
}

export interface JobDelay {
  pass_s: number;
  interval_s: number;
  remedy: string;
}

export interface JobError {
  time: string;
  message: string;
}

export interface JobList {
  jobs: Job[];
}

export interface JoinConfig {
  config: Record<string, unknown>;
}

export interface KeptVersion {
  key: string;
  version_id: string;
  size: number;
  last_modified: string;
  /** An undo to a millisecond before this time brings it back. */
  ended: string;
  overwritten: boolean;
}

export interface KeptVersionList {
  versions: KeptVersion[];
  next: string | null;
}

export interface KeyList {
  keys: UserKey[];
}

export interface KeyUse {
  access_key_id: string;
  last_used: string;
}

export interface KeyUses {
  uses: KeyUse[];
}

export interface LackingRecoveryFile {
  role: 'node' | 'db';
  id: number;
  host: string;
  reason: string;
}

export interface LastUndo {
  job: UndoJob | null;
}

export interface LeavingNode {
  node: number;
  why: string;
}

export interface Leftover {
  /** Place in the declaration, such as users.ann.groups. */
  place: string;
  /** Why pruning leaves it too. Absent if pruning would remove it. */
  kept?: string | undefined;
}

export interface LifecycleEffect {
  count: number;
  bytes: number;
  /** Up to five object keys. */
  examples: string[];
}

export interface LifecyclePreview {
  /** Number of versions and uploads that this step has read. */
  examined: number;
  deleted: LifecycleEffect;
  hidden: LifecycleEffect;
  markers: LifecycleEffect;
  uploads: LifecycleEffect;
  locked: LifecycleEffect;
  moved?: LifecycleEffect | undefined;
  /** Null after the last step. */
  next_marker: string | null;
}

export interface LockGrant {
  name: string;
  id: string;
  owner: string;
  /** Fencing token: greater than that of every earlier holder. */
  token: number;
  ttl_ms: number;
  /** Earliest end of the lease in log time. Do not compare it with a wall clock. */
  expires_ms: number;
  waited_ms: number;
}

export interface LockHolder {
  owner: string;
  /** Fencing token: greater than that of every earlier holder. */
  token: number;
  ttl_ms: number;
  /** Earliest end of the lease in log time. Do not compare it with a wall clock. */
  expires_ms: number;
}

export interface LockPage {
  locks: LockStatus[];
  /** start_after of the next page. */
  next: string | null;
}

export interface LockRelease {
  /** False if there was no such holder or waiter. */
  released: boolean;
}

export interface LockRenewal {
  name: string;
  owner: string;
  /** Fencing token: greater than that of every earlier holder. */
  token: number;
  ttl_ms: number;
  /** Earliest end of the lease in log time. Do not compare it with a wall clock. */
  expires_ms: number;
}

export interface LockStatus {
  name: string;
  holder: LockHolder | null;
  waiters: LockWaiter[];
}

export interface LockWaiter {
  owner: string;
}

export interface MasterKey {
  id: string;
  /** rest: encryption at rest and SSE-S3. kms: SSE-KMS. */
  use: 'rest' | 'kms';
  fingerprint: string;
  /** Name of the key in Vault, if it is there. */
  vault_key: string | null;
  vault_version: number | null;
  /** An old key is needed until it leaves this list. */
  state: 'current' | 'old' | 'unknown';
}

export interface MayFail {
  /** A lower bound, like the alternatives below. -1 if too much may have failed. */
  nodes: number;
  hosts: number;
  racks?: number | undefined;
  zones?: number | undefined;
  /** Absent with PostgreSQL. */
  databases?: number | undefined;
}

export interface MetadataArchive {
  kind: 'disks' | 'external';
  /** waiting: it may not begin yet. starting: its first copy is under way. yielded: space is scarce. */
  state: 'waiting' | 'starting' | 'current' | 'behind' | 'failing' | 'yielded';
  /** Changes of this many seconds may be missing. Null if it has none yet. */
  lag_s: number | null;
  /** Why it waits, or what keeps failing. */
  reason?: string | undefined;
  /** Its size on the disks, without parity. */
  bytes?: number | undefined;
  /** Number of disks that its weakest file can still lose. */
  spare?: number | undefined;
}

export interface Migration {
  bucket: string;
  remote: string;
  /** copied: verify it next. verified: it can be finished. different: see the report. */
  state: 'copying' | 'copied' | 'verifying' | 'verified' | 'different' | 'finished';
  paused: boolean;
  started: string;
  /** Versions and delete markers that have arrived. */
  versions: number;
  bytes: number;
  /** Null, like total_bytes, until the source has been counted. */
  total_versions: number | null;
  total_bytes: number | null;
  /** Estimate for the copying of this bucket alone. Buckets take turns, so their times add up. Null if it is not known. */
  seconds_left: number | null;
  /** Recent rate of the copying during this bucket's turns, so rates don't add up. Null if it is not known. */
  bytes_per_second: number | null;
  /** Versions that the last verification has compared. */
  checked: number;
  /** Number of entries in the report. */
  problems: number;
  /** Why it does not advance. It keeps trying. */
  error: string | null;
  /** Whether lifecycle rules of the source wait for the finish. */
  has_lifecycle: boolean;
  /** Settings that are not carried over as they were, with the reason. */
  notes: string[];
}

export interface MigrationComparison {
  compared: number;
  differences: MigrationDifference[];
  next_marker: string | null;
}

export interface MigrationDifference {
  key: string;
  version_id: string;
  /** unknown: the source does not return the version. */
  kind: 'different' | 'unknown';
  message: string;
}

export interface MigrationList {
  migrations: Migration[];
  /** Present from a move in from MinIO's disks until they are freed. */
  minio_disks?: MinioDisks | undefined;
}

export interface MigrationPlan {
  bucket: string;
  /** ready: it would start. unchanged: it was started from this remote before. */
  outcome: 'ready' | 'started' | 'unchanged' | 'refused';
  /** Names of the settings that are carried over. */
  settings: string[];
  /** Settings that are not carried over as they were, with the reason. */
  notes: string[];
  /** Why it is refused. */
  obstacles: string[];
}

export interface MigrationProblem {
  key: string;
  version_id: string | null;
  message: string;
}

export interface MigrationReport {
  problems: MigrationProblem[];
  next_marker: string | null;
}

export interface MigrationStart {
  account_id: string;
  buckets: MigrationPlan[];
}

export interface MinioDifference {
  kind: 'policy' | 'group' | 'user' | 'key';
  name: string;
  reason: string;
}

export interface MinioDisks {
  buckets: MinioDisksBucket[];
  /** Whether MinIO's files of each key are deleted once it is copied. */
  frees_as_copied?: boolean | undefined;
  /** Size of the versions that were freed in that way. */
  freed_bytes?: number | undefined;
  warnings: string[];
  /** What is left to do. */
  steps: MinioDisksStep[];
  /** Users, groups, policies and keys that are not carried over as they were. */
  notes: string[];
}

export interface MinioDisksBucket {
  bucket: string;
  /** waiting: it could not move in. */
  stage: 'waiting' | 'started' | 'freeing' | 'freed';
}

export interface MinioDisksFreeing {
  done: boolean;
  /** What is being done. */
  progress: string | null;
}

export interface MinioDisksStep {
  problem: string;
  remedy: string;
  /** Whether it should come before any of MinIO's files is deleted. */
  before_freeing?: boolean | undefined;
}

export interface MinioImport {
  created: string[];
  replaced: string[];
  unchanged: string[];
  account_id: string;
  groups: ImportedNames;
  policies: ImportedNames;
  /** Keys that are left out. The reasons are in differences. */
  skipped_keys: string[];
  /** Everything that isn't carried over as it was, by its name in MinIO. */
  differences: MinioDifference[];
  dry_run: boolean;
  /** Each change that can give more access to something that exists. */
  widened: string[];
  /** Each revocation that stays, although MinIO lacks it. */
  kept: string[];
  warnings: string[];
}

export interface MovedPolicy {
  bucket: string;
  /** Each as JSON. */
  statements: string[];
}

export interface MovedPolicyPage {
  buckets: MovedPolicy[];
  next_marker: string | null;
  /** Up to 200 that open access, and then up to 200 others. */
  idle_policies?: IdlePolicy[] | undefined;
  /** Number of further such policies. */
  unlisted_policies?: number | undefined;
}

export interface Moving {
  position: number;
  leaving: LeavingNode[];
  transfers: Transfer[];
}

export interface NewKey {
  access_key_id: string;
  secret_access_key: string;
  /** Warnings about input that was accepted, but is probably a mistake. */
  warnings?: string[] | undefined;
}

export interface NewRecoveryKey {
  /** It is stored nowhere. */
  recovery_key: string;
}

export interface NodeList {
  nodes: ShardNode[];
  /** Null while the database does not answer. */
  repair: Repair | null;
  sets?: ErasureSet[] | undefined;
  failed_disks?: FailedDisk[] | undefined;
  /** Null while the database does not answer. */
  protection?: Protection | null | undefined;
  /** Weaknesses of the layout, and harmless mistakes in policies. */
  notes?: string[] | undefined;
  /** One line: the disks that are online, what works, and what may fail. */
  summary?: string | undefined;
}

export interface NodeOrphans {
  node: number;
  orphans: number;
  shards: number;
}

export interface NodeScrub {
  id: number;
  state: 'running' | 'paused' | 'idle' | 'unreachable' | 'unsupported';
  started: string | null;
  finished: string | null;
  checked_bytes: number | null;
  total_bytes: number | null;
  /** Damaged places that the current or last scrub found. */
  damaged_ranges: number | null;
  /** Damaged shards that have not been rebuilt yet. */
  damaged_shards: number | null;
}

export interface ObjectLayout {
  bucket: string;
  key: string;
  version_id: string;
  size: number;
  modified: string;
  storage_class: string;
  part_count: number;
  parts: PartLayout[];
  /** from_part of the next page; null on the last one. */
  next_part: number | null;
}

export interface ObjectPage {
  objects: ObjectSummary[];
  prefixes: string[];
  /** Marker of the next page; null on the last one. */
  next_marker: string | null;
}

export interface ObjectSummary {
  key: string;
  size: number;
  etag: string;
  modified: string;
  storage_class: string;
}

export interface Outcome {
  status: 'ok' | 'done' | 'accepted';
}

export interface OwnRights {
  /** Absent for a key or a token with a policy of its own. */
  policies?: HeldPolicy[] | undefined;
  /** Each limit must allow a request too. */
  limits: RightsLimit[];
}

export interface PartLayout {
  number: number;
  content_id: string;
  size: number;
  stored_bytes: number;
  encrypted: boolean;
  compressed: boolean;
  storage: 'shards' | 'inline' | 'file' | 'remote';
  remote?: RemoteObject | undefined;
  state: 'ok' | 'unchecked' | 'degraded' | 'unreadable' | 'missing' | 'damaged';
  erasure_code?: ErasureCode | undefined;
  /** Further shards that may be lost. Negative if too few are left. */
  may_lose?: number | undefined;
  shards?: ShardPlace[] | undefined;
  may_fail?: MayFail | undefined;
  /** Whether a host, rack or zone has more of the shards than is necessary. */
  crowded?: boolean | undefined;
}

export interface Partition {
  set: number | null;
  share: number;
  holders: number[];
}

export interface PolicyCheck {
  /** At most one error for each statement, and 50 findings in all. */
  findings: PolicyFinding[];
}

export interface PolicyFinding {
  /** A policy with an error would be refused. */
  severity: 'error' | 'warning';
  /** The first line has the number 1. */
  line: number;
  message: string;
}

export interface PolicyGrant {
  /** May contain the wildcards * and ?. */
  bucket: string;
  actions: string[];
}

export interface PolicyOutcome {
  status: 'done';
  /** Warnings about input that was accepted, but is probably a mistake. */
  warnings?: string[] | undefined;
  /** Policies that still apply beside this one. */
  other_policies?: string[] | undefined;
}

export interface PortableGroup {
  name: string;
  account_id: string;
  path?: string | undefined;
  inline_policies?: InlinePolicy[] | undefined;
  /** ARNs of managed policies. */
  attached_policies?: string[] | undefined;
  /** Whether its members are denied everything. */
  disabled?: boolean | undefined;
}

export interface PortableInstanceProfile {
  name: string;
  account_id: string;
  path?: string | undefined;
  role?: string | null | undefined;
  tags?: IdentityTag[] | undefined;
}

export interface PortableKey {
  access_key_id: string;
  secret_access_key?: string | undefined;
  disabled?: boolean | undefined;
  created?: string | undefined;
  expires?: string | null | undefined;
  description?: string | null | undefined;
  policy?: PolicyGrant[] | null | undefined;
  document?: string | null | undefined;
}

export interface PortablePolicy {
  name: string;
  account_id: string;
  path?: string | undefined;
  /** An IAM policy document, as text. */
  document: string;
  description?: string | null | undefined;
  tags?: IdentityTag[] | undefined;
}

export interface PortableProvider {
  name: string;
  account_id: string;
  path?: string | undefined;
  url: string;
  client_ids: string[];
  thumbprints?: string[] | undefined;
  tags?: IdentityTag[] | undefined;
}

export interface PortableRole {
  name: string;
  account_id: string;
  path?: string | undefined;
  inline_policies?: InlinePolicy[] | undefined;
  /** ARNs of managed policies. */
  attached_policies?: string[] | undefined;
  /** An IAM policy document, as text. */
  trust_policy: string;
  description?: string | null | undefined;
  max_session_seconds?: number | undefined;
  /** ARN of the permissions boundary. */
  boundary?: string | null | undefined;
  tags?: IdentityTag[] | undefined;
}

export interface PortableUser {
  name: string;
  account_id: string;
  email?: string | null | undefined;
  admin?: boolean | undefined;
  policy: PolicyGrant[];
  keys?: PortableKey[] | undefined;
  path?: string | undefined;
  inline_policies?: InlinePolicy[] | undefined;
  /** ARNs of managed policies. */
  attached_policies?: string[] | undefined;
  disabled?: boolean | undefined;
  groups?: string[] | undefined;
  /** ARN of the permissions boundary. */
  boundary?: string | null | undefined;
  tags?: IdentityTag[] | undefined;
  /** Whether CreateUser made it, so that aws:userid is its own ID. */
  iam_user?: boolean | undefined;
}

export interface PrefixPolicy {
  document: string;
}

export interface Protection {
  /** What may fail now with all objects readable. */
  may_fail: MayFail;
  /** What may fail now with writes going on. */
  may_fail_for_writes: MayFail;
  /** may_fail once everything is up and in place. */
  at_best: MayFail;
  /** Objects that lack shards, or have too many in one domain. */
  less_protected_objects: number;
  /** What is stored with former codes that protect less. Absent once a recode has found none left. */
  weaker_code?: WeakerCode | undefined;
  /** Nodes that lost shards, and count as failed until compared. */
  nodes_with_losses: number[];
  /** Checks that have not finished, one line each. */
  unverified: string[];
}

export interface Quota {
  bucket: string;
  max_bytes: number | null;
  max_objects: number | null;
  /** Whether the parts of unfinished uploads count for max_bytes. */
  count_uploads: boolean;
  used_bytes: number;
  used_objects: number;
  /** Bytes in the parts of unfinished uploads. */
  upload_bytes: number;
  upload_parts: number;
}

export interface RateLimit {
  kind: 'account' | 'user' | 'bucket';
  /** For an account, its ID. */
  name: string;
  account_id: string;
  requests_per_second: number | null;
  bytes_per_second: number | null;
  /** False if the tenant is gone. The limit holds again if it returns. */
  exists: boolean;
}

export interface RateLimitList {
  limits: RateLimit[];
}

export interface Readiness {
  status: 'ok' | 'unavailable';
  obstacles?: string[] | undefined;
  warnings?: string[] | undefined;
}

export interface Rebalance {
  active: boolean;
  counting?: boolean | undefined;
  /** True while an administrator has stopped it. */
  stopped?: boolean | undefined;
  objects_left: number;
  bytes_left: number;
  eta_s: number;
  objects_moved: number;
  bytes_moved: number;
  waiting: number;
  /** Objects with too many shards in one host, rack or zone. */
  crowded?: number | undefined;
  /** True until all placements have been checked. */
  unchecked?: boolean | undefined;
  /** Full nodes for which repairs or moves wait. */
  full_nodes?: number[] | undefined;
}

export interface RecentLog {
  entries: Record<string, unknown>[];
}

export interface RecodeStatus {
  state: 'running' | 'waiting' | 'paused' | 'done';
  /** Versions that were recoded so far. */
  versions: number;
  /** Size of those versions. */
  bytes: number;
  /** Versions and uploads that the running pass has read. */
  checked: number;
  /** Versions and uploads that could not be recoded yet. */
  left: number;
  /** What the job waits for, or why one of those was left. */
  problem: string | null;
}

export interface RecoveryStatus {
  /** When the recovery key was made. Null if the store has none. */
  created: string | null;
  /** Access keys whose secrets also open the files of this gateway's host. */
  administrators: string[];
  /** Disks that are not known to have a current recovery file. */
  lacking: LackingRecoveryFile[];
}

export interface RefusedEvent {
  /** ID that the destination gets with the event. */
  id: string;
  /** Name of the event. */
  event: string;
  bucket: string;
  key: string;
  refused_at: string;
  reason: string;
  /** The event as JSON text. */
  message: string;
}

export interface RefusedEvents {
  events: RefusedEvent[];
  /** Null on the last page. */
  next: string | null;
}

export interface RefusedEventsChange {
  /** Number of the events. */
  count: number;
  /** Null on the last page. */
  next: string | null;
}

export interface RefusingDestinations {
  destinations: string[];
}

export interface RemainingCopy {
  bucket: string;
  key: string;
}

export interface Remote {
  name: string;
  endpoint: string;
  region: string;
  access_key_id: string;
  has_ca: boolean;
  /** Bytes per second. */
  bandwidth: number | null;
  /** What keeps it from being removed. */
  used_by: string[];
}

export interface RemoteList {
  remotes: Remote[];
}

export interface RemoteObject {
  name: string;
  bucket: string;
  key: string;
}

export interface RemoteTest {
  ok: boolean;
  /** The buckets that the key can see. */
  buckets: string[];
  /** The error of the request that failed. */
  problem: string | null;
  /** Its likely cause, and what to change. */
  advice: string | null;
  /** What else needs attention in the remote's tiers. */
  notes?: string[] | undefined;
}

export interface Repair {
  /** Number of objects with shards that are missing, or on nodes that are down. */
  objects: number;
  /** True if the figures come from a sample. */
  estimated?: boolean | undefined;
  bytes: number;
  eta_s: number;
  /** Entry i counts those objects that can lose i more shards. */
  by_spare: number[];
  reasons: string[];
  /** Reasons why more objects may be affected than are known yet. */
  comparing?: string[] | undefined;
  rebalance: Rebalance;
  audit: Audit;
}

export interface ReplicaLag {
  id: number;
  role: string;
  up: boolean;
  lag_entries: number | null;
}

export interface ReplicationComparison {
  /** Number of this store's versions on the page. */
  compared: number;
  /** Number of those whose bytes were compared. Absent before release 0.16. */
  sampled?: number | undefined;
  differences: ReplicationDifference[];
  /** Null on the last page. */
  next: string | null;
}

export interface ReplicationDifference {
  destination: string;
  key: string;
  version_id: string;
  /** `pending`, `failed`: in the queue. `missing`: only here. `attributes`: other tags or lock. `content`: other or unreadable bytes. `hidden`: current here, but not there. `extra`: only there. `newer`: current here, but a later version is only there. `unfit`: the destination hides or changes this key. `incoming`: in the queue of the other s3d. `deleted`: a client has deleted it on one side, and the other one only keeps its bytes. `undeleted`: the other side still has it in its place. `ambiguous`: paired sites have different current versions, and no record says which is right. */
  kind:
    | 'pending'
    | 'failed'
    | 'missing'
    | 'attributes'
    | 'content'
    | 'hidden'
    | 'extra'
    | 'newer'
    | 'unfit'
    | 'incoming'
    | 'deleted'
    | 'undeleted'
    | 'ambiguous';
  /** Whether this call queued the version. */
  is_queued: boolean;
}

export interface ReplicationFailure {
  key: string;
  version_id: string;
  error: string;
}

export interface ReplicationRoute {
  bucket: string;
  remote: string;
  /** Bucket at the remote. */
  destination: string;
  /** Versions that wait, including the failed ones. */
  backlog: number;
  backlog_bytes: number;
  /** Versions that were refused. They are tried again slowly. */
  failed: number;
  /** For how long the oldest entry has waited, or 0. */
  oldest_age_seconds: number;
  /** Whether the numbers come from a sample, because the queue is long. */
  is_estimate: boolean;
  /** Whether existing objects are still being queued, or looked for at the destination. */
  is_backfilling: boolean;
  /** Whether the destination may lack versions that count as sent. */
  is_unconfirmed: boolean;
  /** Up to ten of the failed versions. */
  failures: ReplicationFailure[];
  /** Null if nothing waits, and the destination is confirmed. */
  last_error: string | null;
  last_error_at: string | null;
  last_success_at: string | null;
  /** Only a paired bucket has scheduled comparisons. */
  comparison?: ScheduledComparison | undefined;
}

export interface ReplicationStatus {
  routes: ReplicationRoute[];
}

export interface RequestGroup {
  /** Null for the requests beyond 1000 groups. */
  name: string | null;
  requests: number;
  errors: number;
  received_bytes: number;
  sent_bytes: number;
  /** Numbers of requests by the upper bound of their duration. */
  latency_ms: Record<string, number>;
}

export interface RequestRecord {
  time: string;
  request_id: string;
  operation: string;
  method: string;
  bucket: string;
  key: string;
  /** 0 until the answer begins. */
  status: number;
  duration_ms: number;
  received_bytes: number;
  sent_bytes: number;
  /** Whether the answer couldn't be sent completely. */
  broken: boolean;
  client?: string | undefined;
  access_key_id?: string | undefined;
  error_code?: string | undefined;
  reason?: string | undefined;
  trace_id?: string | undefined;
}

export interface RequestTotals {
  interval_ms: number;
  groups: RequestGroup[];
  running_count: number;
  running: RequestRecord[];
  /** With the parameter gateway: those that gave no answer. */
  unreachable?: string[] | undefined;
}

export interface RightsLimit {
  kind: 'key' | 'boundary' | 'session';
  policies: HeldPolicy[];
}

export interface Ring {
  placement: 'ring' | 'sets';
  set_size: number | null;
  members_version: number;
  virtual_nodes: number;
  /** False if the partitions are estimated from a sample. */
  exact: boolean;
  partition_count: number;
  /** The largest partitions. */
  partitions: Partition[];
  moving: Moving | null;
}

export interface ScheduledComparison {
  interval_seconds: number;
  /** Share of the versions, from 0 to 1, whose bytes are compared. */
  sample_share: number;
  /** The result of the last complete comparison. It is `unknown` until one with this destination has ended. */
  verdict: 'unknown' | 'equal' | 'different';
  last: ComparisonResult | null;
  is_running: boolean;
  /** Whether none has ended for two intervals. */
  is_overdue: boolean;
  /** Whether the job has failed several times in a row. */
  is_failing: boolean;
  last_error: string | null;
  last_error_at: string | null;
}

export interface Scrub {
  paused: boolean;
  /** With an automatic rate: that of the fullest node while it has clients. */
  bytes_per_s: number;
  /** Whether the rate follows the load of each disk. */
  automatic?: boolean | undefined;
  interval_s: number;
  /** True on the filesystem backend. Its folder is node 0, whose damaged shards are the listed files. */
  files?: boolean | undefined;
  nodes: NodeScrub[];
}

export interface Setting {
  /** As in a config file. */
  value: unknown;
  source: 'file' | 'runtime';
}

export interface ShardNode {
  id: number;
  state: 'up' | 'suspect' | 'down' | 'removed';
  used_bytes: number | null;
  free_bytes: number | null;
  shards: number | null;
  host: string;
  port: number;
  weight: number;
  membership: 'active' | 'draining' | 'drained' | 'removing' | 'removed';
  set?: number | undefined;
  zone?: string | undefined;
  rack?: string | undefined;
  /** Protocol of the answering gateway's connection to the node: `http3`, `tls`, `http2`, `webtransport/http3` or `webtransport/http2`. */
  protocol?: string | undefined;
}

export interface ShardPlace {
  index: number;
  node: number | null;
  state: 'ok' | 'present' | 'missing' | 'damaged' | 'unreachable';
  reason?: string | undefined;
  host?: string | undefined;
  zone?: string | undefined;
  rack?: string | undefined;
}

export interface SiteComparisons {
  equal: number;
  different: number;
  unknown: number;
}

export interface SiteConfirmed {
  /** False if the store was the real site already. */
  was_needed: boolean;
}

export interface SiteConflict {
  at: string;
  what: string;
}

export interface SiteFailure {
  bucket: string;
  key: string;
  version_id: string;
  error: string;
}

export interface SiteLack {
  /** When the other site said so. */
  at: string;
  /** Versions and deletions that the other site has yet to send, with the failed ones. */
  versions: number;
  bytes: number;
  failed: number;
  /** Up to 20 of the failed ones. Empty if their site doesn't answer, or has a release before 0.20. */
  failures: SiteFailure[];
  oldest_age_seconds: number;
  /** False while the other site is still finding out what this one lacks. */
  is_complete: boolean;
}

export interface SitePair {
  /** The other site. */
  name: string;
  endpoint: string;
  paired_at: string;
  is_ending: boolean;
  /** Whether this site has gone back to a backup or a snapshot, and has yet to get what it has lost. */
  is_restored: boolean;
  /** Whether this store was copied, moved or restored, and sends nothing until it is confirmed. */
  needs_confirmation: boolean;
  delete_versions: boolean;
  read_through: boolean;
  compare_interval_seconds: number;
  compare_sample: number;
  expire_versions_days: number;
  /** Why the other site can't be asked now, or why the last exchange has failed. */
  error: string | null;
  last_exchange_at: string | null;
  /** Null if the other site can't be asked. */
  identities_equal: boolean | null;
  /** The same for the buckets and their settings. */
  settings_equal: boolean | null;
  /** Whether the other site has a release before 0.20. The sites can then have different current versions. */
  has_older_release: boolean;
  /** This site's buckets that serve a directory, and aren't replicated. */
  left_out: string[];
  here: SiteState;
  there: SiteState;
}

export interface SitePaired {
  notes: string[];
}

export interface SiteState {
  /** `opening` is fenced until the site has caught up. */
  writes: 'open' | 'fenced' | 'opening';
  /** Whether the site is known to follow `writes` in all its buckets. */
  is_confirmed: boolean;
  /** Whether it has all that the other site had accepted before the last pairing, failover or failback. */
  has_caught_up: boolean;
  /** The same, except for the failed versions and the `problems` of both sites. */
  has_all_sendable: boolean;
  /** Null if the other site has never said. */
  lacks: SiteLack | null;
  /** Numbers of its buckets by their last comparison with the other site. */
  compared: SiteComparisons | null;
  problems: string[];
  /** The last changes that both sites had made at the same time. */
  conflicts: SiteConflict[];
}

export interface SiteStatus {
  pair: SitePair | null;
}

export interface SleepingDisk {
  name: string;
  path: string;
  checked_at: string;
}

export interface StorageClass {
  name: string;
  tier: boolean;
}

export interface StorageClassList {
  classes: StorageClass[];
}

export interface StoreDisk {
  name: string;
  free_bytes: number | null;
  full: boolean;
  /** Size of its file system, if that is known. */
  size_bytes?: number | undefined;
}

export interface StoreInfo {
  /** Version of the gateway that answers, like uptime_s. */
  version: string;
  uptime_s: number;
  backend: 'filesystem' | 'distributed';
  cluster_id: string;
  /** Absent until this gateway has read it. */
  dialect?: 'aws' | 'minio' | undefined;
  region: string;
  erasure_code: ErasureCode | null;
  nodes: ShardNode[];
  db: DatabaseReplica[];
  /** True if the metadata is in PostgreSQL, for which db then stands. */
  postgres?: boolean | undefined;
  disks: StoreDisk[];
  usage: StoredAmount | null;
  repair: Repair | null;
  problems: string[];
  failed_disks?: FailedDisk[] | undefined;
  /** Null while the database does not answer. */
  protection?: Protection | null | undefined;
  /** Weaknesses of the layout, and harmless mistakes in policies. */
  notes?: string[] | undefined;
}

export interface StoreJob {
  name: string;
  /** store: one gateway at a time runs it. Otherwise each gateway or shard node runs its own. */
  scope: 'store' | 'gateway' | 'node';
  /** ID of the shard node. */
  node: number | null;
  /** standby: another gateway runs it. failing: its last round failed, and it will try again. */
  state: 'running' | 'idle' | 'paused' | 'standby' | 'failing';
  /** Also true while a paused job is still running to the end of its step. */
  paused: boolean;
  pausable?: boolean | undefined;
  /** How a pause endangers data, if it does. */
  pause_risk?: string | undefined;
  /** Unit of done, left and per_s. */
  unit: string;
  /** Share of the current pass that is done, from 0 to 1. */
  progress: number | null;
  left: number | null;
  /** Estimated time left. Null while the job does not advance. */
  eta_s: number | null;
  /** Measured over the last minute, on all gateways that share the job. */
  per_s: number | null;
  /** Only if a whole pass takes longer than the interval of the job. */
  late?: JobDelay | undefined;
  /** Since this process started, like errors. */
  done: number;
  errors: number;
  last_run: string | null;
  last_error: JobError | null;
  gateway: string;
  /** Seconds since the gateway reported this. */
  age_s: number;
  /** Whether its next report is overdue, as when it has stopped. */
  silent: boolean;
}

export interface StoreJobList {
  jobs: StoreJob[];
  event_targets: EventTarget[];
}

export interface StoredAmount {
  bytes: number;
  versions: number;
}

export interface StoredObject {
  etag: string;
  size: number;
}

export interface Suggestion {
  problem: string;
  remedy: string;
}

export interface Tier {
  /** The storage class that lifecycle rules name. */
  name: string;
  /** Other names for it in lifecycle rules. */
  aliases?: string[] | undefined;
  remote: string;
  bucket: string;
  prefix: string;
  created: string;
  /** Only an active tier gets new content. recalled: no version is left in it. */
  state: 'active' | 'recalling' | 'recalled';
  /** Versions in the tier. A deleted one counts until its garbage is collected. */
  versions: number;
  /** Size of those versions. */
  bytes: number;
  /** Objects at the remote: one for each part, also of deleted content. */
  remote_objects: number;
  remote_bytes: number;
  /** The last failure of a running recall. */
  last_error: string | null;
  /** Whether this store owns the tier, or why it doesn't. Only the owner deletes at the remote. */
  ownership: 'own' | 'other' | 'restored' | 'copied' | 'unmarked' | 'unknown';
  check: TierCheck;
  /** What is wrong or not known, with the next step. */
  problems: string[];
}

export interface TierCheck {
  /** Whether the remote holds the content. */
  state: 'ok' | 'damaged' | 'unknown';
  running: boolean;
  /** Versions that the running check has read, or else the last one. */
  checked: number;
  unreadable: number;
  /** End of the last check that still holds. */
  finished: string | null;
  /** Why the running check doesn't advance. */
  error: string | null;
}

export interface TierList {
  tiers: Tier[];
}

export interface TrafficHistory {
  from: string;
  to: string;
  interval_s: number;
  /** Oldest first. An interval that no gateway has recorded is left out. */
  intervals: TrafficInterval[];
  total: TrafficTotal;
  /** Totals of each gateway, whatever the parameter gateway says. */
  gateways: GatewayTraffic[];
  /** Whether there were too many rows, so that the oldest are left out. */
  truncated: boolean;
}

export interface TrafficInterval {
  start: string;
  /** Less than interval_s for the current interval. */
  seconds: number;
  /** Number of gateways that have recorded it. */
  gateways: number;
  requests: number;
  /** Answers with a status from 400 to 499. */
  client_errors: number;
  /** Answers with a status from 500. */
  server_errors: number;
  received_bytes: number;
  sent_bytes: number;
  /** Time that half of the requests did not exceed. Null without requests. */
  p50_ms: number | null;
  /** The same for 99% of them. 60000 stands for more than 30 seconds. */
  p99_ms: number | null;
}

export interface TrafficTotal {
  requests: number;
  /** Answers with a status from 400 to 499. */
  client_errors: number;
  /** Answers with a status from 500. */
  server_errors: number;
  received_bytes: number;
  sent_bytes: number;
  /** Time that half of the requests did not exceed. Null without requests. */
  p50_ms: number | null;
  /** The same for 99% of them. 60000 stands for more than 30 seconds. */
  p99_ms: number | null;
}

export interface Transfer {
  from: number | null;
  to: number;
  shards: number;
}

export interface UndoChange {
  key: string;
  change: string;
}

export interface UndoCounts {
  /** Deleted objects that come back. */
  restored: number;
  /** Overwritten objects that get their former content. */
  reverted: number;
  /** Objects that get their former tags. */
  retagged: number;
  /** Objects that an earlier undo has brought back, and that go again. */
  removed: number;
  /** Versions and delete markers that come back in a versioned bucket. */
  versions: number;
  /** Objects that can't come back. */
  failed: number;
}

export interface UndoJob {
  bucket: string;
  prefix: string;
  exact: boolean;
  to: string;
  /** The bucket that is changed. */
  target: string;
  started: string;
  /** incomplete: it has ended, but some objects could not come back. */
  state: 'running' | 'done' | 'incomplete' | 'cancelled';
  counts: UndoCounts;
  /** The first failures. */
  problems: string[];
  /** Why a running job doesn't advance. */
  waiting: string | null;
}

export interface UndoPreview {
  to: string;
  counts: UndoCounts;
  creates_bucket: boolean;
  examples: UndoChange[];
  problems: string[];
  notes: string[];
  /** When the newest object was written that came after the moment, and has been deleted or overwritten too. */
  younger: string | null;
  /** The value of `after` for the rest. The counts of all pages add up. */
  next: string | null;
}

export interface UndoStatus {
  enabled: boolean;
  default_window_s: number;
  buckets: UndoWindow[];
  truncated: boolean;
}

export interface UndoWindow {
  bucket: string;
  /** Tells apart the buckets that have had this name. */
  id: string;
  /** When the bucket itself was deleted. */
  deleted: string | null;
  /** 0 if the bucket keeps nothing. */
  window_s: number;
  /** Whether the window is `[gc] delay`, and yields when disks are full. */
  default: boolean;
  /** The earliest moment to which the bucket can go back now. */
  back_to: string | null;
  kept_versions: number;
  /** Their size. Content that several share counts for each. */
  kept_bytes: number;
  /** Whether these two are from an earlier count, or from a part. */
  estimated: boolean;
  /** The last undo. */
  job: UndoJob | null;
}

export interface UnfinishedUpload {
  key: string;
  upload_id: string;
  initiator: string;
  started: string;
  last_active: string;
  idle_s: number;
  parts: number;
  bytes: number;
}

export interface UploadPage {
  uploads: UnfinishedUpload[];
  /** Marker of the next page; null on the last one. */
  next_marker: string | null;
}

export interface UsageList {
  buckets: BucketUsage[];
  /** Buckets that serve a directory. Their usage is not counted. */
  served_directories: string[];
}

export interface User {
  name: string;
  account_id: string;
  email: string | null;
  admin: boolean;
  policy: PolicyGrant[];
  keys: AccessKey[];
  path?: string | undefined;
  inline_policies?: InlinePolicy[] | undefined;
  /** ARNs of managed policies. */
  attached_policies?: string[] | undefined;
  disabled?: boolean | undefined;
  groups?: string[] | undefined;
  /** ARN of the permissions boundary. */
  boundary?: string | null | undefined;
  tags?: IdentityTag[] | undefined;
  /** Whether CreateUser made it, so that aws:userid is its own ID. */
  iam_user?: boolean | undefined;
  /** Provider through which the person signs in. */
  provider?: string | undefined;
  display_name?: string | undefined;
}

export interface UserExport {
  /** 2 if there is more than grants and keys. Its user names are unique only in their account. */
  version: number;
  users: PortableUser[];
  groups?: PortableGroup[] | undefined;
  roles?: PortableRole[] | undefined;
  policies?: PortablePolicy[] | undefined;
  providers?: PortableProvider[] | undefined;
  instance_profiles?: PortableInstanceProfile[] | undefined;
}

export interface UserImport {
  created: string[];
  replaced: string[];
  unchanged: string[];
  /** Groups, roles, policies, providers and instance profiles that change. */
  others?: ImportedEntity[] | undefined;
  /** Keys whose secret is neither in the request nor in the store. */
  skipped_keys: string[];
  dry_run: boolean;
  /** Each way in which a user or key that exists gets more access. */
  widened?: string[] | undefined;
  /** Warnings about input that was accepted, but is probably a mistake. */
  warnings?: string[] | undefined;
}

export interface UserKey {
  access_key_id: string;
  disabled: boolean;
  created: string;
  expires?: string | undefined;
  description?: string | undefined;
  /** Narrows the user's rights. A key that has it is no administrator. */
  policy?: PolicyGrant[] | undefined;
  /** An IAM policy document in place of policy. */
  document?: string | undefined;
  user: string;
  account_id?: string | undefined;
  expired: boolean;
}

export interface UserList {
  users: User[];
}

export interface WeakerCode {
  codes: ErasureCode[];
  /** Each part of a multipart object counts as one. */
  objects: number;
  bytes: number;
  /** True if the figures come from a sample, which can miss a few objects. */
  estimated: boolean;
}

export interface WebsiteHost {
  /** Null if the config names neither a domain for websites nor this bucket. */
  host: string | null;
}

/** Client of an admin listener. Its methods reject with an ApiError or a TransportError, and never retry. */
export class Client {
  readonly #transport: Transport;

  constructor(options: ClientOptions) {
    this.#transport = new Transport(options);
  }

  /** Closes all connections, also those of running calls. */
  close(): void {
    this.#transport.close();
  }

  /** Lists the buckets of all accounts, or of one. */
  listBuckets(
    request: {
      /** ID of an account. */
      owner?: string | undefined;
      prefix?: string | undefined;
      /** Name after which the page starts: next_marker of the previous page. */
      marker?: string | undefined;
      max_buckets?: number | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<BucketPage> {
    return this.#transport.json({
      method: 'GET',
      route: '/buckets',
      query: {
        owner: request.owner,
        prefix: request.prefix,
        marker: request.marker,
        max_buckets: request.max_buckets,
      },
      options,
    });
  }

  /** Creates a bucket. */
  createBucket(
    request: {
      name: string;
      /** ID or email address of an account. Default: the caller's. */
      owner?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<Bucket> {
    return this.#transport.json({
      method: 'POST',
      route: '/buckets',
      query: { name: request.name, owner: request.owner },
      options,
    });
  }

  /** Returns the limits of a bucket and how much it stores. */
  getQuota(request: { bucket: string }, options?: CallOptions): Promise<Quota> {
    return this.#transport.json({
      method: 'GET',
      route: '/buckets/{bucket}/quota',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Replaces the limits of a bucket. At least one is needed. */
  setQuota(
    request: {
      bucket: string;
      max_bytes?: number | undefined;
      max_objects?: number | undefined;
      /** Whether the parts of unfinished uploads count for max_bytes. */
      count_uploads?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'PUT',
      route: '/buckets/{bucket}/quota',
      path: { bucket: request.bucket },
      fields: {
        max_bytes: request.max_bytes,
        max_objects: request.max_objects,
        count_uploads: request.count_uploads,
      },
      options,
    });
  }

  /** Removes the limits of a bucket. */
  deleteQuota(request: { bucket: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/buckets/{bucket}/quota',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Makes the next listing by tag rebuild the bucket's tag index. */
  resetTagIndex(request: { bucket: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/buckets/{bucket}/tag-index/reset',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Lists one page of objects in a bucket. */
  listObjects(
    request: {
      bucket: string;
      prefix?: string | undefined;
      /** Groups the keys that contain it after the prefix. */
      delimiter?: string | undefined;
      /** Name after which the page starts: next_marker of the previous page. */
      marker?: string | undefined;
      max_keys?: number | undefined;
      /** Only objects with this tag, as KEY=VALUE. Put a backslash before an = in the key. */
      tag?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<ObjectPage> {
    return this.#transport.json({
      method: 'GET',
      route: '/objects/{bucket}',
      path: { bucket: request.bucket },
      query: {
        prefix: request.prefix,
        delimiter: request.delimiter,
        marker: request.marker,
        max_keys: request.max_keys,
        tag: request.tag,
      },
      options,
    });
  }

  /** Stores an object. */
  putObject(
    request: {
      bucket: string;
      key: string;
      /** Up to ten tags, each as KEY=VALUE. */
      tag?: string[] | undefined;
      if_match?: string | undefined;
      if_none_match?: string | undefined;
      content_md5?: string | undefined;
      body: Upload;
      /** Size of the body in bytes. Needed for a stream. */
      content_length?: number | undefined;
      content_type?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<StoredObject> {
    return this.#transport.json({
      method: 'POST',
      route: '/objects/{bucket}/{key}',
      path: { bucket: request.bucket, key: request.key },
      query: { tag: request.tag },
      headers: {
        'If-Match': request.if_match,
        'If-None-Match': request.if_none_match,
        'Content-MD5': request.content_md5,
        'Content-Length': request.content_length,
        'Content-Type': request.content_type,
      },
      upload: request.body,
      options,
    });
  }

  /** Reads an object or a range of it. */
  getObject(
    request: {
      bucket: string;
      key: string;
      /** One range, such as bytes=0-99, bytes=100- or bytes=-100. */
      range?: string | undefined;
      /** ETag or date. If the object has changed, the range is ignored. */
      if_range?: string | undefined;
      if_match?: string | undefined;
      if_none_match?: string | undefined;
      if_modified_since?: string | undefined;
      if_unmodified_since?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<Download> {
    return this.#transport.download({
      method: 'GET',
      route: '/objects/{bucket}/{key}',
      path: { bucket: request.bucket, key: request.key },
      headers: {
        Range: request.range,
        'If-Range': request.if_range,
        'If-Match': request.if_match,
        'If-None-Match': request.if_none_match,
        'If-Modified-Since': request.if_modified_since,
        'If-Unmodified-Since': request.if_unmodified_since,
      },
      options,
    });
  }

  /** Returns the headers of an object. */
  headObject(
    request: {
      bucket: string;
      key: string;
      /** One range, such as bytes=0-99, bytes=100- or bytes=-100. */
      range?: string | undefined;
      /** ETag or date. If the object has changed, the range is ignored. */
      if_range?: string | undefined;
      if_match?: string | undefined;
      if_none_match?: string | undefined;
      if_modified_since?: string | undefined;
      if_unmodified_since?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<ObjectInfo> {
    return this.#transport.headers({
      method: 'HEAD',
      route: '/objects/{bucket}/{key}',
      path: { bucket: request.bucket, key: request.key },
      headers: {
        Range: request.range,
        'If-Range': request.if_range,
        'If-Match': request.if_match,
        'If-None-Match': request.if_none_match,
        'If-Modified-Since': request.if_modified_since,
        'If-Unmodified-Since': request.if_unmodified_since,
      },
      options,
    });
  }

  /** Deletes an object, or adds a delete marker in a bucket with versioning. */
  deleteObject(
    request: { bucket: string; key: string; if_match?: string | undefined },
    options?: CallOptions,
  ): Promise<void> {
    return this.#transport.nothing({
      method: 'DELETE',
      route: '/objects/{bucket}/{key}',
      path: { bucket: request.bucket, key: request.key },
      headers: { 'If-Match': request.if_match },
      options,
    });
  }

  /** Returns the policy that gives access to one bucket or one of its folders. It changes nothing. */
  getPrefixPolicy(
    request: {
      bucket: string;
      prefix?: string | undefined;
      /** write includes read and delete; upload has neither. */
      access: 'read' | 'write' | 'upload';
    },
    options?: CallOptions,
  ): Promise<PrefixPolicy> {
    return this.#transport.json({
      method: 'GET',
      route: '/account/prefix-policy',
      query: { bucket: request.bucket, prefix: request.prefix, access: request.access },
      options,
    });
  }

  /** Says what a client must trust when it connects to the S3 listener by a name or an address. */
  getClientTrust(request: { host: string }, options?: CallOptions): Promise<ClientTrust> {
    return this.#transport.json({
      method: 'GET',
      route: '/account/trust',
      query: { host: request.host },
      options,
    });
  }

  /** Returns the caller's own policies and limits. */
  getOwnRights(options?: CallOptions): Promise<OwnRights> {
    return this.#transport.json({ method: 'GET', route: '/account/rights', options });
  }

  /** Finds the mistakes in a policy, with their lines. It stores nothing, and needs no rights. */
  checkPolicy(
    request: {
      kind: 'identity' | 'session' | 'trust' | 'bucket';
      /** The policy, as text. */
      document: string;
      /** The policy's bucket, which need not exist. */
      bucket?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<PolicyCheck> {
    return this.#transport.json({
      method: 'POST',
      route: '/account/policies/check',
      fields: { kind: request.kind, document: request.document, bucket: request.bucket },
      options,
    });
  }

  /** Lists the buckets that the caller can reach, with their usage and the prefixes that are open to it. */
  listAccountBuckets(
    request: {
      /** next_marker of the previous page. */
      marker?: string | undefined;
      max_buckets?: number | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<AccountBucketPage> {
    return this.#transport.json({
      method: 'GET',
      route: '/account/buckets',
      query: { marker: request.marker, max_buckets: request.max_buckets },
      options,
    });
  }

  /** Describes one bucket that the caller can reach. */
  getAccountBucket(request: { bucket: string }, options?: CallOptions): Promise<AccountBucket> {
    return this.#transport.json({
      method: 'GET',
      route: '/account/buckets/{bucket}',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Takes one step of counting what lifecycle rules would delete now, and changes nothing. */
  previewLifecycle(
    request: {
      bucket: string;
      /** XML as for PutBucketLifecycleConfiguration. For its prefixes you need s3:ListBucketVersions, s3:ListBucketMultipartUploads if a rule aborts uploads, and the right to read tags if a rule has tags. */
      configuration: string;
      /** next_marker of the previous step. */
      marker?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<LifecyclePreview> {
    return this.#transport.json({
      method: 'POST',
      route: '/account/buckets/{bucket}/lifecycle-preview',
      path: { bucket: request.bucket },
      fields: { configuration: request.configuration, marker: request.marker },
      options,
    });
  }

  /** Lists the destinations for a bucket's events, without their addresses. Needs s3:GetBucketNotification. */
  listEventTargets(request: { bucket: string }, options?: CallOptions): Promise<EventTargets> {
    return this.#transport.json({
      method: 'GET',
      route: '/account/buckets/{bucket}/event-targets',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Returns the host name for a bucket's website. Needs s3:GetBucketWebsite. */
  getWebsiteHost(request: { bucket: string }, options?: CallOptions): Promise<WebsiteHost> {
    return this.#transport.json({
      method: 'GET',
      route: '/account/buckets/{bucket}/website-host',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Lists the storage classes to which a lifecycle rule can move objects. */
  listStorageClasses(options?: CallOptions): Promise<StorageClassList> {
    return this.#transport.json({ method: 'GET', route: '/account/storage-classes', options });
  }

  /** Lists the locks that have a holder or waiters. */
  listLocks(
    request: {
      prefix?: string | undefined;
      start_after?: string | undefined;
      limit?: number | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<LockPage> {
    return this.#transport.json({
      method: 'GET',
      route: '/v1/lock',
      query: { prefix: request.prefix, start_after: request.start_after, limit: request.limit },
      options,
    });
  }

  /** Returns the holder and the queue of a lock. */
  getLock(request: { name: string }, options?: CallOptions): Promise<LockStatus> {
    return this.#transport.json({
      method: 'GET',
      route: '/v1/lock/{name}',
      path: { name: request.name },
      options,
    });
  }

  /** Acquires a lock. Fails with LockHeld if it is not free within wait_ms. */
  acquireLock(
    request: {
      name: string;
      /** Unique ID of this acquisition, by which a retry is recognized. */
      id?: string | undefined;
      /** Description of the caller, for listings. */
      owner?: string | undefined;
      /** Duration of the lease. Default: 30 s. */
      ttl_ms?: number | undefined;
      /** Maximum wait in the queue. Default: 0. */
      wait_ms?: number | undefined;
      /** Stay in the queue after wait_ms, to ask again with the same id. */
      keep_place?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<LockGrant> {
    return this.#transport.json({
      method: 'POST',
      route: '/v1/lock/{name}',
      path: { name: request.name },
      fields: {
        id: request.id,
        owner: request.owner,
        ttl_ms: request.ttl_ms,
        wait_ms: request.wait_ms,
        keep_place: request.keep_place,
      },
      options,
    });
  }

  /** Releases a lock or leaves its queue. Needs either token or id. */
  releaseLock(
    request: { name: string; token?: number | undefined; id?: string | undefined },
    options?: CallOptions,
  ): Promise<LockRelease> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/v1/lock/{name}',
      path: { name: request.name },
      query: { token: request.token, id: request.id },
      options,
    });
  }

  /** Restarts the lease. Fails with LockLost if the token is not the holder's. */
  renewLock(request: { name: string; token: number }, options?: CallOptions): Promise<LockRenewal> {
    return this.#transport.json({
      method: 'POST',
      route: '/v1/lock/{name}/renew',
      path: { name: request.name },
      fields: { token: request.token },
      options,
    });
  }

  /** Lists the users that were created at run time. */
  listUsers(options?: CallOptions): Promise<UserList> {
    return this.#transport.json({ method: 'GET', route: '/users', options });
  }

  /** Creates a user with one access key. */
  createUser(
    request: {
      name: string;
      account_id: string;
      email?: string | undefined;
      admin?: boolean | undefined;
      /** Default: all actions on the buckets of the account. */
      policy?: PolicyGrant[] | undefined;
      /** An IAM policy document in place of policy. */
      document?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<NewKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/users',
      fields: {
        name: request.name,
        account_id: request.account_id,
        email: request.email,
        admin: request.admin,
        policy: request.policy,
        document: request.document,
      },
      options,
    });
  }

  /** Returns the users with their policies and keys, and on request with the secrets. */
  exportUsers(request: { secrets?: boolean | undefined } = {}, options?: CallOptions): Promise<UserExport> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/export',
      fields: { secrets: request.secrets },
      options,
    });
  }

  /** Creates users and keys, or none if one is refused. Users that exist and differ need overwrite. Limits of keys stay if they are omitted; null removes them. */
  importUsers(
    request: {
      /** 2 if there is more than grants and keys. Its user names are unique only in their account. */
      version: number;
      users: PortableUser[];
      groups?: PortableGroup[] | undefined;
      roles?: PortableRole[] | undefined;
      policies?: PortablePolicy[] | undefined;
      providers?: PortableProvider[] | undefined;
      instance_profiles?: PortableInstanceProfile[] | undefined;
      overwrite?: boolean | undefined;
      dry_run?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<UserImport> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/import',
      fields: {
        version: request.version,
        users: request.users,
        groups: request.groups,
        roles: request.roles,
        policies: request.policies,
        providers: request.providers,
        instance_profiles: request.instance_profiles,
        overwrite: request.overwrite,
        dry_run: request.dry_run,
      },
      options,
    });
  }

  /** Deletes a user and their keys. */
  deleteUser(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/users/{name}',
      path: { name: request.name },
      options,
    });
  }

  /** Replaces the policy of a user. */
  setUserPolicy(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
      policy?: PolicyGrant[] | undefined;
      /** An IAM policy document in place of policy. */
      document?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<PolicyOutcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/policy',
      path: { name: request.name },
      fields: { policy: request.policy, document: request.document },
      options,
    });
  }

  /** Refuses all keys, tokens and logins of a user. */
  disableUser(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/disable',
      path: { name: request.name },
      options,
    });
  }

  /** Enables a disabled user. */
  enableUser(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/enable',
      path: { name: request.name },
      options,
    });
  }

  /** Makes a user an administrator, or an ordinary user. */
  setUserAdmin(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
      admin: boolean;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/admin',
      path: { name: request.name },
      fields: { admin: request.admin },
      options,
    });
  }

  /** Gives a user another key. */
  createKey(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
    },
    options?: CallOptions,
  ): Promise<NewKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/keys',
      path: { name: request.name },
      options,
    });
  }

  /** Gives a user a service-account key. At least one field is needed. */
  createServiceKey(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
      expires?: string | undefined;
      description?: string | undefined;
      /** Narrows the user's rights. A key that has it is no administrator. */
      policy?: PolicyGrant[] | undefined;
      /** An IAM policy document in place of policy. */
      document?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<NewKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/service-keys',
      path: { name: request.name },
      fields: {
        expires: request.expires,
        description: request.description,
        policy: request.policy,
        document: request.document,
      },
      options,
    });
  }

  /** Lists the keys that were created at run time. */
  listKeys(options?: CallOptions): Promise<KeyList> {
    return this.#transport.json({ method: 'GET', route: '/keys', options });
  }

  /** Creates a new key for the same user and disables this one. */
  rotateKey(request: { id: string }, options?: CallOptions): Promise<NewKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/keys/{id}/rotate',
      path: { id: request.id },
      options,
    });
  }

  /** Disables a key. */
  disableKey(request: { id: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/keys/{id}/disable',
      path: { id: request.id },
      options,
    });
  }

  /** Enables a disabled key. */
  enableKey(request: { id: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/keys/{id}/enable',
      path: { id: request.id },
      options,
    });
  }

  /** Deletes a key. */
  deleteKey(request: { id: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'DELETE', route: '/keys/{id}', path: { id: request.id }, options });
  }

  /** Gives a user a key whose ID and secret the caller has chosen. */
  createChosenKey(
    request: {
      /** NAME, or ACCOUNT:NAME if several accounts have it. The names . and .. are written ~. and ~.. here. */
      name: string;
      chosen: ChosenKey;
      expires?: string | undefined;
      description?: string | undefined;
      /** An IAM policy document in place of policy. */
      document?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<NewKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/{name}/chosen-keys',
      path: { name: request.name },
      fields: {
        chosen: request.chosen,
        expires: request.expires,
        description: request.description,
        document: request.document,
      },
      options,
    });
  }

  /** Changes the expiry, description or policy of a key. An omitted field stays; null removes it. */
  setKeyTerms(
    request: {
      id: string;
      expires?: string | null | undefined;
      description?: string | null | undefined;
      document?: string | null | undefined;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/keys/{id}/terms',
      path: { id: request.id },
      fields: { expires: request.expires, description: request.description, document: request.document },
      options,
    });
  }

  /** Returns when keys were last used, up to five minutes behind. Keys without a recorded use are left out. */
  listKeyUses(
    request: {
      /** Up to 100 access key IDs, separated by commas. */
      ids: string;
    },
    options?: CallOptions,
  ): Promise<KeyUses> {
    return this.#transport.json({ method: 'GET', route: '/key-uses', query: { ids: request.ids }, options });
  }

  /** Says whether the store has its first bucket, key and object. */
  getFirstSteps(options?: CallOptions): Promise<FirstSteps> {
    return this.#transport.json({ method: 'GET', route: '/first-steps', options });
  }

  /** Creates the users, keys, groups and policies of MinIO's export, or none if one is refused. Those that exist and differ need overwrite. */
  importMinioUsers(
    request: {
      /** The file of 'mc admin cluster iam export' in base64, up to 4 MiB. */
      zip: string;
      /** Default: the account of the caller. */
      account_id?: string | undefined;
      /** Name of MinIO's root user. Without it, its service accounts are left out. */
      root_user?: string | undefined;
      overwrite?: boolean | undefined;
      dry_run?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<MinioImport> {
    return this.#transport.json({
      method: 'POST',
      route: '/users/import/minio',
      fields: {
        zip: request.zip,
        account_id: request.account_id,
        root_user: request.root_user,
        overwrite: request.overwrite,
        dry_run: request.dry_run,
      },
      options,
    });
  }

  /** Decides a request without making it, and tells which statement of which policy decides. */
  explainAccess(
    request: {
      /** Name of a user, role/NAME, the ARN of either, or the ID of an access key. */
      caller: string;
      /** Account of the user or role. Default for a role: your own. */
      account_id?: string | undefined;
      action: string;
      /** An ARN, `*`, BUCKET or BUCKET/KEY. For a listing, KEY is the prefix. */
      resource: string;
      /** Values of condition keys. */
      context?: Record<string, string[]> | undefined;
      /** A policy that isn't stored. It joins the caller's policies, or replaces the bucket's. */
      draft?: AccessDraft | undefined;
    },
    options?: CallOptions,
  ): Promise<AccessExplanation> {
    return this.#transport.json({
      method: 'POST',
      route: '/access/explain',
      fields: {
        caller: request.caller,
        account_id: request.account_id,
        action: request.action,
        resource: request.resource,
        context: request.context,
        draft: request.draft,
      },
      options,
    });
  }

  /** Looks at up to 100 buckets for policies from MinIO that mc has edited wrongly. The first page also lists all kinds of policies with parts that never apply. */
  checkMovedPolicies(
    request: {
      /** Removes the statements. Needs s3:PutBucketPolicy. */
      mend?: boolean | undefined;
      /** next_marker of the previous page. */
      marker?: string | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<MovedPolicyPage> {
    return this.#transport.json({
      method: 'POST',
      route: '/access/check',
      fields: { mend: request.mend, marker: request.marker },
      options,
    });
  }

  /** Lists the rate limits of accounts, users and buckets. */
  listRateLimits(options?: CallOptions): Promise<RateLimitList> {
    return this.#transport.json({ method: 'GET', route: '/rate-limits', options });
  }

  /** Sets the rates of an account, a user or a bucket, for all gateways together. A rate that is left out has no limit. */
  setRateLimit(
    request: {
      kind: 'account' | 'user' | 'bucket';
      /** An account's ID, a bucket, or a user as NAME or ACCOUNT:NAME. */
      name: string;
      requests_per_second?: number | undefined;
      bytes_per_second?: number | undefined;
    },
    options?: CallOptions,
  ): Promise<RateLimit> {
    return this.#transport.json({
      method: 'PUT',
      route: '/rate-limits/{kind}/{name}',
      path: { kind: request.kind, name: request.name },
      fields: {
        requests_per_second: request.requests_per_second,
        bytes_per_second: request.bytes_per_second,
      },
      options,
    });
  }

  /** Removes a rate limit, also that of a tenant that is gone. */
  removeRateLimit(
    request: {
      kind: 'account' | 'user' | 'bucket';
      /** An account's ID, a bucket, or a user as NAME or ACCOUNT:NAME. */
      name: string;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/rate-limits/{kind}/{name}',
      path: { kind: request.kind, name: request.name },
      options,
    });
  }

  /** Returns the state of databases, shard nodes, ring and repair. */
  getCluster(options?: CallOptions): Promise<Cluster> {
    return this.#transport.json({ method: 'GET', route: '/cluster', options });
  }

  /** Returns the state of shard nodes and repair. */
  listNodes(options?: CallOptions): Promise<NodeList> {
    return this.#transport.json({ method: 'GET', route: '/nodes', options });
  }

  /** Adds a shard node. */
  addNode(
    request: {
      id: number;
      host: string;
      port: number;
      weight?: number | undefined;
      set?: number | undefined;
      zone?: string | undefined;
      rack?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/nodes',
      fields: {
        id: request.id,
        host: request.host,
        port: request.port,
        weight: request.weight,
        set: request.set,
        zone: request.zone,
        rack: request.rack,
      },
      options,
    });
  }

  /** Returns what is wrong in the view of this gateway, and what to do about it. */
  listFindings(options?: CallOptions): Promise<FindingList> {
    return this.#transport.json({ method: 'GET', route: '/findings', options });
  }

  /** Returns the directories that hold data, and the capacity of the store. */
  listDisks(options?: CallOptions): Promise<DiskList> {
    return this.#transport.json({ method: 'GET', route: '/disks', options });
  }

  /** Puts the empty disk into service that was mounted in the place of a failed one. Deletes nothing. */
  replaceDisk(
    request: {
      role: 'node' | 'db';
      /** ID of a shard node or database replica on the failed disk. */
      id: number;
      /** Accepts a path on the system disk, although the host's other nodes have their own disks. */
      system_disk?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<DiskReplacement> {
    return this.#transport.json({
      method: 'POST',
      route: '/disks/replace',
      fields: { role: request.role, id: request.id, system_disk: request.system_disk },
      options,
    });
  }

  /** Returns the disks that may be added, and those that are being removed. */
  listDiskChanges(options?: CallOptions): Promise<DiskChangeList> {
    return this.#transport.json({ method: 'GET', route: '/disks/changes', options });
  }

  /** Adds a disk to a running process. Its path must have been offered on its host. */
  addDisk(
    request: {
      /** ID of any shard node of the disk's process. */
      node: number;
      /** Absolute path at which the disk is mounted. */
      path: string;
      /** Accepts a path on the system disk, or on the disk of another node. */
      system_disk?: boolean | undefined;
      port?: number | undefined;
      weight?: number | undefined;
      set?: number | undefined;
      /** Another disk follows, for which the choice of the code waits a minute. */
      more?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<DiskChange> {
    return this.#transport.json({
      method: 'POST',
      route: '/disks/add',
      fields: {
        node: request.node,
        path: request.path,
        system_disk: request.system_disk,
        port: request.port,
        weight: request.weight,
        set: request.set,
        more: request.more,
      },
      options,
    });
  }

  /** Moves the shards and the database replica off a disk, and then closes it. */
  removeDisk(
    request: {
      /** ID of any shard node of the disk's process. */
      node: number;
      /** Absolute path at which the disk is mounted. */
      path: string;
    },
    options?: CallOptions,
  ): Promise<DiskChange> {
    return this.#transport.json({
      method: 'POST',
      route: '/disks/remove',
      fields: { node: request.node, path: request.path },
      options,
    });
  }

  /** Moves all shards off a node. */
  drainNode(request: { id: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/nodes/{id}/drain',
      path: { id: request.id },
      options,
    });
  }

  /** Lets a drained node take shards again. */
  activateNode(request: { id: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/nodes/{id}/activate',
      path: { id: request.id },
      options,
    });
  }

  /** Gives a node another address. */
  replaceNode(request: { id: number; host: string; port: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/nodes/{id}/replace',
      path: { id: request.id },
      fields: { host: request.host, port: request.port },
      options,
    });
  }

  /** Changes a node's share of the shards. */
  setNodeWeight(request: { id: number; weight: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/nodes/{id}/weight',
      path: { id: request.id },
      fields: { weight: request.weight },
      options,
    });
  }

  /** Sets the zone or rack of a node's host. An empty name removes it. */
  locateNode(
    request: { id: number; zone?: string | undefined; rack?: string | undefined },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/nodes/{id}/locate',
      path: { id: request.id },
      fields: { zone: request.zone, rack: request.rack },
      options,
    });
  }

  /** Switches to balanced placement, and lets nodes of weight 1 weigh by capacity. */
  balanceNodes(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/nodes/balance', options });
  }

  /** Removes a node for good. */
  removeNode(request: { id: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/nodes/{id}',
      path: { id: request.id },
      options,
    });
  }

  /** Moves all objects off an erasure set. */
  drainSet(request: { id: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/sets/{id}/drain',
      path: { id: request.id },
      options,
    });
  }

  /** Lets a drained erasure set take objects again. */
  activateSet(request: { id: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/sets/{id}/activate',
      path: { id: request.id },
      options,
    });
  }

  /** Removes all nodes of an erasure set. */
  removeSet(request: { id: number }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'DELETE', route: '/sets/{id}', path: { id: request.id }, options });
  }

  /** Lets a halted audit delete orphans again. */
  resumeAudit(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/audit/resume', options });
  }

  /** Approves the deletion of the orphans that the audit has reported. */
  approveAudit(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/audit/approve', options });
  }

  /** Serves metadata that is known to be outdated, and gives up the newer changes. */
  acceptOlderMetadata(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/metadata/accept-older', options });
  }

  /** Allows writes without the disks that were missing at the start. */
  acceptMissingDisks(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/metadata/accept-missing', options });
  }

  /** Returns an overview of the store. */
  getInfo(options?: CallOptions): Promise<StoreInfo> {
    return this.#transport.json({ method: 'GET', route: '/info', options });
  }

  /** Returns the state of repair. */
  getHeal(options?: CallOptions): Promise<Heal> {
    return this.#transport.json({ method: 'GET', route: '/heal', options });
  }

  /** Compares all objects with the nodes, and rebuilds the shards that are missing. */
  startHeal(options?: CallOptions): Promise<HealStart> {
    return this.#transport.json({ method: 'POST', route: '/heal/start', options });
  }

  /** Returns the state of the scrub on each node. */
  getScrub(options?: CallOptions): Promise<Scrub> {
    return this.#transport.json({ method: 'GET', route: '/scrub', options });
  }

  /** Ends a pause, and starts a scrub on the nodes that have none under way. */
  startScrub(options?: CallOptions): Promise<Scrub> {
    return this.#transport.json({ method: 'POST', route: '/scrub/start', options });
  }

  /** Pauses scrubbing on all nodes. */
  pauseScrub(options?: CallOptions): Promise<Scrub> {
    return this.#transport.json({ method: 'POST', route: '/scrub/pause', options });
  }

  /** Ends a pause of scrubbing. */
  resumeScrub(options?: CallOptions): Promise<Scrub> {
    return this.#transport.json({ method: 'POST', route: '/scrub/resume', options });
  }

  /** Returns the state of rebalancing. */
  getRebalance(options?: CallOptions): Promise<Rebalance> {
    return this.#transport.json({ method: 'GET', route: '/rebalance', options });
  }

  /** Lets rebalancing go on. */
  startRebalance(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/rebalance/start', options });
  }

  /** Stops rebalancing. Repair goes on. */
  stopRebalance(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/rebalance/stop', options });
  }

  /** Returns where up to 100 parts of an object are stored, and reads them to find damage. */
  inspectObject(
    request: {
      bucket: string;
      key: string;
      version_id?: string | undefined;
      from_part?: number | undefined;
      /** With true, nothing is read. */
      quick?: 'true' | 'false' | undefined;
    },
    options?: CallOptions,
  ): Promise<ObjectLayout> {
    return this.#transport.json({
      method: 'GET',
      route: '/buckets/{bucket}/inspect',
      path: { bucket: request.bucket },
      query: {
        key: request.key,
        version_id: request.version_id,
        from_part: request.from_part,
        quick: request.quick,
      },
      options,
    });
  }

  /** Lists the background jobs of this process. A figure that is not known is null. */
  listJobs(options?: CallOptions): Promise<JobList> {
    return this.#transport.json({ method: 'GET', route: '/jobs', options });
  }

  /** Pauses a job in all processes, also across restarts. Earlier versions ignore most pauses. */
  pauseJob(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/jobs/{name}/pause',
      path: { name: request.name },
      options,
    });
  }

  /** Ends the pause of a job. */
  resumeJob(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/jobs/{name}/resume',
      path: { name: request.name },
      options,
    });
  }

  /** Has a job look for work now, wherever it runs. Fails with JobPaused if it is paused. */
  runJob(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/jobs/{name}/run',
      path: { name: request.name },
      options,
    });
  }

  /** Streams all metadata of one moment. It needs an administrator key of the config. */
  backUpMetadata(options?: CallOptions): Promise<Download> {
    return this.#transport.download({ method: 'POST', route: '/metadata/backup', options });
  }

  /** Records a verified backup, so that deleted content is kept for it instead of the one before. */
  recordMetadataBackup(
    request: { cluster: string; index: number; last_write: string },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/metadata/backup/record',
      fields: { cluster: request.cluster, index: request.index, last_write: request.last_write },
      options,
    });
  }

  /** Says what opens the recovery files, and which disks lack one. */
  getRecoveryStatus(options?: CallOptions): Promise<RecoveryStatus> {
    return this.#transport.json({ method: 'GET', route: '/recovery-key', options });
  }

  /** Makes a recovery key, for which all hosts then seal their recovery files. */
  createRecoveryKey(
    request: {
      /** Needed if the store has a key, which then stops working. */
      replace?: boolean | undefined;
      /** Access keys in `[[auth]]` whose secrets shall open the files too. Default: none. */
      administrators?: string[] | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<NewRecoveryKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/recovery-key',
      fields: { replace: request.replace, administrators: request.administrators },
      options,
    });
  }

  /** Lists the master keys that stored content needs, and says whether a rotation is left to do. */
  getEncryption(options?: CallOptions): Promise<EncryptionStatus> {
    return this.#transport.json({ method: 'GET', route: '/encryption', options });
  }

  /** Returns about how much each bucket holds. */
  listUsage(options?: CallOptions): Promise<UsageList> {
    return this.#transport.json({ method: 'GET', route: '/usage', options });
  }

  /** Returns the owner, settings and usage of a bucket. */
  getBucket(request: { bucket: string }, options?: CallOptions): Promise<BucketDetails> {
    return this.#transport.json({
      method: 'GET',
      route: '/buckets/{bucket}',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Counts one page of versions by folder. A folder can be on several pages; add them up. */
  countFolders(
    request: {
      bucket: string;
      prefix?: string | undefined;
      /** next_marker of the previous page. */
      marker?: string | undefined;
      max_versions?: number | undefined;
    },
    options?: CallOptions,
  ): Promise<FolderPage> {
    return this.#transport.json({
      method: 'GET',
      route: '/buckets/{bucket}/usage',
      path: { bucket: request.bucket },
      query: { prefix: request.prefix, marker: request.marker, max_versions: request.max_versions },
      options,
    });
  }

  /** Lists up to 100 unfinished multipart uploads. */
  listUploads(
    request: {
      bucket: string;
      prefix?: string | undefined;
      /** next_marker of the previous page. */
      marker?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<UploadPage> {
    return this.#transport.json({
      method: 'GET',
      route: '/buckets/{bucket}/uploads',
      path: { bucket: request.bucket },
      query: { prefix: request.prefix, marker: request.marker },
      options,
    });
  }

  /** Looks at up to 100 uploads, and aborts those that have been idle for long enough. */
  cleanUploads(
    request: {
      bucket: string;
      older_than_s: number;
      prefix?: string | undefined;
      /** next_marker of the previous page. */
      marker?: string | undefined;
      dry_run?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<UploadPage> {
    return this.#transport.json({
      method: 'POST',
      route: '/buckets/{bucket}/uploads/clean',
      path: { bucket: request.bucket },
      fields: {
        older_than_s: request.older_than_s,
        prefix: request.prefix,
        marker: request.marker,
        dry_run: request.dry_run,
      },
      options,
    });
  }

  /** Returns the erasure code for new objects, and how far old ones are recoded. */
  getCode(options?: CallOptions): Promise<CodeStatus> {
    return this.#transport.json({ method: 'GET', route: '/code', options });
  }

  /** Sets the erasure code for new objects. Fails with unfit_code or less_protection. */
  setCode(
    request: {
      data: number;
      parity: number;
      /** Accepts a code that protects less than the current one. */
      less_protection?: boolean | undefined;
      /** Only checks the code. */
      dry_run?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<CodeChange> {
    return this.#transport.json({
      method: 'PUT',
      route: '/code',
      fields: {
        data: request.data,
        parity: request.parity,
        less_protection: request.less_protection,
        dry_run: request.dry_run,
      },
      options,
    });
  }

  /** Begins to give old objects the code of new ones, in the background. */
  recodeObjects(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/code/recode', options });
  }

  /** Lists the remotes, without their secrets. */
  listRemotes(options?: CallOptions): Promise<RemoteList> {
    return this.#transport.json({ method: 'GET', route: '/remotes', options });
  }

  /** Adds a remote and tests it. It is kept even if the test fails. */
  addRemote(
    request: {
      name: string;
      /** URL of the S3 API, without a path. */
      endpoint: string;
      access_key_id: string;
      secret_access_key: string;
      /** Default for a new remote: the one that it asks for, else `us-east-1`. */
      region?: string | undefined;
      /** Authorities to trust, as PEM. Null for the system's. */
      ca?: string | null | undefined;
      /** Bytes per second for the background transfers of all gateways. Null for no limit. */
      bandwidth?: number | null | undefined;
    },
    options?: CallOptions,
  ): Promise<RemoteTest> {
    return this.#transport.json({
      method: 'POST',
      route: '/remotes',
      fields: {
        name: request.name,
        endpoint: request.endpoint,
        access_key_id: request.access_key_id,
        secret_access_key: request.secret_access_key,
        region: request.region,
        ca: request.ca,
        bandwidth: request.bandwidth,
      },
      options,
    });
  }

  /** Changes the given fields of a remote and tests it. Another endpoint or access key needs the secret too. */
  updateRemote(
    request: {
      name: string;
      /** URL of the S3 API, without a path. */
      endpoint?: string | undefined;
      access_key_id?: string | undefined;
      secret_access_key?: string | undefined;
      /** Default for a new remote: the one that it asks for, else `us-east-1`. */
      region?: string | undefined;
      /** Authorities to trust, as PEM. Null for the system's. */
      ca?: string | null | undefined;
      /** Bytes per second for the background transfers of all gateways. Null for no limit. */
      bandwidth?: number | null | undefined;
    },
    options?: CallOptions,
  ): Promise<RemoteTest> {
    return this.#transport.json({
      method: 'PATCH',
      route: '/remotes/{name}',
      path: { name: request.name },
      fields: {
        endpoint: request.endpoint,
        access_key_id: request.access_key_id,
        secret_access_key: request.secret_access_key,
        region: request.region,
        ca: request.ca,
        bandwidth: request.bandwidth,
      },
      options,
    });
  }

  /** Removes a remote that nothing uses. */
  deleteRemote(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/remotes/{name}',
      path: { name: request.name },
      options,
    });
  }

  /** Lists a remote's buckets, reads a little of its tiers, and explains a failure. It writes nothing. */
  testRemote(
    request: {
      name: string;
      /** Lists this bucket instead. */
      bucket?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<RemoteTest> {
    return this.#transport.json({
      method: 'POST',
      route: '/remotes/{name}/test',
      path: { name: request.name },
      query: { bucket: request.bucket },
      options,
    });
  }

  /** Creates buckets of a remote here, with their settings, and starts to copy them. It can be repeated. */
  startMigrations(
    request: {
      remote: string;
      /** Default: all that the remote lists. */
      buckets?: string[] | undefined;
      /** Owner of the buckets. Default: the caller's account. */
      account_id?: string | undefined;
      /** Settings to leave out. */
      without?: ('policy' | 'encryption' | 'public-access-block')[] | undefined;
      /** Continues a cancelled or finished migration into a bucket that is not empty. Deleted objects can return. */
      continues?: boolean | undefined;
      /** Only shows what would happen. */
      dry_run?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<MigrationStart> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations',
      fields: {
        remote: request.remote,
        buckets: request.buckets,
        account_id: request.account_id,
        without: request.without,
        continues: request.continues,
        dry_run: request.dry_run,
      },
      options,
    });
  }

  /** Lists the migrations, also the finished ones. */
  listMigrations(options?: CallOptions): Promise<MigrationList> {
    return this.#transport.json({ method: 'GET', route: '/migrations', options });
  }

  /** Deletes a bucket's files on MinIO's disks, after it has checked the copies. Repeat it until it is done. */
  freeMinioDisks(
    request: {
      /** Null for MinIO's system folder, which goes after the last bucket. */
      bucket: string | null;
      /** Deletes the system folder even with users, keys, groups or policies that were not imported. */
      accept_losses?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<MinioDisksFreeing> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations/free',
      fields: { bucket: request.bucket, accept_losses: request.accept_losses },
      options,
    });
  }

  /** Has MinIO's files of each key deleted once its copy is checked, and the rest after the finish. It can't be taken back. */
  freeMinioDisksAsCopied(
    request: {
      /** After a restore of older metadata, does without the keys that were freed since. */
      accept_losses?: boolean | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations/free-as-copied',
      fields: { accept_losses: request.accept_losses },
      options,
    });
  }

  /** Lists a page of the versions that could not be carried over, or that differ. */
  getMigrationReport(
    request: {
      bucket: string;
      /** next_marker of the previous answer. */
      marker?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<MigrationReport> {
    return this.#transport.json({
      method: 'GET',
      route: '/migrations/{bucket}/report',
      path: { bucket: request.bucket },
      query: { marker: request.marker },
      options,
    });
  }

  /** Compares a page of the versions that have arrived with the source, also after the finish. */
  compareMigration(
    request: {
      bucket: string;
      /** next_marker of the previous answer. */
      marker?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<MigrationComparison> {
    return this.#transport.json({
      method: 'GET',
      route: '/migrations/{bucket}/compare',
      path: { bucket: request.bucket },
      query: { marker: request.marker },
      options,
    });
  }

  /** Pauses the copying. Clients still reach all objects. */
  pauseMigration(request: { bucket: string }, options?: CallOptions): Promise<Migration> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations/{bucket}/pause',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Ends the pause. */
  resumeMigration(request: { bucket: string }, options?: CallOptions): Promise<Migration> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations/{bucket}/resume',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Starts to compare the bucket with its source. */
  verifyMigration(request: { bucket: string }, options?: CallOptions): Promise<Migration> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations/{bucket}/verify',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Takes one step of previewLifecycle with the rules that wait for the finish. */
  previewMigrationLifecycle(
    request: {
      bucket: string;
      /** next_marker of the previous answer. */
      marker?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<LifecyclePreview> {
    return this.#transport.json({
      method: 'GET',
      route: '/migrations/{bucket}/lifecycle-preview',
      path: { bucket: request.bucket },
      query: { marker: request.marker },
      options,
    });
  }

  /** Stops using the source. It is refused until a verification is clean. */
  finishMigration(
    request: {
      bucket: string;
      /** What becomes of the lifecycle rules of the source. Required if there are any. */
      lifecycle?: 'start' | 'drop' | undefined;
      /** Does without the versions that the last verification has reported. */
      accept_losses?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<Migration> {
    return this.#transport.json({
      method: 'POST',
      route: '/migrations/{bucket}/finish',
      path: { bucket: request.bucket },
      fields: { lifecycle: request.lifecycle, accept_losses: request.accept_losses },
      options,
    });
  }

  /** Gives up a migration. The bucket keeps what has arrived and what clients wrote. */
  cancelMigration(request: { bucket: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/migrations/{bucket}',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Returns what waits for each destination of each bucket with enabled replication rules. */
  getReplicationStatus(
    request: {
      /** Only this bucket. */
      bucket?: string | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<ReplicationStatus> {
    return this.#transport.json({
      method: 'GET',
      route: '/replication',
      query: { bucket: request.bucket },
      options,
    });
  }

  /** Tries a bucket's waiting and failed versions again now. */
  retryReplication(request: { bucket: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/replication/{bucket}/retry',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Compares one page of a bucket's versions with its destinations. It never deletes. */
  compareReplication(
    request: {
      bucket: string;
      /** Queues what a destination lacks. */
      mend?: boolean | undefined;
      /** Lets `mend` hide newer versions in a store that is no s3d, and send what is `deleted`. */
      force?: boolean | undefined;
      /** Share of the versions whose bytes are compared. Default: 0. */
      sample_share?: number | undefined;
      /** `next` of the previous page. */
      cursor?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<ReplicationComparison> {
    return this.#transport.json({
      method: 'POST',
      route: '/replication/{bucket}/compare',
      path: { bucket: request.bucket },
      fields: {
        mend: request.mend,
        force: request.force,
        sample_share: request.sample_share,
        cursor: request.cursor,
      },
      options,
    });
  }

  /** Asks the paired site, and returns how far each of the two is behind. */
  getSiteStatus(options?: CallOptions): Promise<SiteStatus> {
    return this.#transport.json({ method: 'GET', route: '/site', options });
  }

  /** Pairs this store with another s3d, or pairs it again. Every bucket of both gets versioning. */
  pairSite(
    request: {
      /** Name for the other site. */
      name: string;
      /** URL of the S3 API, without a path. */
      endpoint: string;
      /** Authorities to trust, as PEM. Null for the system's. */
      ca?: string | null | undefined;
      /** An administrator's key of the other site. It isn't stored. */
      access_key_id: string;
      secret_access_key: string;
      /** Name for this site. */
      own_name: string;
      /** URL at which the other site reaches this one's S3 API. */
      own_endpoint: string;
      /** Authorities of this site, as PEM. Null for the system's. Default: what its clients need. */
      own_ca?: string | null | undefined;
      /** Accepts endpoints without TLS on other hosts. */
      allow_http?: boolean | undefined;
      /** Bytes per second in each direction, or null for no limit. Default: as in the last pairing, or else null. */
      bandwidth?: number | null | undefined;
      /** Replicates the deletions of versions. Default: as in the last pairing, or else false. */
      delete_versions?: boolean | undefined;
      /** Reads what hasn't arrived from the other site. Default: as in the last pairing, or else false. */
      read_through?: boolean | undefined;
      /** Time between two comparisons of a bucket, or 0 for none. Default: as in the last pairing, or else a week. */
      compare_interval_seconds?: number | undefined;
      /** Share of the versions whose bytes are compared. Default: as in the last pairing, or else 0.01. */
      compare_sample?: number | undefined;
      /** Days after which old versions go in buckets whose owner never asked for versioning, or 0 for never. Default: as in the last pairing, or else 0. */
      expire_versions_days?: number | undefined;
    },
    options?: CallOptions,
  ): Promise<SitePaired> {
    return this.#transport.json({
      method: 'POST',
      route: '/site/pair',
      fields: {
        name: request.name,
        endpoint: request.endpoint,
        ca: request.ca,
        access_key_id: request.access_key_id,
        secret_access_key: request.secret_access_key,
        own_name: request.own_name,
        own_endpoint: request.own_endpoint,
        own_ca: request.own_ca,
        allow_http: request.allow_http,
        bandwidth: request.bandwidth,
        delete_versions: request.delete_versions,
        read_through: request.read_through,
        compare_interval_seconds: request.compare_interval_seconds,
        compare_sample: request.compare_sample,
        expire_versions_days: request.expire_versions_days,
      },
      options,
    });
  }

  /** Declares a copied, moved or restored store to be the real site, so that it sends to the other one again. Never call it in a drill. */
  confirmSite(options?: CallOptions): Promise<SiteConfirmed> {
    return this.#transport.json({ method: 'POST', route: '/site/confirm', options });
  }

  /** Lets this site take over, and fences the other one against writes. `GET /site` shows when that holds. */
  failOverSite(
    request: {
      /** Takes over at once, also if the other site can't be reached. */
      force?: boolean | undefined;
      /** Goes on without what can't be sent, but waits for all the rest. `has_all_sendable` shows when that has arrived. */
      accept?: boolean | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/site/failover',
      fields: { force: request.force, accept: request.accept },
      options,
    });
  }

  /** Lifts the fence as soon as the fenced site has caught up. */
  failBackSite(
    request: {
      /** Lifts it at once. */
      force?: boolean | undefined;
      /** Goes on without what can't be sent, but waits for all the rest. `has_all_sendable` shows when that has arrived. */
      accept?: boolean | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/site/failback',
      fields: { force: request.force, accept: request.accept },
      options,
    });
  }

  /** Takes the pair apart. Both sites keep what they have. */
  unpairSite(
    request: {
      /** Drops what waits, and doesn't need the other site. */
      force?: boolean | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/site/unpair',
      fields: { force: request.force },
      options,
    });
  }

  /** Lists the tiers with what they hold. */
  listTiers(options?: CallOptions): Promise<TierList> {
    return this.#transport.json({ method: 'GET', route: '/tiers', options });
  }

  /** Makes a remote's bucket a storage class, after it has written, read and deleted an object there. */
  addTier(
    request: { name: string; remote: string; bucket: string; prefix?: string | undefined },
    options?: CallOptions,
  ): Promise<Tier> {
    return this.#transport.json({
      method: 'POST',
      route: '/tiers',
      fields: { name: request.name, remote: request.remote, bucket: request.bucket, prefix: request.prefix },
      options,
    });
  }

  /** Removes a tier. Fails with TierInUse while it holds content or a lifecycle rule names it. */
  removeTier(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/tiers/{name}',
      path: { name: request.name },
      options,
    });
  }

  /** Lets lifecycle rules name a tier as GLACIER or DEEP_ARCHIVE. Its objects keep the tier's own name as their class. */
  addTierAlias(request: { name: string; alias: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'PUT',
      route: '/tiers/{name}/aliases/{alias}',
      path: { name: request.name, alias: request.alias },
      options,
    });
  }

  /** Removes an alias of a tier. Fails with TierInUse while a lifecycle rule names it. */
  removeTierAlias(request: { name: string; alias: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/tiers/{name}/aliases/{alias}',
      path: { name: request.name, alias: request.alias },
      options,
    });
  }

  /** Stops transitions to a tier, and brings its content back in the background. */
  recallTier(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/tiers/{name}/recall',
      path: { name: request.name },
      options,
    });
  }

  /** Ends a recall, so that lifecycle rules move content to the tier again. */
  resumeTier(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/tiers/{name}/resume',
      path: { name: request.name },
      options,
    });
  }

  /** Begins a check that a tier holds its content. The list of tiers has the result. */
  checkTier(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/tiers/{name}/check',
      path: { name: request.name },
      options,
    });
  }

  /** Makes this store the owner of a tier. It then deletes content there that other copies of the store may need. */
  takeOverTier(request: { name: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'POST',
      route: '/tiers/{name}/take-over',
      path: { name: request.name },
      options,
    });
  }

  /** Lists the undo windows of up to 1,000 buckets, also of deleted ones. */
  getUndoStatus(request: { bucket?: string | undefined } = {}, options?: CallOptions): Promise<UndoStatus> {
    return this.#transport.json({
      method: 'GET',
      route: '/undo',
      query: { bucket: request.bucket },
      options,
    });
  }

  /** Turns on undo, renames and copies without bytes in a store that was made before release 0.23. Earlier releases can't run it afterwards. */
  enableUndo(options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({ method: 'POST', route: '/undo/enable', options });
  }

  /** Sets how long a bucket keeps what is deleted or overwritten. What is older is gone for good. */
  setUndoWindow(
    request: {
      bucket: string;
      /** 0 keeps nothing; null is the default. */
      window_s: number | null;
      /** Set it for the deleted buckets with this name, instead of the present one. */
      deleted?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'PUT',
      route: '/undo/buckets/{bucket}/window',
      path: { bucket: request.bucket },
      fields: { window_s: request.window_s, deleted: request.deleted },
      options,
    });
  }

  /** Lists deleted and overwritten objects by key. A page can be empty without being the last. */
  listKeptVersions(
    request: {
      bucket: string;
      id?: string | undefined;
      prefix?: string | undefined;
      after?: string | undefined;
      limit?: number | undefined;
    },
    options?: CallOptions,
  ): Promise<KeptVersionList> {
    return this.#transport.json({
      method: 'GET',
      route: '/undo/buckets/{bucket}/kept',
      path: { bucket: request.bucket },
      query: { id: request.id, prefix: request.prefix, after: request.after, limit: request.limit },
      options,
    });
  }

  /** Says what an undo would change. */
  previewUndo(
    request: {
      bucket: string;
      prefix?: string | undefined;
      /** Whether the prefix is one key. */
      exact?: boolean | undefined;
      /** The moment. Give this or `ago_s`. */
      to?: string | undefined;
      /** The moment in seconds before the gateway's present time. */
      ago_s?: number | undefined;
      /** Also delete the objects that an undo has brought back since the moment. */
      take_back?: boolean | undefined;
      /** A new or empty bucket that gets a copy of the moment. */
      into?: string | undefined;
      after?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<UndoPreview> {
    return this.#transport.json({
      method: 'POST',
      route: '/undo/buckets/{bucket}/preview',
      path: { bucket: request.bucket },
      fields: {
        prefix: request.prefix,
        exact: request.exact,
        to: request.to,
        ago_s: request.ago_s,
        take_back: request.take_back,
        into: request.into,
        after: request.after,
      },
      options,
    });
  }

  /** Begins to bring back what has been deleted or overwritten since a moment, and the bucket itself. */
  startUndo(
    request: {
      bucket: string;
      prefix?: string | undefined;
      /** Whether the prefix is one key. */
      exact?: boolean | undefined;
      /** The moment. Give this or `ago_s`. */
      to?: string | undefined;
      /** The moment in seconds before the gateway's present time. */
      ago_s?: number | undefined;
      /** Also delete the objects that an undo has brought back since the moment. */
      take_back?: boolean | undefined;
      /** A new or empty bucket that gets a copy of the moment. */
      into?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<UndoJob> {
    return this.#transport.json({
      method: 'POST',
      route: '/undo/buckets/{bucket}/job',
      path: { bucket: request.bucket },
      fields: {
        prefix: request.prefix,
        exact: request.exact,
        to: request.to,
        ago_s: request.ago_s,
        take_back: request.take_back,
        into: request.into,
      },
      options,
    });
  }

  /** Returns the bucket's last undo. */
  getUndoJob(request: { bucket: string }, options?: CallOptions): Promise<LastUndo> {
    return this.#transport.json({
      method: 'GET',
      route: '/undo/buckets/{bucket}/job',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Stops a running undo. What it has changed stays. */
  cancelUndo(request: { bucket: string }, options?: CallOptions): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/undo/buckets/{bucket}/job',
      path: { bucket: request.bucket },
      options,
    });
  }

  /** Deletes all versions of a key for good, also those that are kept. A lock refuses it. */
  eraseKey(request: { bucket: string; key: string }, options?: CallOptions): Promise<ErasedKey> {
    return this.#transport.json({
      method: 'POST',
      route: '/undo/buckets/{bucket}/erase',
      path: { bucket: request.bucket },
      fields: { key: request.key },
      options,
    });
  }

  /** Returns the readiness for reads, with details for administrators. */
  getHealth(options?: CallOptions): Promise<Health> {
    return this.#transport.json({ method: 'GET', route: '/health', options });
  }

  /** Succeeds if the process answers. */
  checkLive(options?: CallOptions): Promise<Readiness> {
    return this.#transport.json({ method: 'GET', route: '/health/live', options });
  }

  /** Succeeds if objects can be read. */
  checkReady(options?: CallOptions): Promise<Readiness> {
    return this.#transport.json({ method: 'GET', route: '/health/ready', options });
  }

  /** Succeeds if objects can be stored. At a paired site, it also fails while clients should use the other one. */
  checkWritable(options?: CallOptions): Promise<Readiness> {
    return this.#transport.json({ method: 'GET', route: '/health/write', options });
  }

  /** Returns the metrics in Prometheus's text format. With ?deprecated=false, old names are left out. */
  getMetrics(options?: CallOptions): Promise<string> {
    return this.#transport.text({ method: 'GET', route: '/metrics', options });
  }

  /** Returns the config keys that can change at run time. */
  getConfig(options?: CallOptions): Promise<Config> {
    return this.#transport.json({ method: 'GET', route: '/config', options });
  }

  /** Changes config keys for all processes: all of the given ones, or none. */
  setConfig(
    request: {
      /** Values by table.key. Null returns a key to the file's value. */
      body: Record<string, unknown>;
    },
    options?: CallOptions,
  ): Promise<Config> {
    return this.#transport.json({ method: 'PUT', route: '/config', json: request.body, options });
  }

  /** Describes the config keys that can change at run time, with their defaults. */
  describeConfig(options?: CallOptions): Promise<ConfigKeyList> {
    return this.#transport.json({ method: 'GET', route: '/config/keys', options });
  }

  /** Returns the store's dialect. */
  getDialect(options?: CallOptions): Promise<DialectStatus> {
    return this.#transport.json({ method: 'GET', route: '/dialect', options });
  }

  /** Sets the dialect, also of a paired site, and answers when all gateways use it. */
  setDialect(
    request: {
      dialect: 'aws' | 'minio';
      /** Kinds of effects in the preview. With any other, the call fails with UnacceptedEffect. */
      accept?: ('deletes' | 'opens' | 'closes' | 'changes' | 'unchecked')[] | undefined;
    },
    options?: CallOptions,
  ): Promise<DialectStatus> {
    return this.#transport.json({
      method: 'PUT',
      route: '/dialect',
      fields: { dialect: request.dialect, accept: request.accept },
      options,
    });
  }

  /** Lists what a change of the dialect would do, also at a paired site. */
  previewDialect(request: { dialect: 'aws' | 'minio' }, options?: CallOptions): Promise<DialectPreview> {
    return this.#transport.json({
      method: 'GET',
      route: '/dialect/preview',
      query: { dialect: request.dialect },
      options,
    });
  }

  /** Returns the store's own time, and that of the host. */
  getClock(options?: CallOptions): Promise<ClockStatus> {
    return this.#transport.json({ method: 'GET', route: '/clock', options });
  }

  /** Moves the store's time forward to one that 's3d admin clock confirm' has offered on the gateway's host. */
  confirmClock(request: { time_ms: number }, options?: CallOptions): Promise<ClockStatus> {
    return this.#transport.json({
      method: 'POST',
      route: '/clock/confirm',
      fields: { time_ms: request.time_ms },
      options,
    });
  }

  /** Lists the event destinations and login providers of this gateway's file, and those added at run time. */
  listConnections(options?: CallOptions): Promise<ConnectionList> {
    return this.#transport.json({ method: 'GET', route: '/connections', options });
  }

  /** Adds or replaces an event destination or a login provider for all gateways. */
  setConnection(
    request: {
      /** Name of the table in a config file. */
      kind: 'notifications' | 'oidc' | 'ldap';
      /** For LDAP always `ldap`. */
      name: string;
      /** Refuses a provider that has warnings, with `CheckFailed`. */
      strict?: boolean | undefined;
      /** Keys as in a config file. `[withheld]` keeps a secret, unless the address changes. */
      body: Record<string, unknown>;
    },
    options?: CallOptions,
  ): Promise<ConnectionOutcome> {
    return this.#transport.json({
      method: 'PUT',
      route: '/connections/{kind}/{name}',
      path: { kind: request.kind, name: request.name },
      query: { strict: request.strict },
      json: request.body,
      options,
    });
  }

  /** Removes an event destination or a login provider that was added at run time. */
  deleteConnection(
    request: {
      /** Name of the table in a config file. */
      kind: 'notifications' | 'oidc' | 'ldap';
      /** For LDAP always `ldap`. */
      name: string;
    },
    options?: CallOptions,
  ): Promise<Outcome> {
    return this.#transport.json({
      method: 'DELETE',
      route: '/connections/{kind}/{name}',
      path: { kind: request.kind, name: request.name },
      options,
    });
  }

  /** Returns the destinations that have refused events, also removed ones. */
  listRefusingDestinations(options?: CallOptions): Promise<RefusingDestinations> {
    return this.#transport.json({ method: 'GET', route: '/refused-events', options });
  }

  /** Returns one page of the events that a destination has refused, oldest first. */
  listRefusedEvents(
    request: {
      destination: string;
      /** `next` of the previous page. */
      cursor?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<RefusedEvents> {
    return this.#transport.json({
      method: 'GET',
      route: '/refused-events/{destination}',
      path: { destination: request.destination },
      query: { cursor: request.cursor },
      options,
    });
  }

  /** Puts refused events at the end of their queue, so they come after later events of their keys. */
  resendRefusedEvents(
    request: {
      destination: string;
      /** Only this event. Default: one page of them. */
      id?: string | undefined;
      /** `next` of the previous page. */
      cursor?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<RefusedEventsChange> {
    return this.#transport.json({
      method: 'POST',
      route: '/refused-events/{destination}/resend',
      path: { destination: request.destination },
      fields: { id: request.id, cursor: request.cursor },
      options,
    });
  }

  /** Deletes refused events. */
  discardRefusedEvents(
    request: {
      destination: string;
      /** Only this event. Default: one page of them. */
      id?: string | undefined;
      /** `next` of the previous page. */
      cursor?: string | undefined;
    },
    options?: CallOptions,
  ): Promise<RefusedEventsChange> {
    return this.#transport.json({
      method: 'POST',
      route: '/refused-events/{destination}/discard',
      path: { destination: request.destination },
      fields: { id: request.id, cursor: request.cursor },
      options,
    });
  }

  /** Makes buckets, users, groups, roles, policies and keys as a declaration says. */
  applyDeclaration(
    request: {
      /** The content of a file of s3d admin apply, with documents and secrets in place of files and variables. */
      declaration: Record<string, unknown>;
      dry_run?: boolean | undefined;
      /** Removes the leftovers. */
      prune?: boolean | undefined;
    },
    options?: CallOptions,
  ): Promise<Applied> {
    return this.#transport.json({
      method: 'POST',
      route: '/apply',
      fields: { declaration: request.declaration, dry_run: request.dry_run, prune: request.prune },
      options,
    });
  }

  /** Returns the OpenAPI document. */
  getOpenapi(options?: CallOptions): Promise<Record<string, unknown>> {
    return this.#transport.json({ method: 'GET', route: '/openapi.json', options });
  }

  /** Streams the S3 requests of this gateway as they finish. */
  traceRequests(
    request: {
      bucket?: string | undefined;
      /** Start of the object key. */
      prefix?: string | undefined;
      /** Such as PutObject. */
      operation?: string | undefined;
      /** Such as 404 or 5xx. */
      status?: string | undefined;
      /** Only requests with a status from 400, or an incomplete answer. */
      errors?: boolean | undefined;
      slower_than_ms?: number | undefined;
      access_key_id?: string | undefined;
      /** For sessions of the console: all, or a name from /gateways. Default: this gateway. */
      gateway?: string | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<Download> {
    return this.#transport.download({
      method: 'GET',
      route: '/diagnostics/trace',
      query: {
        bucket: request.bucket,
        prefix: request.prefix,
        operation: request.operation,
        status: request.status,
        errors: request.errors,
        slower_than_ms: request.slower_than_ms,
        access_key_id: request.access_key_id,
        gateway: request.gateway,
      },
      options,
    });
  }

  /** Counts the S3 requests of this gateway for an interval, and lists the longest running ones. */
  measureRequests(
    request: {
      bucket?: string | undefined;
      /** Start of the object key. */
      prefix?: string | undefined;
      /** Such as PutObject. */
      operation?: string | undefined;
      /** Such as 404 or 5xx. */
      status?: string | undefined;
      /** Only requests with a status from 400, or an incomplete answer. */
      errors?: boolean | undefined;
      slower_than_ms?: number | undefined;
      access_key_id?: string | undefined;
      /** Default: operation. */
      by?: 'operation' | 'bucket' | 'key' | 'access-key' | 'client' | undefined;
      /** Default: 2000. */
      interval_ms?: number | undefined;
      /** Number of running requests. Default: 10. */
      limit?: number | undefined;
      /** For sessions of the console: all, or a name from /gateways. Default: this gateway. */
      gateway?: string | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<RequestTotals> {
    return this.#transport.json({
      method: 'GET',
      route: '/diagnostics/top',
      query: {
        bucket: request.bucket,
        prefix: request.prefix,
        operation: request.operation,
        status: request.status,
        errors: request.errors,
        slower_than_ms: request.slower_than_ms,
        access_key_id: request.access_key_id,
        by: request.by,
        interval_ms: request.interval_ms,
        limit: request.limit,
        gateway: request.gateway,
      },
      options,
    });
  }

  /** Returns the last lines of this process's log. */
  getLog(
    request: {
      /** Lowest level. */
      level?: 'debug' | 'info' | 'warn' | 'error' | undefined;
      /** events: without S3 requests. audit: only the audit log. Default: all. */
      part?: 'all' | 'events' | 'audit' | undefined;
      /** Number of recent lines. Default: 100. */
      limit?: number | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<RecentLog> {
    return this.#transport.json({
      method: 'GET',
      route: '/diagnostics/logs',
      query: { level: request.level, part: request.part, limit: request.limit },
      options,
    });
  }

  /** Streams the last lines of this process's log, and then the new ones. */
  followLog(
    request: {
      /** Lowest level. */
      level?: 'debug' | 'info' | 'warn' | 'error' | undefined;
      /** events: without S3 requests. audit: only the audit log. Default: all. */
      part?: 'all' | 'events' | 'audit' | undefined;
      /** Number of recent lines. Default: 100. */
      limit?: number | undefined;
      /** For sessions of the console: all, or a name from /gateways. Default: this gateway. */
      gateway?: string | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<Download> {
    return this.#transport.download({
      method: 'GET',
      route: '/diagnostics/logs/follow',
      query: { level: request.level, part: request.part, limit: request.limit, gateway: request.gateway },
      options,
    });
  }

  /** Returns this process's config, versions, status, metrics and log, without secrets. */
  getDiagnosticReport(options?: CallOptions): Promise<DiagnosticReport> {
    return this.#transport.json({ method: 'GET', route: '/diagnostics/report', options });
  }

  /** Returns the S3 requests, bytes, errors and latency of all gateways, for every five minutes. */
  getTrafficHistory(
    request: {
      /** Default: 24. */
      hours?: number | undefined;
      /** Name of one gateway. Default: the sum of all. */
      gateway?: string | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<TrafficHistory> {
    return this.#transport.json({
      method: 'GET',
      route: '/history/traffic',
      query: { hours: request.hours, gateway: request.gateway },
      options,
    });
  }

  /** Returns the used and free space for every six hours, and when the store will be full. */
  getCapacityHistory(
    request: {
      /** Default: 90. */
      days?: number | undefined;
    } = {},
    options?: CallOptions,
  ): Promise<CapacityHistory> {
    return this.#transport.json({
      method: 'GET',
      route: '/history/capacity',
      query: { days: request.days },
      options,
    });
  }

  /** Lists the gateways that have reported in the last day. */
  listGateways(options?: CallOptions): Promise<GatewayList> {
    return this.#transport.json({ method: 'GET', route: '/gateways', options });
  }

  /** Lists the background jobs of all gateways, and the queues of the event targets. */
  listStoreJobs(options?: CallOptions): Promise<StoreJobList> {
    return this.#transport.json({ method: 'GET', route: '/gateways/jobs', options });
  }
}
