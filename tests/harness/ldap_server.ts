/** Debian's slapd on loopback, with a few people and groups. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, globSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { freePorts } from '../../base/testing/free_ports.ts';
import { createAuthority, issueCertificate } from '../../server/certificates/authority.ts';
import { install, installDebian } from '../e2e/programs.ts';
import { ServerProcess } from './server_process.ts';

const base = 'dc=example,dc=com';
export const ldapNames = {
  people: `ou=people,${base}`,
  groups: `ou=groups,${base}`,
  lookupDn: `cn=s3d,${base}`,
  lookupPassword: 'password-for-lookups',
};

/** Each has the password `password-of-NAME`. The DN of `dan` needs escapes, both as a DN and in a filter. */
const people = { ann: 'uid=ann', bob: 'uid=bob', eve: 'uid=eve', dan: String.raw`cn=Doe\, Dan (*)` };
const groups = { analysts: [people.ann, people.dan], 'storage-admins': [people.bob], canteen: [people.eve] };

const entries = [
  `dn: ${base}\nobjectClass: dcObject\nobjectClass: organization\no: Example`,
  `dn: ${ldapNames.lookupDn}\nobjectClass: person\nsn: s3d\nuserPassword: ${ldapNames.lookupPassword}`,
  ...[ldapNames.people, ldapNames.groups].map((dn) => `dn: ${dn}\nobjectClass: organizationalUnit`),
  ...Object.entries(people).map(
    ([name, rdn]) =>
      `dn: ${rdn},${ldapNames.people}\nobjectClass: inetOrgPerson\nuid: ${name}\ncn: ${name}\nsn: Doe\nuserPassword: password-of-${name}`,
  ),
  ...Object.entries(groups).map(([name, members]) =>
    [
      `dn: cn=${name},${ldapNames.groups}`,
      'objectClass: groupOfNames',
      ...members.map((rdn) => `member: ${rdn},${ldapNames.people}`),
    ].join('\n'),
  ),
];

/** Returns the DN of one of many groups. Their names can't be compressed, like those that programs make. */
export function teamDn(at: number): string {
  return `cn=${createHash('sha256').update(String(at)).digest('hex').slice(0, 32)},${ldapNames.groups}`;
}

interface SlapdOptions {
  /** For each number N, adds the person `inN`, who is in the first N groups of `teamDn`. */
  readonly groupCounts?: readonly number[];
  /** Lines of slapd.conf, before the rule on access. */
  readonly settings?: readonly string[];
}

function teamEntries(counts: readonly number[]): string[] {
  const dn = (count: number): string => `uid=in${count},${ldapNames.people}`;
  return [
    ...counts.map(
      (count) =>
        `dn: ${dn(count)}\nobjectClass: inetOrgPerson\ncn: Jo\nsn: Roe\nuserPassword: password-of-in${count}`,
    ),
    ...Array.from({ length: Math.max(0, ...counts) }, (_, at) =>
      [
        `dn: ${teamDn(at)}\nobjectClass: groupOfNames`,
        ...counts.filter((count) => at < count).map((count) => `member: ${dn(count)}`),
      ].join('\n'),
    ),
  ];
}

const root = resolve(import.meta.dirname, '../../artifacts/clients/slapd');
/** Only root can install what is missing. For other users, `make clients` must have run. */
export const canRunSlapd = process.getuid?.() === 0 || existsSync(root);

/** Unpacks the package, because its installation would start a daemon. */
export async function unpackSlapd(): Promise<void> {
  await installDebian(['ldap-utils', 'libltdl7', 'libodbc2', 'libwrap0']);
  if (existsSync(root)) return;
  const script = `[ -d "$1" ] && exit
    mkdir -p "$1.part" && cd "$1.part" && { apt-get download -qq slapd || { apt-get update -qq && apt-get download -qq slapd; }; } &&
    dpkg-deb -x slapd_*.deb . && mv "$1.part" "$1"`;
  await install('sh', '-c', script, 'sh', root);
}

/** Writes the config, the data and the certificates of a server. Returns its program with the first arguments. */
export async function prepareSlapd(
  folder: string,
  { groupCounts = [], settings = [] }: SlapdOptions = {},
): Promise<{ command: string; args: string[]; caFile: string }> {
  await unpackSlapd();
  const nowMs = Date.now();
  const authority = await createAuthority({ clusterId: 'ldap', nowMs });
  const pair = await issueCertificate(authority, { names: ['127.0.0.1'], nowMs });
  const config = [
    ...['core', 'cosine', 'inetorgperson'].map((name) => `include ${root}/etc/ldap/schema/${name}.schema`),
    ...[`modulepath ${root}/usr/lib/ldap`, 'moduleload back_mdb'],
    ...[`TLSCertificateFile ${folder}/cert.pem`, `TLSCertificateKeyFile ${folder}/key.pem`],
    // As in Active Directory, a bind with a DN and an empty password succeeds.
    'allow bind_anon_dn',
    ...['database mdb', `suffix ${base}`, `directory ${folder}/data`, 'dbnosync'],
    ...settings,
    `access to * by dn.exact="${ldapNames.lookupDn}" read by * auth`,
  ];
  const files = {
    'slapd.conf': config.join('\n'),
    'data.ldif': [...entries, ...teamEntries(groupCounts)].join('\n\n'),
    'ca.pem': authority.certificatePem,
    'cert.pem': pair.certificatePem,
    'key.pem': pair.privateKeyPem,
  };
  await mkdir(join(folder, 'data'), { recursive: true });
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), `${text}\n`);
  const [library = ''] = globSync(`${root}/usr/lib/*/libslapi*`);
  const program = [`LD_LIBRARY_PATH=${dirname(library)}`, join(root, 'usr/sbin/slapd')];
  const args = ['-f', join(folder, 'slapd.conf')];
  execFileSync('env', [...program, '-T', 'add', ...args, '-l', join(folder, 'data.ldif')], { stdio: 'pipe' });
  return { command: 'env', args: [...program, ...args, '-d', 'none'], caFile: join(folder, 'ca.pem') };
}

export interface LdapServer extends AsyncDisposable {
  readonly url: string;
  readonly ldapsUrl: string;
  readonly caFile: string;
}

export async function startSlapd(options: SlapdOptions = {}): Promise<LdapServer> {
  const folder = await mkdtemp(join(tmpdir(), 's3d-slapd-'));
  const { command, args, caFile } = await prepareSlapd(folder, options);
  const [plain, secure] = await freePorts(2);
  const [url, ldapsUrl] = [`ldap://127.0.0.1:${plain}`, `ldaps://127.0.0.1:${secure}`];
  const server = await ServerProcess.start({
    name: 'slapd',
    command,
    // It logs "slapd starting" before it listens. Only the log of connections shows that its loop runs.
    args: [...args, '-d', 'conns', '-h', `${url} ${ldapsUrl}`],
    readyLine: /(daemon: \w+: listen=)/,
    logFile: join(folder, 'log'),
  });
  return {
    url,
    ldapsUrl,
    caFile,
    async [Symbol.asyncDispose]() {
      await server.kill('SIGKILL');
      await rm(folder, { recursive: true });
    },
  };
}
