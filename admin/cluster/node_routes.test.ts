import { expect, test } from 'vitest';
import { nodeRoutes } from './node_routes.ts';
import type { AdminOptions } from '../options.ts';

test('a backend without shard nodes has the audit, and no routes that change nodes', () => {
  const control = { resumeAudit: async () => undefined, approveAudit: async () => undefined };
  const { routes } = nodeRoutes({ control } as unknown as AdminOptions);
  const changing = routes.filter(({ method }) => method !== 'GET').map(({ path }) => path);
  expect(changing).toEqual(['/audit/resume', '/audit/approve']);
});
