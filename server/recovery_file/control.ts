import type { Health, Suggestion } from '../../admin/cluster/api.ts';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { ownText } from '../../base/files/text_file.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import type { NewKeyRequest, RecoveryStatus } from '../../admin/recovery_key/api.ts';
import type { RecoveryKeyControl } from '../../admin/recovery_key/ports.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import type { Member } from '../../backend/distributed/members/members.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { essential } from '../../s3db/database.ts';
import type { Config } from '../config/config.ts';
import { usesPostgres } from '../config/postgres.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { ProcessContext } from '../process/context.ts';
import { toCredential } from '../process/credentials.ts';
import { currentAdmins, makeRecipients, type StoreSecret } from './recipients.ts';
import { fileRows, recipientsRow } from './rows.ts';
import { argon2Needed, hasArgon2 } from './slots.ts';

type Context = Pick<ProcessContext, 'config' | 'roles' | 'clock'> & { readonly identity: StoreSecret };

interface Sources extends Pick<EngineContext, 'state' | 'requireFormat'> {
  readonly members: () => readonly Pick<Member, 'id' | 'host' | 'state'>[];
  readonly replicas: () => readonly Pick<Member, 'id' | 'host'>[];
  readonly onNewKey: () => void;
}

const leastSecretLength = 16;

/** Makes recovery keys, and tells administrators and `health` whether all disks of the store have their files. */
export class RecoveryKeys implements RecoveryKeyControl {
  readonly #context: Context;
  readonly #sources: Sources;
  /** Anybody can ask for the health, but it should agree with a command at once. */
  readonly #known = sharedReading(() => this.status(), { keepMs: () => 200, waitMs: 500 });

  constructor(context: Context, sources: Sources) {
    this.#context = context;
    this.#sources = sources;
  }

  async makeKey({ replace = false, administrators = [] }: NewKeyRequest): Promise<string> {
    const { identity, clock } = this.#context;
    const { state, requireFormat, onNewKey } = this.#sources;
    const admins = [...new Set(administrators)].map((id) => this.#administrator(id));
    // An older process would leave its disks without a file, or open to the old key.
    await requireFormat(7);
    const row = recipientsRow(identity);
    const from = await row.find(state);
    if (from !== undefined && !replace)
      throw new ControlRefusedError(
        'key_exists',
        'this store has a recovery key; add -replace for a new one, after which the old one stops working',
      );
    const madeMs = Math.max(clock(), (from?.row.recipients.madeMs ?? 0) + 1);
    const { recoveryKey, recipients } = await makeRecipients(identity, { admins, madeMs });
    if (!(await row.replace(state, { from, to: { recipients }, conditions: [essential] })))
      throw new ControlRefusedError('key_exists', 'somebody else has just made a recovery key');
    onNewKey();
    return recoveryKey;
  }

  async status(): Promise<RecoveryStatus> {
    const { state, members, replicas } = this.#sources;
    const recipients = (await recipientsRow(this.#context.identity).read(state))?.recipients;
    if (recipients === undefined) return { created: null, administrators: [], lacking: [] };
    const reports = new Map(
      await Array.fromAsync(
        fileRows.scan(state),
        ({ key, row }) => [ownText(key.subarray(fileRows.key.length)), row] as const,
      ),
    );
    const lacks = (
      role: 'node' | 'db',
      { id, host }: Pick<Member, 'id' | 'host'>,
    ): RecoveryStatus['lacking'] => {
      const report = reports.get(`${role}/${id}`);
      const reason =
        report?.keyMadeMs === recipients.madeMs
          ? report.problem
          : 'it gets one once the disk works and an upgraded s3d runs there';
      return reason === undefined ? [] : [{ role, id, host, reason }];
    };
    const nodes = members().filter((node) => node.state !== 'removing' && node.state !== 'removed');
    return {
      created: new Date(recipients.madeMs).toISOString(),
      administrators: currentAdmins(recipients, this.#context).map(({ accessKeyId }) => accessKeyId),
      lacking: [
        ...nodes.flatMap((node) => lacks('node', node)),
        ...replicas().flatMap((db) => lacks('db', db)),
      ],
    };
  }

  async coverage(): Promise<NonNullable<Health['recovery_files']>> {
    const status = await this.#known();
    if (status === undefined) return 'unknown';
    if (status.created === null) return 'none';
    return status.lacking.length === 0 ? 'complete' : 'incomplete';
  }

  async warnings(): Promise<Problem[]> {
    const coverage = await this.coverage();
    if (coverage === 'unknown') return [unread('the state of the recovery files')];
    return coverage === 'incomplete'
      ? ["not every disk has a current recovery file; see 's3d admin recovery-key status'"]
      : [];
  }

  async suggestions(): Promise<Suggestion[]> {
    const { config, roles } = this.#context;
    // Shards in the folder of the secret can't outlive it.
    const isOneFolder = roles.nodes.every(({ path }) => path.startsWith(`${config.base_path}/`));
    if (isOneFolder || usesPostgres(config) || (await this.coverage()) !== 'none') return [];
    if (config.disks.copy_state) {
      const remedy = "make a key that opens them too with 's3d admin recovery-key new'";
      return roles.isWholeStore ? [{ problem: "only the store's password opens its disks", remedy }] : [];
    }
    return [
      {
        problem: "the disks can't be used without the config and cluster.secret",
        remedy: "put a sealed copy of both on each disk with 's3d admin recovery-key new'",
      },
    ];
  }

  #administrator(accessKeyId: string): Config['auth'][number] {
    const refusal = (why: string): Error => new ControlRefusedError('InvalidArgument', `-admin: ${why}`);
    const key = this.#context.config.auth.find((one) => one.admin && one.access_key_id === accessKeyId);
    if (key === undefined) throw refusal('expected the ID of an access key in [[auth]] with admin = true');
    if (key.secret_access_key.length < leastSecretLength || isExampleKey(toCredential(key)))
      throw refusal(
        `the thief of a disk could guess the secret of ${accessKeyId}; give it a random one of at least ${leastSecretLength} characters`,
      );
    if (!hasArgon2()) throw refusal(argon2Needed);
    return key;
  }
}
