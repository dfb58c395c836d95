import { given } from '../../../base/given.ts';
import type { EncryptionRequest } from '../../backend.ts';
import { Keyring } from '../../content/encryption/keyring.ts';
import type { Engine } from '../engine.ts';

export const bucket = 'bbb';
export const owner = { id: '1', displayName: 'one' };
export const metadata = { system: {}, user: {} };
export const authorize = (): void => undefined;

export type ReadRing = () => Promise<Keyring>;

/** Returns a function that reads a keyring. `keys` has the current key of each ID, followed by the previous ones. */
export function ring(
  active: string,
  keys: Readonly<Record<string, readonly [string, ...string[]]>>,
): ReadRing {
  const tables = Object.entries(keys).map(
    ([id, [key, ...previous]]) =>
      `[[keys]]\nid = "${id}"\nkey = "${key}"\nprevious = ${JSON.stringify(previous)}\n`,
  );
  return async () => Keyring.parse(`active = "${active}"\n${tables.join('')}`, 'test');
}

export async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

export function put(
  engine: Engine,
  key: string,
  content: Uint8Array,
  options: { readonly encryption?: EncryptionRequest; readonly stream?: AsyncIterable<Uint8Array> } = {},
): Promise<unknown> {
  const { encryption, stream = once(content) } = options;
  return engine.putObject({
    bucket,
    key,
    owner,
    metadata,
    authorize,
    body: { stream, sizeBytes: content.length },
    ...given({ encryption }),
  });
}

export async function get(engine: Engine, key: string): Promise<Buffer> {
  const { body } = await engine.getObject({ bucket, key, authorize });
  const pieces: Uint8Array[] = [];
  for await (const piece of body) pieces.push(piece);
  return Buffer.concat(pieces);
}
