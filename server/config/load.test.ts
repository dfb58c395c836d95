import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { withEmbeddedDatabase } from './embedded_database.ts';
import { parseFlags } from './flags.ts';
import { loadConfig } from './load.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-config-'));
});
afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function load(text: string): Promise<Awaited<ReturnType<typeof loadConfig>>> {
  const file = join(directory, 'c.toml');
  await writeFile(file, text);
  return loadConfig(file);
}

/** The message of the refusal, without the directory. */
async function refusal(text: string): Promise<string> {
  const error = await load(text).then(
    () => undefined,
    (reason: unknown) => reason as Error,
  );
  return (error?.message ?? 'accepted').replaceAll(`${directory}/`, '');
}

const node = (id: number, extra = ''): string =>
  `[[nodes]]\nid = ${id}\nhost = "127.0.0.1"\nport = ${9990 + id}\npath = "n${id}"\n${extra}`;

describe('loadConfig', () => {
  test.each(['cluster.toml', 'config/dev.toml', 'config/server.toml'])(
    '%s, as shipped, is valid and binds loopback',
    async (file) => {
      const config = await loadConfig(file);
      const hosts = [
        config.host,
        ...config.nodes.map((entry) => entry.host),
        ...config.db.map((entry) => entry.host),
      ];
      expect(new Set(hosts)).toEqual(new Set(['127.0.0.1']));
    },
  );

  test.each([
    ['zone = "a"\n', '', 'nodes.zone: missing in [[nodes]] id 1; give a zone to all nodes, or to none'],
    ['rack = "a"\n', 'rack = "b"\n', "nodes.rack: host '127.0.0.1' is in 'a' and 'b'"],
    ['zone = "a\\nb"\n', 'zone = "a\\nb"\n', 'nodes.zone: expected a name of 1 to 63'],
    [`rack = "${'r'.repeat(64)}"\n`, '', 'nodes.rack: expected a name of 1 to 63'],
    ['zone = "eu-1a"\nrack = "7"\n', 'zone = "eu-1a"\nrack = "7"\n', 'accepted'],
  ])('zones and racks: %j beside %j', async (first, second, outcome) => {
    const text = `version = "1.0"\n[rs]\ndata=1\nparity=1\n${node(0, first)}${node(1, second)}`;
    expect(await refusal(text)).toContain(outcome);
  });

  test('paths are below base_path, an absolute one stays', async () => {
    const config = await load(
      `version = "1.0"\nbase_path = "/srv/s3"\n[cluster]\nsecret_file = "/etc/secret"\n[rs]\ndata=1\nparity=0\n${node(0)}`,
    );
    expect(config.nodes[0]?.path).toBe('/srv/s3/n0');
    expect(config.cluster.secret_file).toBe('/etc/secret');
  });

  test('-port moves the databases only if one process runs all nodes, the one that s3d adds included', async () => {
    const database = (id: number, port: number): string =>
      `[[db]]\nid = ${id}\nhost = "127.0.0.1"\nport = ${port}\npath = "d${id}"\naccess_key_id = "k"\nsecret_access_key = "s"\n`;
    const top = 'version = "1.0"\nport = 8443\n[rs]\ndata=1\nparity=0\n';
    const ports = async (text: string, ...argv: readonly string[]): Promise<readonly number[]> => {
      const file = join(directory, 'c.toml');
      await writeFile(file, `${top}${text}`);
      const flags = parseFlags(['-backend', 'distributed', '-config', file, ...argv], {});
      const config = withEmbeddedDatabase(flags, await loadConfig(file, flags));
      return [config.port, ...config.db.flatMap((db) => [db.port, db.raft_port])];
    };
    expect(await ports(node(0))).toEqual([8443, 6660, 7660]);
    expect(await ports(node(0), '-port', '8543')).toEqual([8543, 6760, 7760]);
    const own = node(0) + database(1, 6001);
    expect(await ports(own, '-port', '8343')).toEqual([8343, 5901, 6901]);
    expect(await ports(node(0) + database(1, 9980), '-port', '8453')).toEqual([8453, 9990, 10990]);
    for (const real of [['-node', '0'], ['-db'], ['-db-node', '1']]) {
      expect(await ports(own, '-port', '8543', ...real)).toEqual([8543, 6001, 7001]);
    }
    expect(await ports(node(0), '-port', '80')).toEqual([80, 62809, 63809]);
  });

  const noBreak = 'a no-break space (U+00A0); remove it or type a plain space';
  test.each([
    ['port =\u00a09000', `line 2 has ${noBreak}`],
    ['\u00a0\u00a0port = 9000', `line 2 has ${noBreak}`],
    ['port = 9000\u200b', 'line 2 has an invisible character (U+200B); remove it'],
    ['region = “eu”', 'line 2 has a typographic quote (U+201C); type " instead'],
    ['port ＝ 9000', 'line 2 has a full-width character (U+FF1D); type it in ASCII'],
    ['host = "localhost\u00a0"', `nor a host name; it has ${noBreak}`],
    ['```', 'line 2 has the ``` of Markdown'],
    ['backend = "filesystem\u00a0"', `the value has ${noBreak}`],
    ['[[auth]]\n"access–key" = "k"', 'it has a typographic dash (U+2013); type - instead'],
  ])('the pasted character in %j is named', async (line, cause) => {
    expect(await refusal(`version = "1.0"\n${line}\n`)).toContain(cause);
  });

  test('such characters in strings and comments are not blamed for another mistake', async () => {
    expect(await refusal('region = "a\u00a0b" x # “c”\n')).toMatch(/^c.toml:1:\d+: not valid TOML: [^+]*$/);
  });

  test.each([
    ['', 'version: the key is missing; expected "1.0"'],
    ['version = "1.0"\n[rs]\ndata = 2', 'rs.parity: the key is missing; expected a number'],
    [
      `version = "1.0"\n${node(0).replace('host', '# host')}`,
      'nodes[0].host: the key is missing; expected text in quotes',
    ],
  ])('a key that is missing in %j is named', async (text, problem) => {
    expect(await refusal(text)).toBe(`c.toml: ${problem}`);
  });

  test('a file in another encoding is refused with its line, a byte-order mark is not', async () => {
    const text = 'version = "1.0"\nbase_path = "Zürich"\n';
    const refused = async (bytes: Buffer): Promise<string> => {
      await writeFile(join(directory, 'c.toml'), bytes);
      const outcome = await loadConfig(join(directory, 'c.toml')).catch((error: unknown) => error as Error);
      return 'message' in outcome ? outcome.message.replace(`${directory}/`, '') : outcome.base_path;
    };
    const advice = 'not UTF-8; save the file as UTF-8';
    expect(await refused(Buffer.from(text, 'latin1'))).toBe(`c.toml:2: ${advice}`);
    expect(await refused(Buffer.from(`\uFEFF${text}`, 'utf16le'))).toBe(`c.toml:1: ${advice}`);
    expect(await refused(Buffer.from('version = "1.0"\n', 'utf16le'))).toBe(`c.toml:1: ${advice}`);
    expect(await refused(Buffer.from(`\uFEFF${text}`))).toMatch(/\/Zürich$/);
  });

  test('a path for a shell is refused, unless there is a directory with this very name', async () => {
    const advice = "has a '~' or a variable, which only shells expand; write the whole path";
    const top = `version = "1.0"\nbase_path = "${directory}"\n`;
    expect(await refusal('version = "1.0"\nbase_path = "~/data"')).toBe(
      `c.toml: base_path: '~/data' ${advice}`,
    );
    const bucket = (path: string): string => `[[buckets]]\nname = "photos"\npathname = "${path}"\n`;
    for (const path of ['~', '~ann/x', '$HOME/x', '/srv/${NAME}/x', '%USERPROFILE%/x']) {
      expect(await refusal(top + bucket(path))).toBe(`c.toml: buckets[0].pathname: '${path}' ${advice}`);
    }
    const file = join(directory, 'c.toml');
    await expect(loadConfig(file, { basePath: '~/data' })).rejects.toThrow(`-base-path: '~/data' ${advice}`);
    for (const path of ['a~b', '/srv/100%', 'cash$']) {
      expect(await refusal(top + bucket(path))).toBe('accepted');
    }
    await mkdir(join(directory, '~'));
    expect((await load(top + bucket('~/x'))).buckets[0]?.pathname).toBe(join(directory, '~/x'));
  });

  test('a domain is a name alone', async () => {
    const advice = 'expected a name such as "s3.example.com", without scheme, port or star';
    for (const wrong of ['https://s3.test', 's3.test:8443', '*.s3.test', '.s3.test', 's3.test/']) {
      expect(await refusal(`version = "1.0"\ndomain = "${wrong}"`)).toBe(`c.toml: domain: ${advice}`);
      const website = `version = "1.0"\nwebsite.domain = "${wrong}"`;
      expect(await refusal(website)).toBe(`c.toml: website.domain: ${advice}`);
    }
    for (const right of ['', 'localhost', 'S3.example.com', 'my_store.internal']) {
      expect((await load(`version = "1.0"\ndomain = "${right}"`)).domain).toBe(right);
    }
  });

  test('units become bytes and milliseconds', async () => {
    const config = await load('version = "1.0"\n[repair]\nrate = "1.5MiB/s"\n[gc]\ndelay = "90s"\n');
    expect(config.repair.rate).toBe(1_572_864);
    expect(config.gc.delay).toBe(90_000);
    const none = await load('version = "1.0"\n[objects]\ninline = 0\n[gc]\nkeep_for_backup = 0\n');
    expect([none.objects.inline, none.gc.keep_for_backup]).toEqual([0, { bytes: 0 }]);
  });

  test.each([
    ['version = "1.0"\nregin = "x"', "c.toml: regin: unknown key; did you mean 'region'?"],
    ['version = "1.0"\n[rs]\ndta = 3\nparity = 2', "rs.dta: unknown key; did you mean 'data'?"],
    [
      'version = "1.0"\n[[auth]]\nacces_key_id = "k"',
      "auth[0].acces_key_id: unknown key; did you mean 'access_key_id'?",
    ],
    ['version = "1.0"\nzzz = 1', 'zzz: unknown key; the keys here are version, backend, initial_dialect'],
    ['version = "2.0"', 'version: invalid input: expected "1.0"'],
    ['version = "1.0"\nport = "8443"', 'port: invalid input: expected number, received string'],
    ['version = "1.0"\n[gc]\ndelay = "soon"', 'gc.delay: expected a duration such as "1h" or "30s"'],
    ['version = "1.0"\n[gc]\ndelay = 90', 'gc.delay: expected a duration such as "1h" or "30s"'],
    ['version = "1.0"\n[objects]\ninline = 4096', 'objects.inline: expected a size such as "4KiB" or "0"'],
    ['version = "1.0"\n[objects]\ninline = "1000KiB"', 'objects.inline: expected at most "64KiB"'],
    ['version = "1.0"\nport = ', 'c.toml:2:8: not valid TOML'],
    [`version = "1.0"\n${node(1)}${node(2)}`, 'rs: data + parity is 5, but there are 2 [[nodes]]'],
    [`version = "1.0"\n[rs]\ndata=1\nparity=1\n${node(1)}${node(1)}`, 'nodes: id 1 is given twice'],
    [
      'version = "1.0"\n[[buckets]]\nname = "x"\npathname = "/srv"',
      "buckets: name 'x' is no bucket's name; expected 3 to 63 of a-z, 0-9, '-' and '.'",
    ],
    ['version = "1.0"\nhost = "not a host"', "host: 'not a host' is neither an IP address nor a host name"],
    [
      'version = "1.0"\n[encryption]\nkey_file = "k"\nkey_command = ["pass", "show", "s3d"]',
      'encryption: key_file and key_command are both given',
    ],
    [
      'version = "1.0"\n[encryption]\nkey_command = "pass"',
      'encryption.key_command: invalid input: expected array',
    ],
    ['version = "1.0"\n[compression]\nalgorithm = "xz"', 'compression.algorithm: invalid option'],
    [
      `version = "1.0"\n${node(1, 'require_mark = "yes"')}`,
      'nodes[0].require_mark: invalid input: expected boolean, received string',
    ],
  ])('refuses %j: %s', async (text, message) => {
    expect(await refusal(text)).toContain(message);
  });

  test('a file that is not there', async () => {
    await expect(loadConfig(join(directory, 'none.toml'))).rejects.toThrow(
      "the config file can't be read (ENOENT); give one with -config FILE",
    );
  });
});
