import type { Call } from '../../cli/call.ts';
import { change } from '../client/admin_client.ts';

export function older(call: Call): Promise<void> {
  return change(call, 'POST /metadata/accept-older', { done: 'the store goes on with this metadata' });
}

export function missing(call: Call): Promise<void> {
  return change(call, 'POST /metadata/accept-missing', { done: 'writes no longer wait for missing disks' });
}
