import type { RemoteUses } from '../../backend/remotes/remote.ts';

/** Everything that can keep a remote from being removed. */
export const remoteUses: readonly RemoteUses[] = [];
