import { adminService } from '../../../admin/http/authenticate.ts';
import { readAnswer, sendSigned } from '../../../auth/signed_call.ts';
import { jsonFields } from '../../../base/parsing/json_fields.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { backUp } from '../../../provision/database/backup.ts';
import type { EngineAdmin } from '../../../provision/database/engine.ts';
import type { Config } from '../../../server/config/config.ts';
import { DatabaseRefusedError } from '../../../server/database/database_admin.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { AnsweredError, failedCall } from '../client/https_call.ts';
import { readStoreAccess, type StoreAccess } from '../client/store_access.ts';

/** Returns `s3d admin db` for the filesystem backend. Only its own process can open the metadata, so this asks it. */
export function folderAdmin(call: Call, config: Config): Omit<EngineAdmin, 'restore' | 'write'> {
  const connect = async (): Promise<AdminClient> =>
    new AdminClient(await readStoreAccess(call, 'admin', config.file));
  return {
    status: async () => {
      const { findings } = await (await connect()).call('GET /findings');
      const problems = findings.filter(({ severity }) => severity !== 'note').map(({ problem }) => problem);
      const lines = [
        `the filesystem backend has no database replicas; its metadata is in ${config.metadata.path}`,
        ...problems.map((problem) => `! ${problem}`),
      ];
      return { lines, healthy: problems.length === 0, problems, databases: [] };
    },
    backUp: async (file) => backUp(download((await connect()).access), file),
    noteBackup: async ({ cluster, index, logTime, created }) => {
      const body = { cluster, index, last_write: logTime ?? created };
      await (await connect()).call('POST /metadata/backup/record', { body }).catch((error: unknown) => {
        throw error instanceof UsageError ? new DatabaseRefusedError(error.message) : error;
      });
    },
  };
}

async function* download(access: StoreAccess): AsyncGenerator<Uint8Array> {
  const url = new URL(access.urls.at(-1) ?? '');
  const request = { ...access, url, service: adminService, method: 'POST', path: '/metadata/backup' };
  const answer = await sendSigned({ ...request, silenceMs: 60_000 }).catch((cause: unknown) => {
    throw failedCall(url, cause);
  });
  const { statusCode: status = 0 } = answer;
  if (status !== 200) {
    const text = await readAnswer(answer);
    const { message } = jsonFields(Buffer.from(text)) ?? {};
    const reason = typeof message === 'string' ? message : text.slice(0, 200);
    const older = 'the running s3d makes no backups of the filesystem backend; restart it with this release';
    throw new AnsweredError(status === 404 ? older : reason, status, undefined);
  }
  try {
    yield* answer as AsyncIterable<Uint8Array>;
  } catch (error) {
    throw new DatabaseRefusedError(`the backup broke off (${messageOf(error)}); s3d's log has the reason`);
  }
}
