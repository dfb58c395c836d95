import { MissingCodecError } from '../../backend/content/compression/codecs.ts';
import { KeyringError } from '../../backend/content/encryption/errors.ts';
import { parseKeys, readKeys, type KeySource } from '../../backend/content/encryption/key_source.ts';
import type { Engine, EngineOptions } from '../../backend/engine/engine.ts';
import type { Config } from '../config/config.ts';
import type { ProcessContext } from '../process/context.ts';
import { UsageError } from '../errors.ts';
import { given } from '../../base/given.ts';

type Protection = Pick<EngineOptions, 'encryption'>;

/**
 * Opens the object engine with the options for `[encryption]`, and makes it reload its encryption keys on SIGHUP.
 * @throws UsageError for keys that can't be used, and for a compression whose library is missing
 */
export async function openWithKeys<Opened extends { readonly engine: Engine }>(
  context: ProcessContext,
  open: (protection: Protection) => Promise<Opened>,
): Promise<Opened> {
  const { config, handedKeys, threads } = context;
  const source = keySource(config);
  let keys: Uint8Array | undefined;
  const readKeyring =
    source && (async () => parseKeys((keys = await (handedKeys?.read() ?? readKeys(source))), source));
  // Only keys that the engine has accepted reach the other threads.
  const share = (): void => threads?.share(given({ keys }));
  try {
    const opened = await open({
      encryption: {
        ...given({ readKeyring, rotationDelayMs: config.encryption.rotation_delay }),
        clusterSecret: context.identity.secret,
        atRest: config.encryption.at_rest,
        onRefused: (error) => context.fatal(namingKeys(config, error)),
      },
    });
    share();
    if (source !== undefined)
      (handedKeys ?? context).onReload('encryption keys', () => opened.engine.reloadKeys().then(share));
    return opened;
  } catch (error) {
    if (error instanceof MissingCodecError)
      throw new UsageError(`${context.config.file}: compression: ${error.message}`, { cause: error });
    throw error instanceof Error ? namingKeys(context.config, error) : error;
  }
}

/** Returns a UsageError that names the config's key if the encryption keys can't be used. Other errors stay as they are. */
function namingKeys(config: Config, error: Error): Error {
  if (!(error instanceof KeyringError)) return error;
  const source = keySource(config);
  const name = source === undefined ? '' : `encryption.${'file' in source ? 'key_file' : 'key_command'}: `;
  return new UsageError(`${config.file}: ${name}${error.message}`, { cause: error });
}

export function keySource(config: Config): KeySource | undefined {
  const { key_file: file, key_command: command } = config.encryption;
  if (file !== '') return { file };
  const [program, ...args] = command;
  return program === undefined ? undefined : { command: [program, ...args] };
}
