import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, request } from 'undici';
import { freePorts } from '../../base/testing/free_ports.ts';
import { createAuthority, issueCertificate } from '../../server/certificates/authority.ts';
import { installConda } from '../e2e/programs.ts';
import { ServerProcess } from './server_process.ts';

interface Answer {
  readonly data: Readonly<Record<string, unknown>>;
  readonly auth: { readonly client_token: string; readonly accessor: string };
  readonly keys: readonly string[];
  readonly root_token: string;
}

/** The policy of the manual. */
const gatewayPolicy = `
path "transit/keys/+"              { capabilities = ["read"] }
path "transit/datakey/plaintext/+" { capabilities = ["update"] }
path "transit/encrypt/+"           { capabilities = ["update"] }
path "transit/decrypt/+"           { capabilities = ["update"] }
path "transit/hmac/+"              { capabilities = ["update"] }
`;

/** A real Vault on loopback, with its own CA, a transit engine and the policy `s3d`. Its files survive a kill. */
export class VaultServer {
  readonly directory: string;
  readonly url: string;
  readonly #agent: Agent;
  #process: ServerProcess | undefined;
  #unsealKey = '';
  #rootToken = '';

  private constructor(directory: string, url: string, ca: string) {
    this.directory = directory;
    this.url = url;
    this.#agent = new Agent({ connect: { ca }, pipelining: 0 });
  }

  static async create(): Promise<VaultServer> {
    const directory = await mkdtemp(join(tmpdir(), 's3d-vault-'));
    const [port] = await freePorts(1);
    const authority = await createAuthority({ clusterId: 'vault', nowMs: Date.now() });
    const pair = await issueCertificate(authority, { names: ['127.0.0.1'], nowMs: Date.now() });
    const vault = new VaultServer(directory, `https://127.0.0.1:${port}`, authority.certificatePem);
    const listener = {
      address: `127.0.0.1:${port}`,
      tls_cert_file: await vault.write('cert.pem', pair.certificatePem),
      tls_key_file: await vault.write('key.pem', pair.privateKeyPem),
    };
    const storage = { file: { path: join(directory, 'data') } };
    await vault.write('ca.pem', authority.certificatePem);
    await vault.write(
      'config.json',
      JSON.stringify({ storage, listener: { tcp: listener }, disable_mlock: true, api_addr: vault.url }),
    );
    try {
      await vault.start();
      const { keys, root_token: token } = await vault.call('sys/init', {
        secret_shares: 1,
        secret_threshold: 1,
      });
      [vault.#unsealKey, vault.#rootToken] = [keys[0] ?? '', token];
      await vault.unseal();
      await vault.call('sys/mounts/transit', { type: 'transit' });
      await vault.setPolicy();
      await vault.write('token', await vault.createToken({ ttl: '1h' }));
    } catch (error) {
      await vault.remove();
      throw error;
    }
    return vault;
  }

  get rootToken(): string {
    return this.#rootToken;
  }

  /** Starts the process. It is sealed then. */
  async start(): Promise<void> {
    this.#process = await ServerProcess.start({
      name: 'vault',
      command: await installConda('vault'),
      args: ['server', '-config', join(this.directory, 'config.json')],
      // One of its libraries would start a D-Bus daemon.
      env: { HOME: this.directory, DBUS_SESSION_BUS_ADDRESS: 'disabled:' },
      readyLine: /(Vault server started)/,
      logFile: join(this.directory, 'log'),
    });
  }

  async unseal(): Promise<void> {
    await this.call('sys/unseal', { key: this.#unsealKey });
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.signal(signal);
  }

  async kill(): Promise<void> {
    await this.#process?.kill('SIGKILL');
  }

  async remove(): Promise<void> {
    await this.kill();
    await this.#agent.close();
    await rm(this.directory, { recursive: true });
  }

  /** Calls the API with the root token. */
  async call(
    path: string,
    body?: object,
    method: 'GET' | 'POST' | 'DELETE' = body ? 'POST' : 'GET',
  ): Promise<Answer> {
    const answer = await request(`${this.url}/v1/${path}`, {
      method,
      dispatcher: this.#agent,
      headers: { 'x-vault-token': this.#rootToken },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await answer.body.text();
    if (answer.statusCode >= 300)
      throw new Error(`Vault answered ${path} with ${answer.statusCode}: ${text}`);
    return JSON.parse(text === '' ? '{}' : text) as Answer;
  }

  /** Creates a key that can be deleted, and restored from a backup. */
  async createKey(name: string): Promise<void> {
    await this.call(`transit/keys/${name}`, {
      derived: true,
      exportable: true,
      allow_plaintext_backup: true,
    });
    await this.call(`transit/keys/${name}/config`, { deletion_allowed: true });
  }

  /** Deletes a key, and returns the function that restores it. */
  async deleteKey(name: string): Promise<() => Promise<unknown>> {
    const { backup } = (await this.call(`transit/backup/${name}`)).data;
    await this.call(`transit/keys/${name}`, undefined, 'DELETE');
    return () => this.call(`transit/restore/${name}`, { backup, force: true });
  }

  async setPolicy(more = ''): Promise<void> {
    await this.call('sys/policies/acl/s3d', { policy: `${gatewayPolicy}${more}` });
  }

  async createToken(options: object): Promise<string> {
    return (await this.call('auth/token/create', { policies: ['s3d'], ...options })).auth.client_token;
  }

  /** Replaces a private file in Vault's folder, and returns its path. */
  async write(name: string, text: string): Promise<string> {
    const path = join(this.directory, name);
    await writeFile(`${path}.new`, text, { mode: 0o600 });
    await rename(`${path}.new`, path);
    return path;
  }

  /** Returns the table `[vault]` of a key file. Without `auth`, it logs in with a token that has the policy. */
  table(settings: Readonly<Record<string, string | number>> = {}): string {
    const all = {
      address: this.url,
      ca_file: join(this.directory, 'ca.pem'),
      cache_ttl: '1s',
      ...('auth' in settings ? {} : { token_file: join(this.directory, 'token') }),
      ...settings,
    };
    const lines = Object.entries(all).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`);
    return `[vault]\n${lines.join('')}`;
  }
}

/** Returns a key file without `[vault]`. `keys` has the current key of each ID, followed by the previous ones. */
export function keyFile(
  active: string,
  keys: Readonly<Record<string, readonly [string, ...string[]]>>,
  accounts: Readonly<Record<string, readonly string[]>> = {},
): string {
  const tables = Object.entries(keys).map(([id, [key, ...previous]]) => {
    const limit = id in accounts ? `accounts = ${JSON.stringify(accounts[id])}\n` : '';
    return `[[keys]]\nid = "${id}"\nkey = "${key}"\nprevious = ${JSON.stringify(previous)}\n${limit}`;
  });
  return `active = "${active}"\n${tables.join('')}`;
}
