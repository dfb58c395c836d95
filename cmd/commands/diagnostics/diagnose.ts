import { resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Header, Pax } from 'tar';
import type { DiagnosticReport } from '../../../admin/diagnostics/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { createFile } from '../../../base/files/durable_files.ts';
import type { Call } from '../../cli/call.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { readVersion } from '../../../server/version.ts';
import { askEach, Gateway, reportFailures } from './gateway.ts';

type Entry = readonly [path: string, text: string];

const blockBytes = 512;

/** `s3d admin diagnose`. The gateways leave out their secrets; this adds nothing but its own version. */
export async function diagnose(call: Call): Promise<number> {
  const time = new Date().toISOString();
  const folder = `s3d-diagnose-${time.replace(/[-:]|\.\d+/g, '')}`;
  const file = resolve(call.args[0] ?? `${folder}.tar.gz`);
  const asked = await askEach(await Gateway.select(call), (gateway) =>
    gateway.json<DiagnosticReport>('/diagnostics/report'),
  );
  reportFailures(call, asked);
  const gateways = asked.answers.map(({ gateway }) => gateway.name);
  const missing = asked.failures.map(({ gateway, error }) => ({ gateway: gateway.name, error: error.kind }));
  const entries: Entry[] = [
    ['summary.json', jsonText({ time, client_version: await readVersion(), gateways, missing })],
    ...asked.answers.flatMap(({ gateway, answer }) =>
      entriesOf(gateway.name.replace(/[^\w.-]/g, '_'), answer),
    ),
  ];
  const bytes = gzipSync(tarOf(entries.map(([path, text]) => [`${folder}/${path}`, text])));
  await writeNew(file, bytes);
  call.output.result({ file, bytes: bytes.length, gateways, missing }, [
    `wrote ${file} (${readableBytes(bytes.length)})`,
    'it has no secrets, but names of hosts, buckets, objects and access keys: read it before you share it',
  ]);
  return missing.length === 0 ? exitCodes.ok : exitCodes.failure;
}

function entriesOf(folder: string, report: DiagnosticReport): Entry[] {
  return [
    [`${folder}/config.json`, jsonText(report.config)],
    [`${folder}/system.json`, jsonText(report.system)],
    [`${folder}/status.json`, jsonText(report.status)],
    [`${folder}/metrics.txt`, report.metrics],
    [`${folder}/log.jsonl`, report.log.map((entry) => `${JSON.stringify(entry)}\n`).join('')],
  ];
}

function jsonText(value: object): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}

function tarOf(entries: readonly Entry[]): Buffer {
  const blocks = entries.flatMap(([path, text]) => {
    const body = Buffer.from(text);
    const file = { path, size: body.length, mtime: new Date() };
    const header = Buffer.alloc(blockBytes);
    const needsPax = new Header({ ...file, type: 'File', mode: 0o600, uid: 0, gid: 0 }).encode(header);
    const padding = Buffer.alloc((blockBytes - (body.length % blockBytes)) % blockBytes);
    return [...(needsPax ? [new Pax(file).encode()] : []), header, body, padding];
  });
  return Buffer.concat([...blocks, Buffer.alloc(2 * blockBytes)]);
}

/** Never replaces a file, and leaves no partial one. */
async function writeNew(file: string, bytes: Uint8Array): Promise<void> {
  await createFile(file, { content: bytes }).catch((error: unknown) => {
    const { code = String(error), syscall } = error as NodeJS.ErrnoException;
    if (syscall !== 'open') throw error;
    throw new UsageError(
      code === 'EEXIST' ? `${file} exists already` : `${file} can't be written (${code})`,
      { kind: 'usage' },
    );
  });
}
