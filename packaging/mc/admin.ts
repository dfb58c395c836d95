/** Commands for MinIO's admin API. */
import { deriveKey, newStart, openBody, sealBody } from '../../admin/minio/sealed_format.ts';
import { BucketClient, type BucketCall } from '../../s3/client/bucket_client.ts';
import { RequestError } from '../../s3/client/errors.ts';
import { readDocument, readKey, say, type Call, type Command } from './command.ts';
import { requireAlias } from './config.ts';
import { connect, unless } from './connection.ts';

interface AdminCall {
  readonly route: `${BucketCall['method']} ${string}`;
  readonly query?: BucketCall['query'];
  readonly text?: string;
  /** A body that is sent encrypted. */
  readonly sealed?: object;
  readonly isAnswerSealed?: boolean;
}

/** Returns a command whose first argument is an alias, and that prints the answer of one call as JSON. */
function command(
  line: Omit<Command, 'run'>,
  callOf: (args: readonly string[], call: Call) => AdminCall | Promise<AdminCall>,
): Command {
  return {
    ...line,
    names: line.names.map((name) => `admin ${name}`),
    run: async (call) => {
      const asked = await callOf(call.args.slice(1), call);
      say((await unless(['XMinioAdminPolicyChangeAlreadyApplied'], send(call, asked))) || 'Done.');
    },
  };
}

export const adminCommands: readonly Command[] = [
  command({ names: ['info'], usage: 'ALIAS' }, () => ({ route: 'GET info' })),
  command({ names: ['user add'], usage: 'ALIAS [KEY] [SECRET]' }, async (args) => {
    const { accessKey, secretKey } = await readKey(args);
    return { route: 'PUT add-user', query: { accessKey }, sealed: { secretKey, status: 'enabled' } };
  }),
  command({ names: ['user info'], usage: 'ALIAS USER' }, ([accessKey]) => ({
    route: 'GET user-info',
    query: { accessKey },
  })),
  command({ names: ['user list', 'user ls'], usage: 'ALIAS' }, () => ({
    route: 'GET list-users',
    isAnswerSealed: true,
  })),
  command(
    {
      names: ['user svcacct add', 'accesskey create'],
      usage: 'ALIAS [USER]',
      flags: ['access-key=', 'secret-key=', 'policy=', 'name=', 'description='],
    },
    async ([targetUser], { text }) => {
      const file = text('policy');
      const policy: unknown = file === undefined ? undefined : JSON.parse(await readDocument(file));
      const key = { accessKey: text('access-key'), secretKey: text('secret-key') };
      const sealed = { ...key, targetUser, policy, name: text('name'), description: text('description') };
      return { route: 'PUT add-service-account', sealed, isAnswerSealed: true };
    },
  ),
  command({ names: ['user svcacct info', 'accesskey info'], usage: 'ALIAS KEY' }, ([accessKey]) => ({
    route: 'GET info-service-account',
    query: { accessKey },
    isAnswerSealed: true,
  })),
  command({ names: ['group add'], usage: 'ALIAS GROUP USER...' }, ([group, ...members]) => ({
    route: 'PUT update-group-members',
    text: JSON.stringify({ group, members, isRemove: false }),
  })),
  command(
    { names: ['policy create', 'policy add'], usage: 'ALIAS NAME FILE' },
    async ([name, file = '']) => ({
      route: 'PUT add-canned-policy',
      query: { name },
      text: await readDocument(file),
    }),
  ),
  command({ names: ['policy info'], usage: 'ALIAS NAME' }, ([name]) => ({
    route: 'GET info-canned-policy',
    query: { name },
  })),
  command(
    { names: ['policy attach'], usage: 'ALIAS POLICY...', flags: ['user=,u', 'group=,g'] },
    (policies, { text }) => ({
      route: 'POST idp/builtin/policy/attach',
      sealed: { policies, user: text('user'), group: text('group') },
      isAnswerSealed: true,
    }),
  ),
  command(
    { names: ['policy set'], usage: 'ALIAS POLICY user=NAME|group=NAME' },
    ([policyName, holder = '']) => {
      const [, kind, userOrGroup] = /^(user|group)=(.+)$/.exec(holder) ?? [];
      if (kind === undefined) throw new Error(`'${holder}' is neither user=NAME nor group=NAME`);
      return {
        route: 'PUT set-user-or-group-policy',
        query: { policyName, userOrGroup, isGroup: String(kind === 'group') },
      };
    },
  ),
];

async function send(
  call: Call,
  { route, query = {}, text = '', sealed, isAnswerSealed }: AdminCall,
): Promise<string> {
  const access = await connect(call, await requireAlias(call, call.args[0] ?? ''));
  const [method, path] = route.split(' ') as [BucketCall['method'], string];
  const start = newStart();
  const keyOf = (bytes: Buffer): Promise<Buffer> => deriveKey(bytes, access.secretAccessKey);
  const body =
    sealed === undefined
      ? Buffer.from(text)
      : sealBody(Buffer.from(JSON.stringify(sealed)), { start, key: await keyOf(start) });
  const client = new BucketClient({ ...access, region: '' }, 'minio');
  const answer = await client.exchange({ method, key: `admin/v3/${path}`, query, body });
  if (answer.status < 300)
    return String(isAnswerSealed === true ? openBody(answer.body, await keyOf(answer.body)) : answer.body);
  const refusal = String(answer.body);
  const { Code: code = `status ${answer.status}`, Message: message = refusal } = (
    refusal.startsWith('{') ? JSON.parse(refusal) : {}
  ) as Record<string, string>;
  throw new RequestError(`${message} (${code})`, { code, isTransient: false });
}
