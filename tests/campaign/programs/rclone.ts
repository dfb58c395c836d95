import { rclone } from '../../e2e/clients/rclone.ts';
import { eventually } from '../cluster/faults/scene.ts';
import { listVersions, makeVersionedBucket, putSetting } from '../cluster/s3_calls.ts';
import { changeFiles } from './files.ts';
import type { Program, Workplace } from './program.ts';

const rules = `<LifecycleConfiguration><Rule><ID>tidy</ID><Status>Enabled</Status><Filter/>
  <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>
  <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>
</Rule></LifecycleConfiguration>`;

/** Syncs a folder that changes into a bucket with versioning. Only a lifecycle rule removes the old versions. */
export async function startRclone({ store, bucket, folder, random, log }: Workplace): Promise<Program> {
  const command = (...args: string[]): Promise<string> =>
    rclone(store.endpoint, ...args, folder, `s3d:${bucket}`);
  await makeVersionedBucket(store.caller, bucket);
  await putSetting(store.caller, `/${bucket}?lifecycle`, rules);
  return {
    paceMs: 10_000,
    async step(step) {
      await changeFiles(folder, { step, random });
      // The largest file of each step is uploaded in parts.
      await command('sync', '--s3-upload-cutoff', '5M');
    },
    async check() {
      const files = (await rclone(store.endpoint, 'lsf', '-R', '--files-only', folder))
        .trim()
        .split('\n').length;
      await eventually({ log }, 'old versions and delete markers have expired', async () => {
        const { length } = await listVersions(store.caller, bucket);
        return length <= files ? undefined : `${length} versions of ${files} files`;
      });
      await command('check', '--download');
      return `${files} files pass check --download, and their old versions have expired`;
    },
  };
}
