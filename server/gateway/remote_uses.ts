import type { RemoteUses } from '../../backend/remotes/remote.ts';
import { tiersOfRemote } from '../../backend/engine/transitions/tiers.ts';

/** Everything that can keep a remote from being removed. */
export const remoteUses: readonly RemoteUses[] = [tiersOfRemote];
