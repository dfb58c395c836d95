import type { Hono } from 'hono';
import type { Owner } from '../../backend/backend.ts';
import { decodeLifecycle } from '../../backend/lifecycle/rules.ts';
import type { MigrationStatus } from '../../backend/migration/control.ts';
import { refuseState } from '../../backend/migration/start_plan.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { claimingClient } from '../../base/http/proxy/claimed_addresses.ts';
import { invalid } from '../../control/refused_error.ts';
import { requireGrants } from '../http/key_rights.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { migrations, type Migration } from './api.ts';
import type { DisksPorts, MigrationPorts } from '../../control/move_in/ports.ts';
import { startBucket } from '../../control/move_in/start.ts';

const bucketsAtOnce = 8;

export function migrationRoutes(
  { backend, s3, accounts }: AdminOptions,
  ports: MigrationPorts & DisksPorts,
): Hono<AdminEnv> {
  const router = new Router(migrations);
  const { control, remotes } = ports;

  const findAccount = async (id: string): Promise<Owner> => {
    const account = await accounts?.byId(id);
    if (account !== undefined) return { id, displayName: account.displayName };
    throw invalid(`no user has the account '${id}'; add or import its users first`);
  };

  router.serve('POST /migrations', async ({ body }, c) => {
    const { remote, without = [], dry_run: isDryRun = false, continues = false } = body;
    // The import of MinIO's users has the same default, so that their policies apply to these buckets.
    const owner = body.account_id === undefined ? c.var.owner : await findAccount(body.account_id);
    const names = [...new Set(body.buckets ?? (await remotes.listBuckets(remote)))];
    c.set('subject', { remote, buckets: names, accountId: owner.id, without, isDryRun, continues });
    const caller = { s3, credential: c.var.credential, client: claimingClient(c.env.incoming) };
    const options = { ...ports, caller, remote, owner, without, isDryRun, continues };
    return {
      account_id: owner.id,
      buckets: await mapConcurrently(names, bucketsAtOnce, (name) => startBucket(name, options)),
    };
  });
  router.serve('GET /migrations', async () => ({
    migrations: (await control.list()).map(describe),
    minio_disks: await ports.viewDisks(),
  }));
  router.serve('POST /migrations/free', async ({ body }, c) => {
    c.set('subject', body);
    if (ports.freeing === undefined) throw invalid('this gateway has no [minio] disks in its config');
    if (body.accept_losses === true && body.bucket !== null)
      throw invalid("accept_losses is only for MinIO's system folder");
    const progress = await ports.freeing.advance(body.bucket ?? undefined, {
      acceptsLosses: body.accept_losses,
    });
    return { done: progress === undefined, progress: progress ?? null };
  });
  router.serve('POST /migrations/free-as-copied', async ({ body }, c) => {
    c.set('subject', body);
    if (ports.freeing === undefined) throw invalid('this gateway has no [minio] disks in its config');
    await ports.freeing.order({ acceptsLosses: body.accept_losses });
    return { status: 'ok' } as const;
  });
  router.serve('GET /migrations/{bucket}/report', async ({ path, query }) => {
    const { problems, next } = await control.report(path.bucket, query.marker);
    return {
      problems: problems.map(({ key, versionId, message }) => ({
        key,
        version_id: versionId === '' ? null : versionId,
        message,
      })),
      next_marker: next ?? null,
    };
  });
  router.serve('GET /migrations/{bucket}/compare', async ({ path, query: { marker } }, c) => {
    const page = await control.compare(path.bucket, { marker, signal: c.req.raw.signal });
    return {
      compared: page.compared,
      differences: page.differences.map(({ versionId, ...rest }) => ({ ...rest, version_id: versionId })),
      next_marker: page.next ?? null,
    };
  });
  for (const order of ['pause', 'resume', 'verify'] as const)
    router.serve(`POST /migrations/{bucket}/${order}`, async ({ path }) =>
      describe(await control[order](path.bucket)),
    );
  router.serve(
    'GET /migrations/{bucket}/lifecycle-preview',
    async ({ path: { bucket }, query: { marker } }) => {
      const rules = decodeLifecycle((await control.status(bucket))?.lifecycle ?? '[]');
      const authorize = (): void => undefined;
      const { examined, effects, next } = await backend.previewLifecycle({
        bucket,
        rules,
        marker,
        authorize,
        authorizeTags: () => authorize,
      });
      return { examined, ...effects, next_marker: next ?? null };
    },
  );
  router.serve('POST /migrations/{bucket}/finish', async ({ path: { bucket }, body }, c) => {
    c.set('subject', body);
    const startsLifecycle = body.lifecycle === 'start';
    const status = await control.status(bucket);
    // Its newer objects are served until now, and would vanish.
    if (status?.proof !== undefined && status.state !== 'finished') {
      const running = await ports.source?.runningMinio();
      if (running !== undefined) refuseState(`MinIO is running on its disks, ${running}. Stop it first.`);
      if (status.proof.sinceMs < ((await ports.source?.usedMs()) ?? 0))
        refuseState(`MinIO has run on its disks since bucket ${bucket} was verified. Verify it again.`);
    }
    if (status?.lifecycle !== undefined) {
      if (body.lifecycle === undefined)
        throw invalid("lifecycle: the source has rules, so choose 'start' or 'drop'");
      if (startsLifecycle) requireGrants(c, ['s3:PutLifecycleConfiguration']);
    }
    return describe(
      await control.finish(bucket, { startsLifecycle, acceptsProblems: body.accept_losses === true }),
    );
  });
  router.serve('DELETE /migrations/{bucket}', async ({ path }) => {
    await control.cancel(path.bucket);
    return { status: 'ok' } as const;
  });
  return router;
}

function describe(status: MigrationStatus): Migration {
  const { bucket, remote, state, versions, bytes, checked, problems, notes } = status;
  return {
    ...{ bucket, remote, state, versions, bytes, checked, problems, notes },
    total_versions: status.total?.versions ?? null,
    total_bytes: status.total?.bytes ?? null,
    seconds_left: status.leftMs === undefined ? null : Math.ceil(status.leftMs / 1000),
    bytes_per_second: status.bytesPerSecond === undefined ? null : Math.round(status.bytesPerSecond),
    paused: status.isPaused,
    started: new Date(status.startedMs).toISOString(),
    error: status.error ?? null,
    has_lifecycle: status.lifecycle !== undefined,
  };
}
