import type { Context } from 'hono';
import { requestClient } from '../../base/http/request_client.ts';
import { actorOf } from '../../iam/store/audit.ts';
import type { Actor } from '../../iam/store/directory.ts';
import type { AdminEnv } from '../options.ts';

/** Returns the administrator of a request, as the directory logs it with each change. */
export function adminActor(c: Context<AdminEnv>, action: string): Actor {
  return actorOf({ credential: c.var.credential, client: requestClient(c.env.incoming).address, action });
}
