import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { RunningStore } from './store.ts';

/** Share of the CPU time that each kind of work has, from 0 to 1. */
export type Bill = ReadonlyMap<string, number>;

interface Frame {
  readonly address: string;
  readonly name: string;
  readonly file: string;
}

const run = promisify(execFile);
const samplesPerSecond = 1999;
/** Address at which Go's linker puts the start of a program's file. */
const goBase = 0x400000;

/** Time in the kernel has the first kind that fits any function on the stack. */
const kernelKinds = Object.entries({
  'kernel: memory': /page_fault|sys_(?:mmap|munmap|madvise|mprotect|brk)/,
  'kernel: send': /sendmsg|sock_write_iter|sys_send/,
  'kernel: receive': /recvmsg|sock_read_iter|sys_recv/,
  'kernel: read files': /file_read_iter|cachestat/,
  'kernel: write files': /write_iter|fsync|fallocate/,
  'kernel: names of files': /path_|filename_|vfs_|fput|sys_(?:close|\w*stat)/,
  'kernel: wake-ups': /futex|poll|eventfd|schedule|nanosleep/,
  'kernel: other': /^/,
});

/** Other time has the first kind that fits the running function or its file. */
const programKinds = Object.entries({
  ciphers: /aes(?!hash)|gcm|ghash|chacha|poly1305/i,
  'hashes, checksums': /md5|sha256|sha1|crc32|crc64|highwayhash|xxh/i,
  'TLS without ciphers': /^(?:ssl|tls|evp|ossl|bio|crypto|openssl|wpacket)\d*_|TLSWrap|NodeBIO|crypto\/tls/i,
  copies: /mem(?:cpy|move|set|clr)|CopyBytes/i,
  'WebAssembly, erasure': /^JS:\S*-(?:turbofan|liftoff) |wasm-function|reedsolomon/,
  QUIC: /http3[^/]*\.node/,
  LevelDB: /classic-level/,
  allocation: /malloc|_int_free|^c?free |runtime\.(?:newobject|growslice|makeslice)/,
  'garbage collection':
    /Scaveng|Marking|MarkCompact|Sweep|Evacuat|[hH]eap::|runtime\.\S*(?:gc|scan|sweep|[sS]pan)/,
  compiler: /compiler::|maglev::|baseline::/,
  'JavaScript, Go': /Builtins_|v8::|\[JIT\]|perf-\d+\.map|^go /,
  other: /^/,
});

/**
 * Lets `perf` tell WebAssembly from JavaScript in the processes that start from now on. Each of them writes a map to /tmp,
 * and a log with its ID to the working directory. So this changes to a temporary directory, and removes the maps at the end.
 */
export function nameCompiledCode(directory: string): void {
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --perf-basic-prof-only-functions`;
  process.chdir(directory);
  process.prependOnceListener('exit', () => {
    for (const name of readdirSync(directory)) {
      const pid = /^isolate-\w+-(\d+)-v8\.log$/.exec(name)?.[1];
      if (pid !== undefined) rmSync(`/tmp/perf-${pid}.map`, { force: true });
    }
  });
}

/**
 * Samples the store with `perf` while `work` runs. Needs root.
 * @throws if `perf` can't record
 */
export async function billOf({ pids, directory }: RunningStore, work: () => Promise<unknown>): Promise<Bill> {
  const file = join(directory, 'perf.data');
  const flags = `-q -g -N -B --no-bpf-event -e cpu-clock -F ${samplesPerSecond} -p ${pids.join()}`.split(' ');
  // `perf` starts `cat` when it records, and ends with it. So the echo of a line says that the work can begin.
  const perf = spawn('perf', ['record', ...flags, '-o', file, 'cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(perf, 'close');
  perf.stdin.write('\n');
  await Promise.race([once(perf.stdout, 'data'), closed]);
  await work().finally(() => perf.stdin.end());
  await closed;
  if (perf.exitCode !== 0) throw new Error('perf could not record the store; it needs root');

  const stacks = await readStacks(file);
  const program = await readlink(`/proc/${pids[0]}/exe`);
  const nameless = stacks.flatMap(([top]) =>
    top?.file === program && top.name === '[unknown]' ? [top] : [],
  );
  const goNames = await goFunctions(program, nameless);
  const byKind = Map.groupBy(stacks, (stack) => {
    const [top] = stack;
    const [kinds, text] = top?.file.startsWith('[kernel')
      ? [kernelKinds, stack.flatMap((frame) => (frame.file === top.file ? [frame.name] : [])).join()]
      : [programKinds, (top && goNames.get(top)) ?? `${top?.name} ${top?.file}`];
    return kinds.find(([, pattern]) => pattern.test(text))?.[0] ?? '';
  });
  return new Map([...byKind].map(([kind, samples]) => [kind, samples.length / stacks.length]));
}

/** Returns the stack of each sample, with the running function first. */
async function readStacks(file: string): Promise<Frame[][]> {
  const flags = ['-F', 'ip,sym,dso', '--no-inline', '--max-stack', '24'];
  const { stdout } = await run('perf', ['script', '-i', file, ...flags], { maxBuffer: 2 ** 29 });
  const frameOf = (line: string): Frame => {
    const [nameAt, fileAt] = [line.indexOf(' ') + 1, line.lastIndexOf(' (')];
    return {
      address: line.slice(0, nameAt - 1),
      name: line.slice(nameAt, fileAt),
      file: line.slice(fileAt + 2, -1),
    };
  };
  const samples = stdout.split('\n\n').map((sample) => sample.trim());
  return samples.filter(Boolean).map((sample) => sample.split('\n').map((line) => frameOf(line.trim())));
}

/** Names frames of MinIO, which has no symbols, by the table that every Go program has. Empty for other programs. */
async function goFunctions(program: string, frames: readonly Frame[]): Promise<Map<Frame, string>> {
  const isGo = await run('go', ['version', '-m', program]).then(
    ({ stdout }) => stdout !== '',
    () => false,
  );
  if (!isGo) return new Map();
  const lookUp = run('go', ['tool', 'addr2line', program], { maxBuffer: 2 ** 29 });
  lookUp.child.stdin?.end(
    frames.map(({ address }) => `${(goBase + parseInt(address, 16)).toString(16)}\n`).join(''),
  );
  // Each address gets a line with its function and one with its source.
  const lines = (await lookUp).stdout.split('\n');
  return new Map(frames.map((frame, at) => [frame, `go ${lines[2 * at]}`]));
}
