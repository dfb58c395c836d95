import { filesOf } from './tiers.ts';

/** The unit tests with the most CPU time, together a third of it. `make test` runs them only with `ALL=1`, as CI does. */
export const longTests: readonly string[] = [
  'backend/distributed/audit/orphan_audit.test.ts',
  'backend/distributed/placement/recorded_placements.test.ts',
  'backend/distributed/rebalance/rebalance_sharing.test.ts',
  'backend/engine/engine.test.ts',
  'backend/engine/shared_tasks.test.ts',
  'backend/engine/tiers/tier_marks.test.ts',
  'backend/migration/migration.test.ts',
  'backend/replication/comparer.test.ts',
  'backend/replication/identity.test.ts',
  'cmd/commands/setup/init/cluster.test.ts',
  'control/apply/apply.test.ts',
  'iam/api/large_account.test.ts',
  'server/recovery_file/recovery_files.test.ts',
  'server/status/distributed_view.test.ts',
  'tests/contract/filesystem_backend.test.ts',
  'tests/mobility/undo/play.test.ts',
  'tests/sim/simulation.test.ts',
];

/** The integration tests that start the most processes. CI runs them in the slice `processes`, and all others in the gate. */
const processTests: readonly string[] = [
  'cmd/commands/recover/command.integration.test.ts',
  'cmd/commands/server/one_folder.integration.test.ts',
  'packaging/bundle.integration.test.ts',
  'tests/integration/cmd/database.test.ts',
  'tests/integration/cmd/diagnostics_cluster.test.ts',
  'tests/integration/cmd/init.test.ts',
  'tests/integration/server/gateway_threads.test.ts',
  'tests/integration/server/hosts.test.ts',
  'tests/integration/server/large_documents.test.ts',
  'tests/integration/server/memory_budget.test.ts',
  'tests/integration/server/second_instance.test.ts',
  'tests/integration/server/threads_on_demand.test.ts',
  'tests/integration/server/transfers.test.ts',
];

/**
 * Returns the integration tests of a slice of CI, or all of them for ''.
 * @throws Error if the slice has none
 */
export function integrationTestsOf(slice: string): readonly string[] {
  const all = filesOf('integration');
  if (slice === '') return all;
  if (slice === 'gate') return all.filter((file) => !processTests.includes(file));
  if (slice === 'processes') return processTests;
  throw new Error(`'${slice}' is neither gate nor processes`);
}
