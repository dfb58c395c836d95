import { createHash, randomBytes, type KeyObject } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { ownText } from '../../base/files/text_file.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { UsageError } from '../errors.ts';
import { contentsSchema, type RecoveryContents } from './contents.ts';
import { isMistypedKey, parseRecoveryKey } from './recovery_key.ts';
import {
  argon2Needed,
  decrypt,
  encrypt,
  hasArgon2,
  hexBytes,
  makeSlot,
  openSlot,
  privateKeyOf,
  slotSchema,
  type Recipient,
} from './slots.ts';

export const recoveryFileName = 'recovery.sealed';
const version = 1;
const maxFileBytes = 16 * 1024 ** 2;
const maxSlots = 16;

const headerSchema = z.object({
  version: z.literal(version),
  clusterId: hexBytes(8),
  /** Of two files of one host, the newer has the higher number. */
  generation: z.int(),
  /** The `madeMs` of its recipients. */
  keyMadeMs: z.int(),
  /** Tells a process, which can't open the file, whether it is current. */
  digest: hexBytes(32),
  slots: z.array(slotSchema).max(maxSlots),
});
type Header = z.output<typeof headerSchema>;

/** A recovery file that is read, but not opened. Until it is, anybody may have written its fields. */
export interface RecoveryFile extends Readonly<Header> {
  readonly path: string;
  /** The first line, as it is authenticated. */
  readonly header: string;
  readonly sealed: Uint8Array;
}

export class RecoveryFileError extends UsageError {
  readonly code: 'damaged' | 'newer' | 'wrong_secret';

  constructor(code: RecoveryFileError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

/** Everything that a recovery file is made from, but its generation. */
export interface Draft extends Pick<Header, 'clusterId' | 'keyMadeMs' | 'digest'> {
  readonly contents: RecoveryContents;
  readonly recipients: readonly Recipient[];
}

/** Returns the text of a recovery file. Each has a new key, so a secret that opened an earlier one is of no help. */
export function seal({ contents, recipients, ...fields }: Draft, generation: number): string {
  const key = randomBytes(32);
  const slots = recipients.map((recipient) => makeSlot(recipient, key));
  const header = JSON.stringify(headerSchema.parse({ ...fields, version, generation, slots }));
  const body = encrypt(Buffer.from(JSON.stringify(contents)), { key, header }).toString('base64');
  const text = `${header}\n${body}\n${checksumOf(header, body)}\n`;
  if (text.length > maxFileBytes)
    throw new UsageError(`${contents.config.path} is too large for a recovery file`);
  return text;
}

/**
 * Reads the recovery file in the directory of a shard node or replica. Undefined if there is none.
 * @throws RecoveryFileError `damaged` or `newer`, or the system's error
 */
export async function readRecoveryFile(directory: string): Promise<RecoveryFile | undefined> {
  const path = join(directory, recoveryFileName);
  const stats = await unlessMissing(stat(path));
  if (stats === undefined) return undefined;
  const text = stats.isFile() && stats.size <= maxFileBytes ? ownText(await readFile(path)) : '';
  const [header = '', body = '', checksum] = text.split('\n', 3);
  const fields = checksum === checksumOf(header, body) ? jsonFields(Buffer.from(header)) : undefined;
  if (Number(fields?.['version']) > version)
    throw new RecoveryFileError('newer', `${path} was written by a newer version of s3d; use that version`);
  const { data } = headerSchema.safeParse(fields);
  if (data === undefined) throw new RecoveryFileError('damaged', `${path} is damaged`);
  return { ...data, path, header, sealed: Buffer.from(body, 'base64') };
}

interface Opened {
  readonly file: RecoveryFile;
  readonly contents: RecoveryContents;
  /** Newer files that the secret doesn't open. If there are any, the secret and the contents may be outdated. */
  readonly newer: readonly RecoveryFile[];
}

/**
 * Opens the newest of a host's files that the secret opens.
 * @param secret a recovery key or an administrator's secret key, with or without a line end
 * @throws RecoveryFileError `wrong_secret`
 */
export async function openRecoveryFiles(files: readonly RecoveryFile[], secret: string): Promise<Opened> {
  const recoveryKey = parseRecoveryKey(secret);
  const kind = recoveryKey === undefined ? 'admin' : 'key';
  const text = recoveryKey ?? secret.replace(/\r?\n$/, '');
  // The files share their salts, so Argon2 runs once for all disks.
  const keys = new Map<string, KeyObject>();
  for (const file of files.toSorted((a, b) => b.generation - a.generation)) {
    for (const slot of file.slots) {
      if (slot.kind !== kind || (kind === 'admin' && !hasArgon2())) continue;
      const privateKey = keys.get(slot.salt) ?? (await privateKeyOf(text, slot));
      keys.set(slot.salt, privateKey);
      const key = openSlot(slot, privateKey);
      const plain = key && decrypt(file.sealed, { key, header: file.header });
      if (plain === undefined) continue;
      const newer = files.filter(
        ({ generation, digest }) => generation > file.generation && digest !== file.digest,
      );
      return { file, contents: contentsSchema.parse(jsonFields(plain)), newer };
    }
  }
  throw new RecoveryFileError('wrong_secret', whyClosed(files, secret));
}

function whyClosed(files: readonly RecoveryFile[], secret: string): string {
  if (isMistypedKey(secret)) return 'the recovery key has a typing error; compare it with your copy';
  if (parseRecoveryKey(secret) !== undefined)
    return "this recovery key doesn't open these disks; it is that of another store, or a newer key has replaced it";
  if (!files.some(({ slots }) => slots.some(({ kind }) => kind === 'admin')))
    return 'only the recovery key opens these disks; it begins with S3D-';
  return hasArgon2()
    ? "this secret doesn't open these disks; give the recovery key, which begins with S3D-, or the administrator's secret key"
    : `${argon2Needed}; give the recovery key, or use a newer Node.js`;
}

function checksumOf(header: string, body: string): string {
  return createHash('sha256').update(`${header}\n${body}\n`).digest('hex');
}
