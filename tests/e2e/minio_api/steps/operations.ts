import { testKeys, testRegion } from '../../../harness/test_config.ts';
import type { Script } from '../script.ts';

const arn = 'it has the name of a remote instead of a random ID';
const rule = { Bucket: arn };
const key = `--access-key ${testKeys.accessKeyId} --secret-key ${testKeys.secretAccessKey}`;
const tier = `--endpoint $FAR --region ${testRegion} ${key} --bucket ops-cold`;
const far = 'the harness hides only what belongs to the store itself';
const rules = '--replicate delete-marker,existing-objects';

/** The store's state, quotas, replication and tiers. Each store replicates to itself. */
export const operations: Script = {
  steps: [
    { mc: 'mb --with-versioning root/ops-from root/ops-to' },
    { mc: 'mb root/ops-cold' },
    { mc: 'admin info root', differs: { info: 'it describes the program and its disks' } },
    {
      mc: 'ping -a -c 1 root',
      differs: Object.fromEntries(['min', 'max', 'sum', 'avg', 'dns'].map((name) => [name, 'a duration'])),
    },
    {
      mc: 'stat root/ops-cold',
      differs: { Usage: 'MinIO counts only from time to time, and has histograms' },
    },

    { mc: 'quota info root/ops-from' },
    { mc: 'quota set root/ops-from --size 1GiB' },
    { mc: 'quota info root/ops-from' },
    { mc: 'quota clear root/ops-from' },
    { mc: 'quota info root/ops-from' },
    { mc: 'quota set root/ops-missing --size 1GiB', fails: true },
    {
      python: [
        'bucket_quota_set("ops-from", 4096)',
        'bucket_quota_get("ops-from")',
        'bucket_quota_clear("ops-from")',
      ],
      differs: { size: 's3d fills both fields' },
    },

    { mc: 'replicate status root/ops-from', fails: true },
    { mc: 'replicate add root/ops-cold --remote-bucket root/ops-to', fails: true },
    { mc: 'replicate add root/ops-from --id all --remote-bucket root/ops-to' },
    {
      mc: 'replicate ls root/ops-from',
      differs: { ...rule, DeleteReplication: "mc's defaults don't turn it on in s3d" },
    },
    { mc: `replicate update root/ops-from --id all --state disable ${rules}` },
    { mc: `replicate add root/ops-from/logs --id logs --priority 2 --remote-bucket root/ops-to ${rules}` },
    {
      mc: 'replicate add root/ops-from/a --id tags --priority 3 --tags a=b&c=d --remote-bucket root/ops-to --replicate existing-objects',
    },
    { mc: 'replicate update root/ops-from --id all --remote-bucket root/ops-to --bandwidth 1G' },
    { mc: 'replicate export root/ops-from', differs: rule },
    // mc removes the rule, and then fails to remove the target, which other rules use.
    { mc: 'replicate rm root/ops-from --id logs', fails: true },
    { mc: 'replicate ls root/ops-from', differs: rule },
    {
      mc: 'replicate status root/ops-from',
      differs: {
        replicationstats: 's3d has other counters',
        arn,
        region: 's3d shows the one that it has found out',
        disableProxy: 's3d never proxies',
        ...Object.fromEntries(['isOnline', 'lastOnline', 'latency'].map((name) => [name, 'measured'])),
      },
    },
    { mc: 'replicate rm root/ops-from --all --force' },
    { mc: 'replicate ls root/ops-from', fails: true },

    { mc: `ilm tier add minio root OPS-COLD ${tier} --prefix $HOST/cold/`, differs: { tierEndpoint: far } },
    { mc: `ilm tier add minio root OPS-COLD ${tier}`, fails: true },
    { mc: `ilm tier add s3 root OPS-WARM ${tier} --prefix $HOST/warm/`, differs: { tierEndpoint: far } },
    { mc: 'ilm tier ls root', differs: { Endpoint: far, AccessKey: far } },
    { mc: 'ilm tier info root', differs: { tiers: 'MinIO counts only from time to time' } },
    { mc: 'ilm tier check root OPS-COLD' },
    { mc: 'ilm tier check root OPS-MISSING', fails: true },
    { mc: `ilm tier update root OPS-COLD ${key}` },
    {
      mc: 'ilm rule add root/ops-from --transition-tier OPS-COLD --transition-days 30 --noncurrent-transition-tier OPS-COLD --noncurrent-transition-days 7',
      differs: { id: 'mc makes it up' },
    },
    { mc: 'ilm rule ls root/ops-from', differs: { ID: 'mc makes it up' } },
    { mc: 'ilm rule rm --all --force root/ops-from' },
    { mc: 'ilm tier rm root OPS-COLD' },
    { mc: 'ilm tier rm root OPS-WARM' },
    { mc: 'ilm tier rm root OPS-WARM' },
    { mc: 'rb --force root/ops-from root/ops-to root/ops-cold' },
  ],
};
