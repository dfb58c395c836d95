/** Commands that name a store, and that wait for it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../base/text/error_causes.ts';
import { readKey, say, type Call, type Command } from './command.ts';
import { changeAliases, requireAlias } from './config.ts';
import { connect, senderFor } from './connection.ts';

export const aliasCommands: readonly Command[] = [
  {
    names: ['alias set', 'config host add'],
    usage: 'ALIAS URL [KEY] [SECRET] [API]',
    flags: ['api=', 'path=', 'lookup='],
    run: async (call) => {
      const [given = '', url = '', ...rest] = call.args;
      const name = given.replace(/\/$/, '');
      if (!/^[a-z][\w-]*$/i.test(name)) throw new Error(`'${name}' can't be the name of an alias`);
      if (!/^https?:\/\/[^/@]+\/?$/.test(url))
        throw new Error('the URL must be http://HOST:PORT, or https://');
      const alias = { url, ...(await readKey(rest.slice(0, 2))) };
      // MinIO's client asks the store only to learn its kind of signature. Loops that wait for the store rely on that.
      if (!call.has('api') && alias.accessKey !== '') await connect(call, alias);
      await changeAliases(call, (aliases) => aliases.set(name, alias));
      say(`The alias ${name} is set.`);
    },
  },
  {
    names: ['alias remove', 'alias rm', 'config host remove', 'config host rm'],
    usage: 'ALIAS',
    run: (call) =>
      changeAliases(call, (aliases) => {
        if (!aliases.delete(call.args[0] ?? '')) throw new Error('there is no such alias');
      }),
  },
  {
    names: ['ready'],
    usage: 'ALIAS',
    flags: ['cluster-read'],
    run: (call) => awaitHealth(call, call.has('cluster-read') ? 'cluster/read' : 'cluster'),
  },
  {
    names: ['ping'],
    usage: 'ALIAS',
    flags: ['count=,c', 'exit,x'],
    run: async (call) => {
      for (let left = Number(call.text('count') ?? 1); left > 1 && !call.has('exit'); left--)
        await awaitHealth(call, 'live');
      await awaitHealth(call, 'live');
    },
  },
];

async function awaitHealth(call: Call, check: string): Promise<void> {
  const [name = ''] = call.args;
  const alias = await requireAlias(call, name);
  const send = await senderFor(call, alias);
  const request = {
    origin: new URL(alias.url),
    method: 'GET',
    path: `/minio/health/${check}`,
    headers: {},
    body: undefined,
  };
  const endMs = performance.now() + 60_000;
  for (;;) {
    const answer = await send({ ...request, signal: AbortSignal.timeout(5000) }).then(
      (response) => `status ${response.resume().statusCode}`,
      messageOf,
    );
    if (answer === 'status 200') break;
    if (performance.now() > endMs) throw new Error(`${alias.url} is not ready after a minute: ${answer}`);
    await sleep(250);
  }
  say(`The cluster '${name}' is ready`);
}
