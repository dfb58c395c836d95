/** Divides the end-to-end tests among the gate and the slices of `.ci/run`. */
import { filesOf } from '../runner/tiers.ts';

/** Names of test files without `.test.ts`. A name that ends with a slash stands for all tests in that folder. */
export const slices: Readonly<Record<string, readonly string[]>> = {
  // These try each promise of docs/internals/testing.md, and a served directory.
  gate: ['failures', 'row_cache', 'audit', 'disks', 'filesystem'],
  access: [
    'apply',
    'iam',
    'locks',
    'policy_warnings',
    'quotas',
    'rate_limits',
    'service_keys',
    'settings',
    'temporary',
    'undo',
  ],
  browser: [
    'console/browser',
    'console/buckets',
    'console/frame',
    'console/objects',
    'console/plain_http',
    'console/routes',
    'console/settings',
    'console/transfer',
    'console/undo',
  ],
  clients: [
    'bad_input',
    'clients',
    'clients/',
    'content',
    'export',
    'isal',
    'python_sdk',
    'stopping',
    'tools',
  ],
  cluster: [
    'erasure_sets',
    'folder_to_cluster',
    'growth_hosts',
    'long_downloads',
    'maintenance',
    'membership',
    'one_folder_growth',
    'recode',
    'server_machine_to_cluster',
    'server_more_hosts',
    'three_machines',
  ],
  console: [
    'console/activity',
    'console/cluster',
    'console/connections',
    'console/keys',
    'console/minio_disks',
    'console/people',
    'console/rate_limits',
    'console/remotes',
    'console/sign_in',
    'console/sites',
  ],
  dialect: ['dialect/'],
  disks: [
    'disk_changes',
    'disk_sleep',
    'full_disks',
    'growth',
    'late_mounts',
    'replica_moves',
    'server_cluster',
    'server_disks',
    'shared_volumes',
    'server_growth',
  ],
  minio: [
    'migrate',
    'migrate_with_mc',
    'minio_api/',
    'minio_disk_changes',
    'minio_disk_reader',
    'minio_full_disks',
    'minio_full_hosts',
    'minio_hidden_keys',
    'minio_hosts',
    'minio_inline_shards',
    'minio_machine_to_hosts',
    'minio_move_in',
    'minio_parity',
    'minio_watch/',
  ],
  network: [
    'bind',
    'datagrams',
    'discovery',
    'first_cluster',
    'lagging_clock',
    'webtransport',
    'wrong_clock',
  ],
  packaging: ['install', 'packaging/', 'recipes', 'site'],
  postgres: ['postgres/'],
  recovery: [
    'archive',
    'archive_hold',
    'old_first_disk',
    'old_states',
    'old_states_hosts',
    'two_histories',
    'recover',
    'recover_folder',
    'recover_hosts',
    'restore_freed',
    'restore_moved',
    'recovery',
  ],
  services: ['brokers/', 'monitoring/', 'proxies', 'redis_cache', 'vault/'],
  setups: ['setups/'],
  sites: [
    'paired_reads',
    'remotes_and_full_disk',
    'replication',
    'replication_keys',
    'sites',
    'sites_equal',
    'sites_operation',
    'sites_sse_c',
    'sites_expiry',
    'stand_ins',
    'tiers',
  ],
};

/** @throws Error if there is no such slice, or if one of its names matches no file */
export function filesOfSlice(slice: string): string[] {
  const names = slices[slice];
  if (names === undefined) throw new Error(`'${slice}' is none of ${Object.keys(slices).join(', ')}`);
  const all = filesOf('e2e');
  return names.flatMap((name) => {
    const start = `tests/e2e/${name}${name.endsWith('/') ? '' : '.test.ts'}`;
    const files = all.filter((file) => file.startsWith(start));
    if (files.length === 0) throw new Error(`the slice ${slice} names ${start}, where there is no test`);
    return files;
  });
}
