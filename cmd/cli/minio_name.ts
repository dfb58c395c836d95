/** What changes if the program is installed under the name `minio`. */
import { join } from 'node:path';
import type { Environment } from './call.ts';

/** `bin/s3d` and the single executable set this variable at each start, so it can't be inherited. */
export function isNamedMinio(env: Environment): boolean {
  return env['S3D_INVOKED_AS'] === 'minio';
}

const globalSwitch = /^--?(?:quiet|anonymous|json|compat|no-compat)(?:=(?:true|false))?$/;
const globalFolder = /^--?(certs-dir|S|config-dir|C)(?:=(.*))?$/s;

/** Returns the arguments of s3d for those of MinIO, whose global flags may also stand before `server`. */
export function fromMinioArguments(argv: readonly string[]): readonly string[] {
  const rest: string[] = [];
  const switches: string[] = [];
  const folders: { certs?: string; ofConfig?: string } = {};
  const words = argv.values();
  for (const word of words) {
    const [, flag, inline] = globalFolder.exec(word) ?? [];
    const folder = flag === undefined ? undefined : (inline ?? words.next().value);
    if (word === '--') rest.push(word, ...words);
    else if (globalSwitch.test(word)) switches.push(word.replace(/=true$/, ''));
    else if (folder === undefined) rest.push(word);
    else if (flag === 'S' || flag === 'certs-dir') folders.certs = folder;
    // Certificates are all that MinIO still looks for in that folder.
    else folders.ofConfig = join(folder, 'certs');
  }
  if (rest.length === 0) return ['help', 'server'];
  if (rest[0] !== 'server') return rest[0]?.startsWith('-') === true ? rest : argv;
  const certs = folders.certs ?? folders.ofConfig;
  return [
    'server',
    ...switches.filter((word) => !word.endsWith('=false')),
    ...(certs === undefined ? [] : [`--certs-dir=${certs}`]),
    ...rest.slice(1),
  ];
}
