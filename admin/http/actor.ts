import type { Context } from 'hono';
import { principalArn } from '../../auth/policy/access.ts';
import { requestClient } from '../../base/request_client.ts';
import type { Actor } from '../../iam/store/directory.ts';
import type { AdminEnv } from '../options.ts';

/** Returns the administrator of a request, as the directory logs it with each change. */
export function actorOf(c: Context<AdminEnv>, action: string): Actor {
  const { credential } = c.var;
  const client = requestClient(c.env.incoming).address;
  return { principal: principalArn(credential), accessKeyId: credential.accessKeyId, client, action };
}
