import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openAuditedBackend, openThreadEngine } from '../../backend/filesystem/filesystem_backend.ts';
import { ThreadState } from '../../backend/filesystem/thread_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { newPort } from '../../base/threads/calls.ts';
import { serveDatabase } from '../../s3db/client/thread_database.ts';
import { backendContract } from './backend.ts';
import { region } from './requests.ts';

backendContract("a gateway thread's engine on the filesystem backend, with inline objects", async () => {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-backend-'));
  const options = { basePath, region, logger: quietLogger, inlineBytes: 4096 };
  const main = await openAuditedBackend({ ...options, hasOtherGateways: true });
  const state = new ThreadState(newPort((port) => serveDatabase(port, main.state)));
  const backend = await openThreadEngine(options, { state, files: main.files });
  return {
    backend,
    close: async () => {
      await backend.close();
      await main.engine.close();
      await rm(basePath, { recursive: true });
    },
  };
});
