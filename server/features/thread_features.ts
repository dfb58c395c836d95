import assert from 'node:assert';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import type { AdminOptions } from '../../admin/options.ts';
import type { EngineOptions, EngineWorker } from '../../backend/engine/engine.ts';
import type { DiskSource } from '../../backend/migration/disks/source.ts';
import type { StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import type { Feature, FeatureThread, OpenBackend } from './feature.ts';
import { features } from './list.ts';
import { openRemotes } from './remotes.ts';

type Preparation = (admin: Parameters<NonNullable<Feature['prepare']>>[0]) => Promise<readonly string[]>;

/** Connects all features with the engine of a thread, and in the main thread with the admin listener. */
export class ThreadFeatures {
  readonly #thread: FeatureThread;
  readonly #workers = new Map<(typeof features)[number], EngineWorker>();
  #remotes: StoredRemotes<DiskSource> | undefined;

  /** @throws UsageError if a feature can't use the config */
  constructor(thread: FeatureThread) {
    this.#thread = thread;
    for (const feature of features) feature.check?.(thread.context);
  }

  engineOptions(): Required<Pick<EngineOptions, 'observers' | 'workers' | 'remotes'>> {
    const thread = this.#thread;
    return {
      remotes: (state) => (this.#remotes = openRemotes(thread.context, state)),
      observers: features.flatMap((feature) => {
        const create = feature.observer?.bind(feature);
        return create === undefined ? [] : (ports) => create(ports, thread);
      }),
      workers: features.flatMap((feature) => {
        const create = feature.worker?.bind(feature);
        if (create === undefined) return [];
        return (engine) => {
          const worker = create(engine, thread);
          this.#workers.set(feature, worker);
          return worker;
        };
      }),
    };
  }

  /** Registers the metrics and starts the features. Returns their warnings, and their options for the admin listener. */
  start(backend: OpenBackend): {
    readonly warnings: readonly (() => Promise<Problem[]>)[];
    readonly suggestions: readonly (() => Promise<readonly Suggestion[]>)[];
    readonly preparations: readonly Preparation[];
    readonly admin: Pick<
      AdminOptions,
      'featureRoutes' | 'history' | 'eventTargets' | 'rateLimits' | 'remotes'
    >;
  } {
    const remotes = this.#remotes;
    assert(remotes !== undefined, 'the engine is not open yet');
    const remoteUses = features.flatMap((feature) => feature.remoteUses ?? []);
    const warnings = [];
    const suggestions = [];
    const featureRoutes = [];
    const preparations: Preparation[] = [];
    const offers = {};
    for (const feature of features) {
      const gateway = {
        ...this.#thread,
        ...backend,
        remotes,
        remoteUses,
        worker: this.#workers.get(feature),
      };
      feature.metrics?.(gateway);
      Object.assign(offers, feature.start?.(gateway));
      if (feature.warnings !== undefined) warnings.push(feature.warnings(gateway));
      if (feature.suggestions !== undefined) suggestions.push(feature.suggestions(gateway));
      const prepare = feature.prepare?.bind(feature);
      if (prepare !== undefined) preparations.push((admin) => prepare(admin, gateway));
      const routes = feature.routes?.bind(feature);
      if (routes !== undefined) featureRoutes.push((admin: AdminOptions) => routes(admin, gateway));
    }
    return { warnings, suggestions, preparations, admin: { ...offers, featureRoutes } };
  }
}
