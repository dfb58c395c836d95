/** Keeps the two sites in one dialect, because the same policies would otherwise allow different things. */
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { BackendError } from '../../backend/errors.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { changeDialect, originalDialect, type ChosenDialect } from '../../backend/state/dialect_row.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';
import { storeDialect, type PairedStore } from '../dialect/dialect_control.ts';
import { ControlRefusedError } from '../refused_error.ts';
import type { Meeting } from './own_site.ts';
import { OtherSite, type BodyOf } from './protocol.ts';

const followMs = 40_000;
const pollMs = 500;

type Offer = NonNullable<BodyOf<'join'>['dialect']>;

/**
 * Returns the dialect of a new pair, at the site that was called.
 * @param caller undefined if it has a release without dialects
 */
export function dialectOfPair(own: Offer, caller: Offer | undefined): DialectName {
  if (own.name === (caller ?? originalDialect).name) return own.name;
  if (caller === undefined)
    throw new ControlRefusedError(
      'PairingRefused',
      `it has the dialect ${own.name}; upgrade this site first`,
    );
  // If both sites are empty, `minio` wins, because `aws` may be only the default.
  if (caller.isEmpty && (!own.isEmpty || own.name !== originalDialect.name)) return own.name;
  if (own.isEmpty) return caller.name;
  throw new ControlRefusedError(
    'PairingRefused',
    `it has the dialect ${own.name}, and this site has ${caller.name}; run 's3d admin dialect set' at one of them`,
  );
}

/** Gives an empty site the dialect of its new pair. */
export async function takeDialect(
  engine: EngineContext,
  { own, name }: { readonly own: ChosenDialect; readonly name: DialectName },
): Promise<void> {
  if (own.name === name) return;
  await engine.requireFormat(10);
  await storeDialect(engine, { name, after: [own] });
  audit(engine, name);
}

/** Takes the other site's dialect if that is the later choice. Returns the problems if the two still differ. */
export async function followDialect(engine: EngineContext, { ours, theirs }: Meeting): Promise<string[]> {
  const [here, there] = [ours.dialect, theirs.dialect];
  if (here.name === there.name) return [];
  const problem = `the sites have different dialects, ${here.name} and ${there.name}`;
  if (there.changedMs > here.changedMs) {
    try {
      await engine.requireFormat(10);
    } catch (error) {
      // Revocations must arrive all the same.
      if (error instanceof BackendError) return [`${problem}: ${error.message}`];
      throw error;
    }
    if (await changeDialect(engine.state, there)) {
      audit(engine, there.name);
      return [];
    }
  }
  return [`${problem}; if that lasts, run 's3d admin dialect set'`];
}

function audit({ logger }: EngineContext, dialect: DialectName): void {
  logger.info({ audit: 'action', subject: { dialect } }, 'this site has taken the dialect of the other one');
}

/** Returns the other site, for a change of the dialect. Undefined if there is none. */
export async function pairedStore(
  engine: EngineContext,
  signal: AbortSignal,
): Promise<PairedStore | undefined> {
  const pair = await pairRow.read(engine.state);
  if (pair === undefined || pair.isEnding === true) return undefined;
  const other = new OtherSite(engine.remotes, { remote: pair.remote, signal });
  return {
    name: pair.remote,
    review: (to) =>
      other.call('dialect', { to }).catch((error: unknown) => {
        if (!(error instanceof RemoteError)) throw error;
        throw new ControlRefusedError(
          'InvalidPairState',
          `both sites must change, but ${error.message}; if that site is lost, run 's3d admin site unpair -force' first`,
        );
      }),
    follows: async (to) => {
      const endMs = engine.monotonicMs() + followMs;
      while (engine.monotonicMs() < endMs && !signal.aborted) {
        try {
          if ((await other.call('dialect', {})).dialect.name === to) return true;
        } catch (error) {
          // The change is stored, and the exchange reports a site that is away.
          if (error instanceof RemoteError) return false;
          throw error;
        }
        await engine.sleep(pollMs);
      }
      return false;
    },
  };
}
