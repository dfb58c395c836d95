import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';

const run = promisify(execFile);

it('ends a process with its exit code while a call on the thread pool hangs', async ({ signal }) => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-exit-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const pipe = join(directory, 'pipe');
  await run('mkfifo', [pipe]);
  // Opening a pipe waits for a writer. Calls begin in their order, so it has begun when `stat` returns.
  const script = `
    import { open, stat } from 'node:fs/promises';
    import { exitNow } from '${new URL('exit_now.ts', import.meta.url).href}';
    process.on('exit', () => console.log('last words'));
    open(${JSON.stringify(pipe)});
    await stat('.');
    process.exitCode = 7;
    exitNow();`;
  const ended = run(process.execPath, ['--input-type=module', '--eval', script], {
    signal,
    killSignal: 'SIGKILL',
  });
  await expect(ended).rejects.toMatchObject({ code: 7, stdout: 'last words\n' });
});
