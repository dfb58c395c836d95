import type { Hono } from 'hono';
import { accepted, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { cluster } from './api.ts';
import { describeDisks } from './capacity.ts';
import { describeCluster } from './descriptions.ts';
import { describeFindings, describeNodes } from './examination.ts';

/** Routes that show the cluster, change its shard nodes and erasure sets, and decide about orphans. */
export function nodeRoutes({ view, control, maintenance }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(cluster);
  router.serve('GET /cluster', () => describeCluster(view));
  router.serve('GET /nodes', () => describeNodes(view));
  router.serve('GET /findings', () => describeFindings(view));
  router.serve('GET /disks', () => describeDisks(view, maintenance?.cluster?.code));
  if (control === undefined) return router;

  router.serve('POST /audit/resume', () => accepted(control.resumeAudit()));
  router.serve('POST /audit/approve', () => accepted(control.approveAudit()));
  // The filesystem backend has no nodes to change.
  if (!('add' in control)) return router;

  router.serve('POST /metadata/accept-older', () => accepted(control.acceptOlder()));
  router.serve('POST /metadata/accept-missing', () => accepted(control.acceptMissing()));
  router.serve('POST /disks/replace', ({ body: { role, id, system_disk: allowsSystemDisk = false } }, c) => {
    c.set('subject', { [role]: id, allowsSystemDisk });
    return control.replaceDisk({ role, id, allowsSystemDisk });
  });
  router.serve('GET /disks/changes', () => control.diskChanges());
  router.serve('POST /disks/add', ({ body: { system_disk: allowsSystemDisk = false, more, ...disk } }, c) => {
    c.set('subject', { node: disk.node, disk: disk.path, allowsSystemDisk });
    return control.addDisk({ ...disk, allowsSystemDisk, expectsMore: more });
  });
  router.serve('POST /disks/remove', ({ body }, c) => {
    c.set('subject', { node: body.node, disk: body.path });
    return control.removeDisk(body);
  });
  router.serve('POST /nodes', ({ body }, c) => {
    c.set('subject', { node: body.id, host: body.host, port: body.port });
    return accepted(control.add(body));
  });
  router.serve('POST /nodes/{id}/drain', ({ path }) => accepted(control.drain(path.id)));
  router.serve('POST /nodes/{id}/activate', ({ path }) => accepted(control.activate(path.id)));
  router.serve('POST /nodes/{id}/replace', ({ path, body }) =>
    accepted(control.replace({ ...path, ...body })),
  );
  router.serve('POST /nodes/{id}/weight', ({ path, body }) => accepted(control.weigh(path.id, body.weight)));
  router.serve('POST /nodes/{id}/locate', ({ path, body }) => accepted(control.locate({ ...path, ...body })));
  router.serve('POST /nodes/balance', () => accepted(control.balance()));
  router.serve('DELETE /nodes/{id}', ({ path }) => accepted(control.remove(path.id)));
  router.serve('POST /sets/{id}/drain', ({ path }) => accepted(control.changeSet(path.id, 'drain')));
  router.serve('POST /sets/{id}/activate', ({ path }) => accepted(control.changeSet(path.id, 'activate')));
  router.serve('DELETE /sets/{id}', ({ path }) => accepted(control.changeSet(path.id, 'remove')));
  return router;
}
