import assert from 'node:assert';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import type { AdminOptions } from '../../admin/options.ts';
import type { EngineOptions, EngineWorker } from '../../backend/engine/engine.ts';
import type { DiskSource } from '../../backend/migration/disks/source.ts';
import type { StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import type { Feature, FeatureThread, OpenBackend, WriteReadiness } from './feature.ts';
import { features } from './list.ts';
import { openRemotes } from './remotes.ts';
import type { S3Mounts } from '../process/threads/offers.ts';

/** The hooks of all features, joined in the order of the list. */
interface StartedFeatures {
  readonly warnings: readonly (() => Promise<Problem[]>)[];
  readonly writeReadiness: readonly (() => Promise<WriteReadiness>)[];
  readonly suggestions: readonly (() => Promise<readonly Suggestion[]>)[];
  readonly ownHealth: readonly ReturnType<NonNullable<Feature['ownHealth']>>[];
  readonly admin: Pick<AdminOptions, 'featureRoutes' | 'history' | 'eventTargets'>;
  mounts(admin: AdminOptions): S3Mounts;
  prepare(admin: AdminOptions): Promise<string[]>;
}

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
      remotes: (state) => (this.#remotes = openRemotes(thread, state)),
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

  /** Registers the metrics and starts the features. */
  start(backend: OpenBackend): StartedFeatures {
    const remotes = this.#remotes;
    assert(remotes !== undefined, 'the engine is not open yet');
    const remoteUses = features.flatMap((feature) => feature.remoteUses ?? []);
    const shared = { ...this.#thread, ...backend, remotes, remoteUses, part: undefined };
    const offers = {};
    const started = features.map((feature) => {
      const unopened = { ...shared, worker: this.#workers.get(feature) };
      const gateway = { ...unopened, part: feature.open?.(unopened) };
      feature.metrics?.(gateway);
      Object.assign(offers, feature.start?.(gateway));
      return { feature, gateway, warnings: feature.warnings?.(gateway) };
    });
    const featureRoutes = started.flatMap(({ feature, gateway }) => {
      const routes = feature.routes?.bind(feature);
      return routes === undefined ? [] : (admin: AdminOptions) => routes(admin, gateway);
    });
    return {
      warnings: started.flatMap(({ warnings }) => warnings ?? []),
      writeReadiness: started.flatMap(({ feature, gateway }) => feature.writeReadiness?.(gateway) ?? []),
      suggestions: started.flatMap(({ feature, gateway }) => feature.suggestions?.(gateway) ?? []),
      ownHealth: started.flatMap(({ feature, gateway }) => feature.ownHealth?.(gateway) ?? []),
      admin: { ...offers, featureRoutes },
      mounts: (admin) =>
        Object.assign(
          {},
          ...started.map(({ feature, gateway }) => feature.mounts?.(admin, gateway)),
        ) as S3Mounts,
      prepare: async (admin) => {
        const lines = [];
        for (const { feature, gateway } of started)
          lines.push(...((await feature.prepare?.(admin, gateway)) ?? []));
        return lines;
      },
    };
  }
}
