import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { exitCodes } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { accessConfig } from '../client/store_access.ts';
import type { EngineStatus } from '../../../provision/database/engine.ts';
import { withEngine } from './open.ts';

export async function status(call: Call): Promise<number> {
  const asksGateway = call.has('url') || (await accessConfig(call)) === undefined;
  const { lines, ...found } = await (asksGateway
    ? fromGateway(call)
    : withEngine(call, (engine) => engine.status()));
  call.output.result(found, lines);
  return found.healthy ? exitCodes.ok : exitCodes.failure;
}

/** Returns what a gateway knows of the databases. Asking them directly takes their key, which only the config has. */
async function fromGateway(call: Call): Promise<EngineStatus> {
  const { db } = await (await AdminClient.open(call)).call('GET /cluster');
  if (db.length === 0)
    return { lines: ['the filesystem backend has no databases'], healthy: true, problems: [], databases: [] };
  const problems = [
    ...db.filter(({ up }) => !up).map(({ id }) => `db ${id} does not answer`),
    ...db.flatMap(({ id, write_obstacle: obstacle }) =>
      obstacle === undefined ? [] : [`db ${id}: ${obstacle}`],
    ),
    ...(db.some(({ role }) => role === 'leader') ? [] : ['there is no leader']),
  ];
  const rows = db.map(({ id, role, up }) => [String(id), role, up ? 'up' : 'down']);
  const lines = [
    ...columns([['db', 'role', 'state'], ...rows]),
    ...problems.map((problem) => `! ${problem}`),
  ];
  return { lines, healthy: problems.length === 0, problems, databases: db };
}
