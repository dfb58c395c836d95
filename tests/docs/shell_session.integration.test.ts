import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { CommandError, ShellSession, splitCommands } from './shell_session.ts';

let folder: string;
let session: ShellSession;
const read = (name: string): Promise<string> => readFile(join(folder, name), 'utf8');

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-docs-'));
  session = new ShellSession({ folder, stateFile: join(folder, 'state') });
});
afterEach(() => rm(folder, { recursive: true }));

/** Prints the ready line, and writes how it was ended; a second signal would be seen. */
const server = `
let signals = 0;
process.on('SIGTERM', () => {
  signals++;
  setImmediate(() => { require('fs').writeFileSync('ended', String(signals)); process.exit(Number(process.argv[2] ?? 0)); });
});
setInterval(() => undefined, 1000);
console.log('s3d ready https://127.0.0.1:1');`;

test('commands are lines, or what is complete', () => {
  expect(
    splitCommands(
      '# first\nmake run   # a server\n\necho a \\\n  b\nfor i in 1 2; do\n  echo $i\ndone\ncat <<X\nhello\nX\nls',
    ),
  ).toEqual([
    'make run   # a server',
    'echo a \\\n  b',
    'for i in 1 2; do\n  echo $i\ndone',
    'cat <<X\nhello\nX',
    'ls',
  ]);
});

test('a command sees the folder and the variables of the one before it', async () => {
  await session.run('mkdir "a b" && cd "a b"');
  await session.run(`NAME="it's"; export OTHER=1`);
  await session.run('echo "$NAME $OTHER" > found');
  expect(await read('a b/found')).toBe("it's 1\n");
});

test('a command that fails tells its output', async () => {
  const failure = session.run('echo before; false | cat; echo after');
  await expect(failure).rejects.toThrow('failed with exit code 1');
  await expect(failure).rejects.toSatisfy((error: CommandError) => error.output === 'before\n');
});

test.each(['node server.cjs', 'sh -c "node server.cjs; true"', 'node server.cjs &'])(
  'a server runs beside the next commands and gets one signal: %s',
  async (command) => {
    await writeFile(join(folder, 'server.cjs'), server);
    await session.run(command);
    await session.run('test ! -e ended');
    await session.end();
    expect(await read('ended')).toBe('1');
  },
);

test('a server that fails at its end fails the session', async () => {
  await writeFile(join(folder, 'server.cjs'), server);
  await session.run('node server.cjs 3');
  await expect(session.end()).rejects.toThrow('a server: failed with exit code 3');
});

test('a port that is taken is told in one line', async () => {
  const command = 'echo "Error: listen EADDRINUSE: address already in use 127.0.0.1:8443"; exit 1';
  await expect(session.run(command)).rejects.toThrow(/^127\.0\.0\.1:8443 is taken: /);
});
