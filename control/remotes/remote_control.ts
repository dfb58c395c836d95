import type { GlobalState } from '../../backend/state/global_state.ts';
import { pairUses } from '../../backend/engine/paired_buckets.ts';
import { noSuchRemote, type Remotes, type RemoteUses } from '../../backend/remotes/remote.ts';
import { remoteRows, sharerRows, type RemoteRow } from '../../backend/remotes/remote_rows.ts';
import { maxRemotes, type StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import { ownText } from '../../base/files/text_file.ts';
import { given } from '../../base/given.ts';
import { ControlRefusedError, invalid } from '../refused_error.ts';
import type { Remote, RemoteFields, RemoteTest } from './shapes.ts';
import { checkedAuthorities, checkedEndpoint } from './checks.ts';
import { probeRemote } from './probe.ts';
import { tryBatch, unchanged } from '../../backend/state/state_rows.ts';

type Changes = { readonly [Name in keyof RemoteFields]?: RemoteFields[Name] | undefined };

type TierProbe = (place: { remote: string; bucket: string | undefined }) => Promise<Partial<RemoteTest>>;

const maxShownUses = 10;

/** What administrators do with remotes. Methods throw ControlRefusedError, and RemoteError for an unknown name. */
export class RemoteControl {
  readonly stored: StoredRemotes;
  readonly #state: GlobalState;
  readonly #uses: readonly RemoteUses[];
  readonly #probeTiers: TierProbe | undefined;

  constructor(options: {
    readonly stored: StoredRemotes;
    readonly state: GlobalState;
    readonly uses: readonly RemoteUses[];
    readonly probeTiers?: TierProbe;
  }) {
    this.stored = options.stored;
    this.#state = options.state;
    this.#uses = options.uses;
    this.#probeTiers = options.probeTiers;
  }

  async list(): Promise<Remote[]> {
    const remotes: Remote[] = [];
    for (const name of await this.#names()) {
      const remote = await this.find(name);
      if (remote !== undefined) remotes.push(remote);
    }
    return remotes;
  }

  async find(name: string): Promise<Remote | undefined> {
    const row = await remoteRows.at(name).read(this.#state);
    if (row === undefined) return undefined;
    const { endpoint, region, accessKeyId, ca, bytesPerSecond = null } = row;
    return {
      name,
      endpoint,
      region,
      access_key_id: accessKeyId,
      has_ca: ca !== undefined,
      bandwidth: bytesPerSecond,
      used_by: await this.usesOf(name),
    };
  }

  /** Returns the remotes as they would be after `add` or `update`, and stores nothing. */
  async trial(name: string, fields: RemoteFields): Promise<Remotes> {
    const { region, ca } = (await remoteRows.at(name).read(this.#state)) ?? {};
    return this.stored.withRow(name, this.rowOf(name, { region, ca, ...fields }));
  }

  async add(name: string, fields: RemoteFields): Promise<RemoteTest> {
    const names = await this.#names();
    if (names.includes(name))
      throw new ControlRefusedError(
        'RemoteExists',
        `remote '${name}' exists; 's3d admin remote set' changes it`,
      );
    if (names.length >= maxRemotes)
      throw new ControlRefusedError('LimitExceeded', `a store can have at most ${maxRemotes} remotes`);
    await this.#replace(name, { after: this.rowOf(name, fields) });
    const { test, region } = await probeRemote(this.stored, { remote: name });
    return fields.region === undefined && region !== undefined ? this.update(name, { region }) : test;
  }

  async update(name: string, changes: Changes): Promise<RemoteTest> {
    const before = await this.#read(name);
    const changesAccess =
      (changes.endpoint ?? changes.access_key_id ?? changes.secret_access_key ?? changes.region) !==
      undefined;
    if (changesAccess && (await pairUses(this.#state, name)).length > 0)
      throw invalid(
        `remote '${name}' leads to the paired site; 's3d admin site pair' changes its address and key`,
      );
    const { endpoint, region, accessKeyId, ca, bytesPerSecond, sealedSecret } = remoteRows.decode(before);
    const kept = {
      endpoint,
      region,
      access_key_id: accessKeyId,
      secret_access_key: '',
      ca,
      bandwidth: bytesPerSecond,
    };
    const row = this.rowOf(name, { ...kept, ...given(changes) });
    const keepsSecret = changes.secret_access_key === undefined;
    if (keepsSecret && (row.endpoint !== endpoint || row.accessKeyId !== accessKeyId))
      throw invalid('another endpoint or access key needs the secret too');
    await this.#replace(name, { before, after: keepsSecret ? { ...row, sealedSecret } : row });
    return this.test(name);
  }

  async test(name: string, bucket?: string): Promise<RemoteTest> {
    this.stored.refresh(name);
    const place = { remote: name, bucket };
    const { test } = await probeRemote(this.stored, place);
    return test.ok ? { ...test, ...(await this.#probeTiers?.(place)) } : test;
  }

  async remove(name: string): Promise<void> {
    const before = await this.#read(name);
    const uses = await this.usesOf(name);
    if (uses.length > 0)
      throw new ControlRefusedError('RemoteInUse', `remote '${name}' is used by ${uses.join(', ')}`);
    await this.#replace(name, { before });
  }

  /** Checks the fields, and returns them as they are stored. */
  rowOf(name: string, fields: RemoteFields): RemoteRow {
    const { region = 'us-east-1', ca = null } = fields;
    const endpoint = checkedEndpoint(fields.endpoint);
    if (ca !== null && !endpoint.startsWith('https:')) throw invalid('a CA needs an endpoint with https://');
    return {
      endpoint,
      region,
      accessKeyId: fields.access_key_id,
      ca: ca === null ? undefined : checkedAuthorities(ca),
      bytesPerSecond: fields.bandwidth ?? undefined,
      sealedSecret: this.stored.seal({ name, endpoint, secretAccessKey: fields.secret_access_key }),
    };
  }

  #names(): Promise<string[]> {
    const keys = this.#state.listKeys('state', remoteRows.key);
    return Array.fromAsync(keys, (key) => ownText(key.subarray(remoteRows.key.length)));
  }

  async usesOf(name: string, { without = [] }: { without?: readonly RemoteUses[] } = {}): Promise<string[]> {
    const finders = this.#uses.filter((find) => !without.includes(find));
    const uses = (await Promise.all(finders.map((find) => find(this.#state, name)))).flat();
    const more = uses.splice(maxShownUses).length;
    return more === 0 ? uses : [...uses, `${more} more`];
  }

  async #read(name: string): Promise<Uint8Array> {
    const bytes = await this.#state.get('state', remoteRows.at(name).key);
    if (bytes === undefined) throw noSuchRemote(name);
    return bytes;
  }

  async #replace(name: string, { before, after }: { before?: Uint8Array; after?: RemoteRow }): Promise<void> {
    const row = remoteRows.at(name);
    const operations = after === undefined ? [row.delete(), sharerRows.at(name).delete()] : [row.put(after)];
    try {
      if (await tryBatch(this.#state, { conditions: [unchanged(row.key, before)], operations })) return;
      throw new ControlRefusedError('OperationAborted', `remote '${name}' was changed meanwhile; try again`);
    } finally {
      this.stored.refresh(name);
    }
  }
}
