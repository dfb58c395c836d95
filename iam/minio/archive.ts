/** Reads the zip of `mc admin cluster iam export`. */
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { decodeText, TextEncodingError } from '../../base/files/text_file.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { TooManyValuesError, maxValues } from '../../base/parsing/limits.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import { listProblems, UserRefusedError } from '../store/user_refusals.ts';

const maxUnpackedBytes = 16 * 1024 * 1024;
/** Deflate expands its input about a thousand times at most, so one slice can't get far beyond the limit. */
const sliceBytes = 4096;
const maxEntries = 50_000;
const folder = 'iam-assets/';

/** A map, because a name such as `__proto__` would get lost in an object. */
function byName<T extends z.ZodType>(value: T): z.ZodType<ReadonlyMap<string, z.output<T>>> {
  return z.preprocess(
    (json) =>
      typeof json === 'object' && json !== null && !Array.isArray(json)
        ? new Map(Object.entries(json))
        : json,
    z.map(z.string(), value, 'expected an object').max(maxEntries, `more than ${maxEntries} entries`),
  );
}

const mappings = byName(
  z
    .object({ policy: z.string() })
    .transform(({ policy }) => policy.split(',').filter((name) => name.trim() !== '')),
);

const serviceAccount = z.object({
  parent: z.string(),
  secretKey: z.string(),
  status: z.string(),
  claims: z.record(z.string(), z.unknown()).nullish(),
  sessionPolicy: z.unknown().optional(),
  name: z.string().optional(),
  description: z.string().optional(),
  expiration: z.iso.datetime({ offset: true }).nullish(),
});

/** Policies are checked one by one later, so that a single odd one doesn't stop the import. */
const files = z.object({
  'policies.json': byName(z.unknown()),
  'users.json': byName(z.object({ secretKey: z.string(), status: z.string() })),
  'groups.json': byName(z.object({ status: z.string(), members: z.array(z.string()).nullish() })),
  'svcaccts.json': byName(serviceAccount),
  'user_mappings.json': mappings,
  'group_mappings.json': mappings,
  'stsuser_mappings.json': mappings,
});

export type MinioExport = z.output<typeof files>;
export type ServiceAccount = z.output<typeof serviceAccount>;

/**
 * Returns the files of an export. All of them must be there and whole, because each can take rights away.
 * @throws UserRefusedError InvalidArgument, TooLarge
 */
export async function readExport(zip: Uint8Array): Promise<MinioExport> {
  const unpacked = await unpack(zip);
  // All files are in memory together, so they share one limit.
  const totalBytes = [...unpacked.values()].reduce((sum, bytes) => sum + bytes.length, 0);
  const contents = Object.keys(files.shape).map((name): [string, unknown] => {
    const bytes = unpacked.get(name);
    if (bytes === undefined) throw refusal(`it has no complete file ${folder}${name}`);
    if (!hasChecksumOf(zip, bytes)) throw refusal(`${name} is damaged`);
    try {
      return [name, parseJson(decodeText(bytes, name), Math.ceil((maxValues * bytes.length) / totalBytes))];
    } catch (error) {
      if (error instanceof TextEncodingError) throw refusal(error.message);
      if (error instanceof TooManyValuesError) throw refusal(`${name} is too large: ${error.message}`);
      // The parser's message can quote a secret.
      throw refusal(`${name} is not valid JSON`);
    }
  });
  return checkExport(Object.fromEntries(contents), refusal);
}

/**
 * Checks the contents of an export's files, by their names.
 * @param refuse returns the error for a problem
 */
export function checkExport(
  contents: Readonly<Record<string, unknown>>,
  refuse: (problem: string) => Error,
): MinioExport {
  const { data, issues } = checkShape(files, contents);
  if (issues === undefined) return data;
  throw refuse(listProblems(issues, ({ path, message }) => `${path.join(' ')}: ${message}`));
}

/** Counts the bytes as they appear, because the sizes that a zip states can be false. */
async function unpack(zip: Uint8Array): Promise<Map<string, Buffer>> {
  const { Unzip, UnzipInflate } = await import('fflate');
  const unpacked = new Map<string, Buffer>();
  let totalBytes = 0;
  const reader = new Unzip((file) => {
    const name = file.name.slice(folder.length);
    if (!file.name.startsWith(folder) || !Object.hasOwn(files.shape, name)) return;
    if (unpacked.has(name)) throw refusal(`it has ${name} twice`);
    const chunks: Uint8Array[] = [];
    file.ondata = (error, chunk, isLast) => {
      if (error !== null) throw error;
      totalBytes += chunk.length;
      if (totalBytes > maxUnpackedBytes)
        throw new UserRefusedError(
          'TooLarge',
          'nothing was imported: the files of the zip have more than 16 MiB',
        );
      chunks.push(chunk);
      if (isLast) unpacked.set(name, Buffer.concat(chunks));
    };
    file.start();
  });
  reader.register(UnzipInflate);
  try {
    for (let at = 0; at < zip.length; at += sliceBytes)
      reader.push(zip.subarray(at, at + sliceBytes), at + sliceBytes >= zip.length);
  } catch (error) {
    throw error instanceof UserRefusedError ? error : refusal('it is damaged');
  }
  return unpacked;
}

/** fflate neither checks nor reveals a file's CRC-32, so it is searched for in the zip. */
function hasChecksumOf(zip: Uint8Array, content: Uint8Array): boolean {
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32(content));
  return Buffer.from(zip.buffer, zip.byteOffset, zip.length).includes(checksum);
}

function refusal(problem: string): UserRefusedError {
  return new UserRefusedError(
    'InvalidArgument',
    `nothing was imported: expected the zip of 'mc admin cluster iam export', but ${problem}`,
  );
}
