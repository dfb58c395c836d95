import { randomBytes } from 'node:crypto';
import { RemoteControl } from '../../control/remotes/remote_control.ts';
import { remoteRoutes } from '../../admin/remotes/routes.ts';
import { probeTiers } from '../../control/remotes/tier_probe.ts';
import { pairUses } from '../../backend/engine/paired_buckets.ts';
import { tiersOfRemote } from '../../backend/engine/tiers/tiers.ts';
import type { DiskSource } from '../../backend/migration/disks/source.ts';
import type { RemoteUses } from '../../backend/remotes/remote.ts';
import { StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { connectRemote } from '../../s3/client/remote_connection.ts';
import type { Feature, FeatureGateway, FeatureThread } from './feature.ts';
import { diskSourceOf } from './minio_disks.ts';

/** Lets administrators add, change and remove other S3 stores. */
export const remotes: Feature = {
  routes: (_admin, gateway) => remoteRoutes(remoteControl(gateway)),
};

export function remoteControl(gateway: FeatureGateway<undefined>): RemoteControl {
  const { context, engine, remotes: stored, remoteUses } = gateway;
  const ofBackups: RemoteUses = async (_state, name) =>
    name === context.config.backup?.remote ? ['[backup] in the config'] : [];
  return new RemoteControl({
    stored,
    state: engine.state,
    // Answers and messages name migrations before replication, and tiers last.
    uses: [ofBackups, pairUses, ...remoteUses.toReversed(), tiersOfRemote],
    probeTiers: (place) => probeTiers({ ...engine, remotes: stored }, place),
  });
}

/** Opens the remotes in the engine's metadata. Nothing is read until one is used. */
export function openRemotes(thread: FeatureThread, state: GlobalState): StoredRemotes<DiskSource> {
  const { identity } = thread.context;
  const sealer = new SecretSealer({ clusterSecret: identity.secret, randomBytes });
  return new StoredRemotes({ state, sealer, connect: connectRemote, disks: diskSourceOf(thread, state) });
}
