import { randomBytes } from 'node:crypto';
import { RemoteControl } from '../../admin/remotes/remote_control.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { connectRemote } from '../../s3/client/remote_connection.ts';
import type { ProcessContext } from '../process/context.ts';
import { remoteUses } from './remote_uses.ts';

/** Opens the remotes in the engine's metadata. Nothing is read until one is used. */
export function openRemotes({ identity }: ProcessContext, state: GlobalState): RemoteControl {
  const sealer = new SecretSealer({ clusterSecret: identity.secret, randomBytes });
  const stored = new StoredRemotes({ state, sealer, connect: connectRemote });
  return new RemoteControl({ stored, state, uses: remoteUses });
}
