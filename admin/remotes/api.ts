import { z } from 'zod';
import { remote, remoteName, remoteSettings, test } from '../../control/remotes/shapes.ts';
import { named, outcome, text, type Routes } from '../http/route.ts';

export type { Remote, RemoteFields, RemoteTest } from '../../control/remotes/shapes.ts';

const path = z.object({ name: remoteName });
const maxBodyBytes = 1024 ** 2;

/** Other S3 stores, for migrations, replication and tiers. */
export const remotes = {
  'GET /remotes': {
    id: 'listRemotes',
    summary: 'Lists the remotes, without their secrets.',
    answer: named('RemoteList', { remotes: z.array(remote) }),
  },
  'POST /remotes': {
    id: 'addRemote',
    summary: 'Adds a remote and tests it. It is kept even if the test fails.',
    body: z.strictObject({ name: remoteName, ...remoteSettings.shape }),
    maxBodyBytes,
    status: 201,
    answer: test,
  },
  'PATCH /remotes/{name}': {
    id: 'updateRemote',
    summary:
      'Changes the given fields of a remote and tests it. Another endpoint or access key needs the secret too.',
    path,
    body: remoteSettings.partial(),
    maxBodyBytes,
    answer: test,
  },
  'POST /remotes/{name}/test': {
    id: 'testRemote',
    summary:
      "Lists a remote's buckets, reads a little of its tiers, and explains a failure. It writes nothing.",
    path,
    query: z.strictObject({ bucket: text.min(1).max(255).optional().describe('Lists this bucket instead.') }),
    answer: test,
  },
  'DELETE /remotes/{name}': {
    id: 'deleteRemote',
    summary: 'Removes a remote that nothing uses.',
    path,
    answer: outcome,
  },
} satisfies Routes;
