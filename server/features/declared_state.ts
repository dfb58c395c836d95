import { setTimeout as sleep } from 'node:timers/promises';
import { applyDeclaration } from '../../control/apply/apply.ts';
import { planBuckets } from '../../control/apply/buckets.ts';
import { parseDeclaration, type Declaration } from '../../control/apply/declaration.ts';
import { readDeclaration } from '../../control/apply/file.ts';
import { DeclarationError, inFile, refuse } from '../../base/text/declaration_problems.ts';
import { configCaller } from '../../control/apply/config_caller.ts';
import { reading, type S3Caller } from '../../control/apply/s3_calls.ts';
import { UsedKeys } from '../../control/apply/used_keys.ts';
import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import { BackendError } from '../../backend/errors.ts';
import type { SignInFacts } from '../../auth/policy/warnings.ts';
import type { StoredRateLimits } from '../../backend/rate_limits/rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { backoffMs } from '../../base/async/backoff.ts';
import { abortable, withTimeout } from '../../base/async/waiting.ts';
import type { Directory } from '../../iam/store/directory.ts';
import type { S3App } from '../../s3/app.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { applyRoutes } from '../../admin/apply/routes.ts';
import type { Feature } from './feature.ts';
import { storedLimits } from './rate_limits.ts';
import type { StoredDialect } from '../process/stored_dialect.ts';
import { dialects } from '../../base/dialect/dialect.ts';

/** The start waits this long for the first attempt, so that `s3d ready` usually means that all is there. */
const firstAttemptMs = 10_000;
/** After so many failures in a store that works otherwise, the gateway serves without the declaration. */
const maxFailures = 3;
/** Refusals of identities that no change of the store's state explains. */
const mistakes: ReadonlySet<string | undefined> = new Set([
  'InvalidArgument',
  'MalformedPolicy',
  'NoSuchEntity',
]);

type Context = Pick<ProcessContext, 'config' | 'logger' | 'shutdown' | 'fatal'> & {
  readonly flags: Pick<ProcessContext['flags'], 'shardsOnly'>;
  readonly identity: Pick<ProcessContext['identity'], 'secret'>;
};

interface Parts {
  readonly s3: S3App;
  readonly directory: Directory;
  readonly state: GlobalState;
  readonly storedDialect?: StoredDialect;
  readonly signIn?: (() => SignInFacts) | undefined;
  readonly rateLimits?: StoredRateLimits | undefined;
  /** Health of the store, without the declaration. */
  readonly view: Pick<ClusterView, 'obstacles'>;
}

/** Applies the declarations of administrators, and the file in `[apply]` of the config when a gateway starts. */
export const declaredState: Feature<undefined, DeclaredState> = {
  open: ({ context }) => new DeclaredState(context),
  ownHealth: ({ part }) => part,
  prepare: async ({ s3, signIn }, gateway) => {
    const { directory } = gateway.identities;
    await gateway.part.start({ ...gateway, s3, directory, signIn, rateLimits: storedLimits(gateway) });
    return [];
  },
  routes: (admin, gateway) => applyRoutes(admin, storedLimits(gateway)),
};

export class DeclaredState {
  readonly #context: Context;
  readonly #stopping = new AbortController();
  /** With `keep_buckets`, the declared buckets that were missing. A later attempt finishes these. */
  #newBuckets: Declaration['buckets'];
  #stage: 'pending' | 'failing' | 'applied';

  constructor(context: Context) {
    this.#context = context;
    this.#stage = context.config.apply.file === '' || context.flags.shardsOnly ? 'applied' : 'pending';
  }

  obstacles(): string[] {
    return this.#stage === 'pending' ? ['the file in [apply] of the config is not applied yet'] : [];
  }

  warnings(): string[] {
    return this.#stage === 'failing'
      ? ["the file in [apply] of the config can't be applied; the log says why"]
      : [];
  }

  /**
   * Checks the file, and applies it as soon as the store can.
   * @throws UsageError for a mistake in the file
   */
  async start(parts: Parts): Promise<void> {
    if (this.#stage === 'applied') return;
    const checked = await this.#check(parts).catch((error: unknown) => {
      throw error instanceof DeclarationError ? this.#mistake(error) : error;
    });
    const tried = Promise.withResolvers<undefined>();
    const running = this.#keepTrying({ ...parts, ...checked }, () => tried.resolve(undefined));
    this.#context.shutdown.add('declared state', async () => {
      this.#stopping.abort();
      // A mistake is reported below. An attempt that is cut off is repeated by the next start.
      await abortable(AbortSignal.timeout(1000), () => running).catch(() => undefined);
    });
    await withTimeout(Promise.race([tried.promise, running]), {
      ms: firstAttemptMs,
      clock: patientForegroundClock,
      late: () => undefined,
    });
    running.catch(this.#context.fatal);
  }

  /** Finds the mistakes that need no metadata. */
  async #check({
    s3,
    storedDialect,
  }: Parts): Promise<{ readonly declaration: Declaration; readonly caller: S3Caller }> {
    const { auth, apply, buckets: configured } = this.#context.config;
    const declaration = parseDeclaration(await readDeclaration(apply.file, process.env));
    const accountId =
      declaration.account_id ??
      (auth.find(({ admin }) => admin) ?? auth[0])?.account_id ??
      refuse('account_id', 'the key is missing, and the config has no [[auth]] to take it from');
    const displayName = auth.find((one) => one.account_id === accountId)?.name ?? accountId;
    const caller = configCaller(s3, { accountId, displayName });
    const offline = { buckets: declaration.buckets, configured, prune: false, isOffline: true };
    const isDialectUnknown = storedDialect !== undefined && storedDialect.name === undefined;
    await planBuckets(caller, offline).catch((error: unknown) => {
      if (!isDialectUnknown) throw error;
      // It is no mistake yet if the other dialect allows it.
      const services: S3Caller['services'] = (usual) => ({
        ...(caller.services?.(usual) ?? usual),
        dialect: () => dialects.minio,
      });
      return planBuckets({ ...caller, services }, offline);
    });
    return { declaration, caller };
  }

  async #keepTrying(work: Work, onFailure: () => void): Promise<void> {
    const { config, logger } = this.#context;
    const { signal } = this.#stopping;
    for (let attempt = 0, failures = 0; !signal.aborted; attempt++) {
      try {
        await work.storedDialect?.known();
        await this.#apply(work);
        this.#stage = 'applied';
        return;
      } catch (error) {
        const isRefused = error instanceof DeclarationError;
        if (
          isRefused &&
          error.problems.some(({ place, code }) => !place.startsWith('buckets') && mistakes.has(code))
        )
          throw this.#mistake(error);
        // Users can cause a conflict, such as by taking a bucket's name. That must not keep the store from serving.
        if (isRefused || ((await work.view.obstacles()).length === 0 && ++failures >= maxFailures))
          this.#stage = 'failing';
        const pauseMs = backoffMs(attempt, {
          firstMs: 250,
          maxMs: this.#stage === 'pending' ? 5000 : 60_000,
        });
        const reason = error instanceof Error ? error.message : String(error);
        logger.warn(
          { file: config.apply.file, reason, pauseMs },
          'the declaration is not applied; trying again',
        );
        onFailure();
        // The pause only fails when the gateway stops, which ends the loop.
        await sleep(pauseMs * (0.5 + Math.random() / 2), undefined, { signal }).catch(() => undefined);
      }
    }
  }

  async #apply({ declaration: whole, caller, directory, state, signIn, rateLimits }: Work): Promise<void> {
    const { config, logger, identity } = this.#context;
    const { file, keep_buckets: keepsBuckets } = config.apply;
    if (keepsBuckets) this.#newBuckets ??= await missingBuckets(caller, whole);
    const declaration = keepsBuckets ? { ...whole, buckets: this.#newBuckets } : whole;
    const keys = await UsedKeys.read(declaration, { state, clusterSecret: identity.secret });
    const {
      changes,
      leftovers: unnamed,
      warnings,
      failure,
    } = await applyDeclaration(declaration, {
      caller,
      actor: { principal: 'the config', action: 'apply' },
      directory,
      rateLimits,
      configured: config.buckets,
      usedKeys: keys.used,
      signIn: signIn?.(),
      prune: false,
      isDryRun: false,
      logger,
      beforeStep: () => this.#stopping.signal.throwIfAborted(),
    });
    const made = changes.filter(({ done }) => done).map(({ action, place }) => `${action} ${place}`);
    if (failure !== undefined)
      throw new Error(`${failure.place}: ${failure.message}; done before: ${made.join(', ') || 'nothing'}`);
    await keys.noteAll();
    logger.info({ file, changes: made }, 'the declaration is applied');
    for (const warning of warnings) logger.warn({ file }, warning);
    const leftovers = unnamed.filter(({ place }) => !keepsBuckets || !place.startsWith('buckets'));
    if (leftovers.length === 0) return;
    logger.warn(
      { file, count: leftovers.length, leftovers: leftovers.slice(0, 100).map(({ place }) => place) },
      "the store has things that the declaration doesn't name; 's3d admin apply -prune' removes them",
    );
  }

  #mistake({ message, cause }: DeclarationError): UsageError {
    return new UsageError(inFile(this.#context.config.apply.file, message), { cause });
  }
}

type Work = Parts & { readonly declaration: Declaration; readonly caller: S3Caller };

/** Returns the declared buckets whose names nobody has. */
function missingBuckets(caller: S3Caller, { buckets = {} }: Declaration): Promise<Declaration['buckets']> {
  return reading(caller, async ({ services }) => {
    const missing: NonNullable<Declaration['buckets']> = {};
    for (const [bucket, settings] of Object.entries(buckets)) {
      try {
        await services.backend.headBucket({ bucket, authorize: () => undefined });
      } catch (error) {
        const code = error instanceof BackendError ? error.code : undefined;
        if (code === 'NoSuchBucket') missing[bucket] = settings;
        else if (code !== 'AccessDenied') throw error;
      }
    }
    return missing;
  });
}
