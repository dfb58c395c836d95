import type { Engine, EngineOptions } from '../../backend/engine/engine.ts';
import type { FeatureThread } from '../features/feature.ts';
import { ThreadFeatures } from '../features/thread_features.ts';
import { contentOptions, superviseContent } from './content.ts';
import { openWithKeys } from './encryption.ts';

/** Options of the engine that are the same for both backends and in all threads. */
type SharedOptions = Omit<EngineOptions, 'type' | 'state' | 'data' | 'gcDelayMs' | 'buckets'>;

/**
 * Opens the object engine of a thread with the config, the encryption keys and all features, and closes it at shutdown.
 * @param open adds the backend's metadata and content to the options
 */
export async function openGatewayEngine<Opened extends { readonly engine: Engine }>(
  thread: FeatureThread,
  open: (options: SharedOptions) => Promise<Opened>,
): Promise<Opened & { readonly features: ThreadFeatures }> {
  const { context, registry, jobs, holder } = thread;
  const { config, settings, shutdown, logger, clock } = context;
  const features = new ThreadFeatures(thread);
  const opened = await openWithKeys(context, (protection) =>
    open({
      region: config.region,
      logger,
      clock,
      holder,
      dialect: () => settings.dialect,
      maxObjectBytes: () => settings.current.objects.max_object_size,
      lifecycle: {
        debugDayMs: config.lifecycle.debug_day,
        transitionRate: config.lifecycle.transition_rate,
        staleUploadMs: config.lifecycle.stale_upload_expiry,
        staleUploadIntervalMs: config.lifecycle.stale_upload_interval,
      },
      storageClasses: config.storage_classes.map(({ name }) => name),
      onJob: jobs.add,
      ...contentOptions(context),
      ...features.engineOptions(),
      ...protection,
    }),
  );
  const { engine: backend } = opened;
  shutdown.add(backend.type === 'filesystem' ? 'filesystem backend' : 'object engine', () => backend.close());
  superviseContent(context, { backend, registry });
  return { ...opened, features };
}
