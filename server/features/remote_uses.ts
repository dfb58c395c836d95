import type { RemoteUses } from '../../backend/remotes/remote.ts';
import { tiersOfRemote } from '../../backend/engine/tiers/tiers.ts';
import { migrationUses } from '../../backend/migration/control.ts';
import { replicationUses } from '../../backend/replication/routes.ts';

/** Everything that can keep a remote from being removed. */
export const remoteUses: readonly RemoteUses[] = [migrationUses, replicationUses, tiersOfRemote];
