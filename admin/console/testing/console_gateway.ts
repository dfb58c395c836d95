import { randomBytes } from 'node:crypto';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { Hono } from 'hono';
import { LoginThrottle } from '../../../base/http/login_throttle.ts';
import { refreshLastingKeys } from '../../../iam/login/lasting_keys.ts';
import { Passwords } from '../../../iam/login/passwords.ts';
import { ProviderError } from '../../../iam/providers/errors.ts';
import type { ExternalIdentity, User } from '../../../iam/store/entities.ts';
import { memoryDirectory, testActor } from '../../../iam/testing/memory_directory.ts';
import { answerErrors } from '../../http/errors.ts';
import { Sessions } from '../../http/sessions.ts';
import type { AdminEnv, AdminOptions } from '../../options.ts';
import { consoleApplication } from '../application.ts';
import type { ConsoleOptions } from '../options.ts';

export const accountId = '111111111111';
export const password = 'correct horse';

export interface Answer {
  readonly status: number;
  readonly json: Record<string, unknown>;
  /** Headers that continue the session, if this answer began one. */
  readonly session: Record<string, string>;
}

/** Returns the console's routes over rows in memory, with a clock to set and providers that vouch for `person`. */
export function consoleGateway() {
  const world = {
    nowMs: Date.UTC(2030, 0, 1),
    person: {
      provider: 'corp',
      subject: 'u1',
      displayName: 'Ann',
      admin: false,
      policies: ['AmazonS3ReadOnlyAccess'],
      groups: [],
      context: {},
    } as ExternalIdentity,
    providers: new Set(['corp']),
    s3App: undefined as ReturnType<ConsoleOptions['s3App']>,
  };
  const clock = (): number => world.nowMs;
  const clusterSecret = randomBytes(32);
  const parts = memoryDirectory({ clock, clusterSecret, hasProvider: (name) => world.providers.has(name) });
  const { directory, credentials, state, sealer, sessions: temporary, log } = parts;
  const passwords = new Passwords({ ln: 4, p: 1 });
  const vouch = async () => {
    const person = { accountId, identity: world.person };
    await refreshLastingKeys(directory, person);
    return person;
  };
  const providers: ConsoleOptions['providers'] = {
    choices: () => [],
    beginLogin: async (provider, redirectUri) => ({
      url: redirectUri,
      pending: { provider, redirectUri, state: 's', nonce: 'n', verifier: 'v' },
    }),
    finishLogin: vouch,
    verifyPassword: (login) =>
      login.password === password ? vouch() : Promise.reject(new ProviderError('WrongPassword', 'wrong')),
  };
  const sessions = new Sessions({ clusterSecret, credentials, state, clock });
  const record = (fields: object): void => void log.push(fields);
  const failedLogins: string[] = [];
  const options = {
    onFailedLogin: (reason: string) => failedLogins.push(reason),
    logger: { info: record, warn: record, error: record },
    region: 'r',
    console: {
      ...{ sessions, credentials, directory, passwords, providers, temporary, sealer, clock },
      ownHosts: ['console.example'],
      s3App: () => world.s3App,
      s3Listener: { port: 1, tls: true },
    } satisfies ConsoleOptions,
  } as unknown as AdminOptions;
  const app = new Hono<AdminEnv>()
    .route('/', consoleApplication(options, new LoginThrottle(clock)))
    .onError(answerErrors(options.logger));

  async function call(line: string, headers: Record<string, string> = {}, body?: object): Promise<Answer> {
    const [method = '', path = ''] = line.split(' ');
    const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '192.0.2.1' });
    const incoming = Object.assign(new IncomingMessage(socket), { headers });
    const request = { method, body: body === undefined ? null : JSON.stringify(body) };
    const answer = await app.request(`/console${path}`, request, {
      incoming,
      outgoing: new ServerResponse(incoming),
    });
    const json = (await answer.json()) as Answer['json'];
    const cookie = answer.headers.get('set-cookie')?.split(';')[0] ?? '';
    return { status: answer.status, json, session: { cookie, 'x-csrf-token': String(json['csrf_token']) } };
  }

  return {
    ...parts,
    world,
    console: options.console,
    failedLogins,
    call,
    signIn: (login: object) => call('POST /session', {}, login),
    /** Adds a user who has `password`. */
    async addUser(
      name: string,
      { mustChange = false, ...fields }: Partial<User> & { mustChange?: boolean } = {},
    ) {
      const loginProfile = { hash: await passwords.hash(password), mustChange, createdMs: 0 };
      const user = { kind: 'user', accountId: fields.accountId ?? accountId, name } as const;
      await directory.change(testActor, (change) => change.create(user, { ...fields, loginProfile }));
    },
    editUser: (name: string, edit: (user: User) => Partial<User>) =>
      directory.change(testActor, (change) => change.update({ kind: 'user', accountId, name }, edit)),
  };
}
