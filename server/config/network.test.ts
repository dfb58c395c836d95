import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { refuseExampleKeys } from '../process/credentials.ts';
import type { Config } from './config.ts';
import { parseFlags } from './flags.ts';
import { loadConfig } from './load.ts';
import { adminUsesTls } from './roles.ts';

async function load(text: string, ...argv: readonly string[]): Promise<Config> {
  const directory = await mkdtemp(join(tmpdir(), 's3d-network-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, 'c.toml');
  await writeFile(file, `version = "1.0"\nbase_path = "${directory}"\n${text}`);
  return loadConfig(file, parseFlags(argv, {}));
}

test('tls is a boolean or a table', async () => {
  expect(await load('')).toMatchObject({ tls: true, public_certificates: [] });
  expect(await load('tls = true')).toMatchObject({ tls: true, public_certificates: [] });
  expect(await load('tls = false')).toMatchObject({ tls: false, public_certificates: [] });
  const config = await load('[tls]\ncert = "a"\nkey = "/b"\n[[tls.certificates]]\ncert = "/c"\nkey = "/d"');
  expect(config).toMatchObject({
    tls: true,
    public_certificates: [
      { cert: join(config.base_path, 'a'), key: '/b' },
      { cert: '/c', key: '/d' },
    ],
  });
});

test.each([
  ['tls = "yes"', 'tls: expected true, false or a table'],
  ['[tls]\ncert = "a"', 'tls: expected both cert and key'],
  ['[tls]\ncerts = "a"', "tls.certs: unknown key; did you mean 'cert'?"],
  [
    '[[tls.certificates]]\ncert = "a"\nkey = "b"\nkeys = 1',
    "tls.certificates[0].keys: unknown key; did you mean 'key'?",
  ],
  ['[tls]\nca = "a"', 'tls: ca is the authority of cert'],
  ['[tls]\ncert = "~/a"\nkey = "b"', "tls.cert: '~/a' has a '~'"],
  ['[proxy]\ntrusted = ["10.0.0.0/33"]', 'proxy.trusted[0]: expected an IP address or a network'],
  ['[proxy]\ntrusted = ["proxy.test"]', 'proxy.trusted[0]: expected an IP address or a network'],
  ['[proxy]\ntrusted = ["::1", "0.0.0.0/0"]', 'proxy.trusted[1]: this would let every client choose'],
  ['[proxy]\nprotocol = true', 'proxy: protocol and headers need'],
  [
    '[proxy]\ntrusted = ["::1"]\nprotocol = true\nheaders = []',
    'proxy: with protocol = true no headers are read',
  ],
  ['[proxy]\ns3_url = "https://a/b"', 'proxy.s3_url: expected a URL without a path'],
  ['bind = "0.0.0.0:80"', 'bind: expected an IP address'],
])('refuses %j', async (text, message) => {
  await expect(load(text)).rejects.toThrow(message);
});

test('-bind replaces every bind, but leaves nodes on loopback there', async () => {
  const node = (id: number, place: string): string =>
    `[[nodes]]\nid = ${id}\nport = 1\npath = "a"\n${place}\n`;
  const text = `bind = "10.0.0.1"\n[rs]\ndata = 1\nparity = 0\n${node(0, 'host = "a.test"\nbind = "10.0.0.2"')}${node(1, 'host = "b.test"')}${node(2, 'host = "::1"')}`;
  const binds = ({ bind, nodes }: Config): unknown[] => [bind, ...nodes.map((one) => one.bind)];
  expect(binds(await load(text))).toEqual(['10.0.0.1', '10.0.0.2', undefined, undefined]);
  expect(binds(await load(text, '-bind', '::'))).toEqual(['::', '::', '::', undefined]);
  expect(parseFlags([], { BIND: 'of another program' }).bind).toBeUndefined();
  expect(() => parseFlags([], { S3D_BIND: 'a' })).toThrow("S3D_BIND: 'a' is not an IP address");
});

test('a loopback host is not taken for private if bind or a proxy exposes it', async () => {
  expect(adminUsesTls(await load('tls = false'))).toBe(false);
  expect(adminUsesTls(await load('tls = false\nbind = "0.0.0.0"'))).toBe(true);
  const { auth } = await loadConfig('config/dev.toml');
  const roles = { gateway: true, nodes: [], dbs: [], isWholeStore: false };
  const start = async (text: string): Promise<void> =>
    refuseExampleKeys({ ...(await load(text)), auth }, roles);
  await start('bind = "127.0.0.2"');
  await expect(start('bind = "::"')).rejects.toThrow('refused on ::');
  await expect(start('[proxy]\ntrusted = ["::1"]')).rejects.toThrow('refused on a gateway behind a proxy');
});
