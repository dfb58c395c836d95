import type { Script } from '../script.ts';

/** Commands that use only S3. */
export const buckets: Script = {
  files: { 'note.txt': 'a note' },
  steps: [
    { mc: 'mb root/plain' },
    { mc: 'mb --ignore-existing root/plain' },
    { mc: 'mb root/plain', fails: true },
    { mc: 'mb --with-lock root/locked' },
    {
      mc: 'cp note.txt root/plain/public/note.txt',
      differs: { totalCount: 'mc may print before it has counted', totalSize: 'the same' },
    },
    { mc: 'stat root/plain/public/note.txt', differs: { checksum: 'like S3, s3d gives every object one' } },
    { mc: 'ls --recursive root/plain' },
    { mc: 'anonymous set download root/plain/public' },
    { mc: 'anonymous get root/plain/public', differs: { Sid: 'MinIO drops an empty one' } },
    { mc: 'anonymous list root/plain' },
    { mc: 'anonymous set none root/plain/public' },
    { mc: 'tag set root/plain team=blue' },
    { mc: 'tag list root/plain' },
    { mc: 'version enable root/plain' },
    { mc: 'version info root/plain' },
    { mc: 'ilm rule add --expire-days 30 --prefix logs/ root/plain', differs: { id: 'mc makes it up' } },
    { mc: 'ilm rule ls root/plain', differs: { ID: 'mc makes it up' } },
    { mc: 'retention set --default governance 1d root/locked' },
    { mc: 'retention info --default root/locked' },
    { mc: 'rb --force root/plain root/locked' },
  ],
};
