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
  'tests/sim/simulation.test.ts',
];
