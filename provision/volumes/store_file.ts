/** The file that says to which store a disk belongs, and has that store's secrets. FORMAT.md describes it. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import { ownText } from '../../base/files/text_file.ts';
import { hasSpare, readCheckedFile, writeCheckedFile } from '../../server/disks/checked_file.ts';
import { UsageError } from '../../server/errors.ts';
import {
  argon2Needed,
  decrypt,
  encrypt,
  hasArgon2,
  hexBytes,
  makeRecipient,
  makeSlot,
  openSlot,
  privateKeyOf,
  slotSchema,
} from '../../server/recovery_file/slots.ts';
import type { RootKey } from './settings.ts';

export const storeFileName = 'store.json';

const sealSchema = z.object({
  /** Grows with each change of the password. Only the highest counts. */
  generation: z.int(),
  slot: slotSchema,
  sealed: z.base64(),
  /** Absent in seals of releases before 0.17.0, whose password may be garbled. */
  isDecoded: z.literal(true).optional(),
  /** Only if the operator has given no password: the key that s3d made. It opens the slot. */
  madeKey: z.object({ user: z.string(), password: z.string() }).optional(),
});

const storeFileSchema = z.object({
  /** 2 once the store's disks are no longer those of its first start. Releases before 0.18 refuse that. */
  version: z.literal([1, 2]),
  clusterId: hexBytes(8),
  /** Number of the disks at the first start. */
  disks: z.int().min(1),
  /** ID of this disk's shard node. For the first disks, it is their place on the line of the first start, from 0. */
  position: z.int().min(0),
  /** False until all disks have their marks. Until then, the store has never served. */
  isFounded: z.boolean(),
  /** Whether the store was made beside files of MinIO. */
  besideMinio: z.literal(true).optional(),
  /** Whether the store began as one folder with the filesystem backend, and has the distributed one now. */
  isConverted: z.literal(true).optional(),
  seal: sealSchema,
});

export type Seal = z.output<typeof sealSchema>;
export type StoreFile = z.output<typeof storeFileSchema>;

/** Texts of the files with a store's secrets, by their paths in the run folder. */
export type SecretFiles = Readonly<Record<string, string>>;

/**
 * Returns the file in a disk's own folder, or undefined if there is none.
 * @throws UsageError if it is of a later version
 */
export async function readStoreFile(folder: string): Promise<StoreFile | 'damaged' | undefined> {
  const path = join(folder, storeFileName);
  const fields = await readCheckedFile(path);
  if (typeof fields !== 'object') return fields;
  const { data } = storeFileSchema.safeParse(fields);
  if (data === undefined) throw new UsageError(`${path} is from a later version of s3d; start that version`);
  return data;
}

export function writeStoreFile(folder: string, file: StoreFile): Promise<void> {
  return writeCheckedFile(join(folder, storeFileName), file, { withSpare: file.disks === 1 });
}

/** Returns whether the file must be written again. In one folder, no other disk has the secrets, so it has them twice. */
export async function lacksSpare(folder: string, file: StoreFile): Promise<boolean> {
  return file.disks === 1 && !(await hasSpare(join(folder, storeFileName)));
}

/** Encrypts the secrets for a password. With `isMade`, the key is stored beside them. */
export async function sealSecrets(
  files: SecretFiles,
  {
    clusterId,
    generation,
    root,
    isMade,
  }: {
    readonly clusterId: string;
    readonly generation: number;
    readonly root: RootKey;
    readonly isMade: boolean;
  },
): Promise<Seal> {
  if (!isMade) requireArgon2();
  const key = randomBytes(32);
  const slot = makeSlot(await makeRecipient(isMade ? 'key' : 'admin', root.password), key);
  const sealed = encrypt(Buffer.from(JSON.stringify(files)), { key, header: `${clusterId} ${generation}` });
  return {
    generation,
    slot,
    sealed: sealed.toString('base64'),
    isDecoded: true,
    ...(isMade && { madeKey: root }),
  };
}

/** Returns the secrets, or undefined if they are sealed for another password. */
export async function openSeal(
  { clusterId, seal }: Pick<StoreFile, 'clusterId' | 'seal'>,
  password: string,
): Promise<SecretFiles | undefined> {
  if (seal.slot.kind !== 'key') requireArgon2();
  const key = openSlot(seal.slot, await privateKeyOf(password, seal.slot));
  const header = `${clusterId} ${seal.generation}`;
  const plain = key && decrypt(Buffer.from(seal.sealed, 'base64'), { key, header });
  return plain && parseSecretFiles(ownText(plain));
}

export function parseSecretFiles(json: string): SecretFiles {
  // The names become paths.
  const name = z.string().regex(/^(?:\w+\/)?\w[\w.-]*$/);
  return z.record(name, z.string()).parse(JSON.parse(json));
}

function requireArgon2(): void {
  if (!hasArgon2()) throw new UsageError(argon2Needed);
}
