/** The program of the thread that reads MinIO's disks, so that parsing, hashing and decoding don't delay the clients. */
import { parentPort } from 'node:worker_threads';
import { LRUCache } from 'lru-cache';
import type { SendToHost } from '../backend/minio_disks/host_calls.ts';
import { MinioDisks } from '../backend/minio_disks/minio_disks.ts';
import { RemoteError, type RemoteBucket } from '../backend/remotes/remote.ts';
import { Calls } from '../base/threads/calls.ts';
import { readHead } from '../s3/client/object_headers.ts';
import type { Opening, ReaderOffer, ThreadNeeds } from './features/minio_reader.ts';

/** A reader is replaced when a disk comes or goes, and the freeing has one of its own. */
const readers = new LRUCache<number, Promise<MinioDisks>>({ max: 2 });

if (parentPort === null) throw new Error('this program runs only in a thread');
const calls: Calls<ThreadNeeds> = new Calls(parentPort, {
  errors: [RemoteError],
  offer: {
    open: async (opening) => {
      await open(opening);
    },
    listBuckets: async (opening) => (await open(opening)).listBuckets(),
    readSystemObject: async (opening, key) => (await open(opening)).readSystemObject(key),
    listSystemObjects: async (opening, prefix) =>
      Array.fromAsync((await open(opening)).listSystemObjects(prefix)),
    ask: async (opening, { bucket, method, request, reportsDamage }, signal) => {
      const report = (key: string): void => calls.tell('damaged', bucket, key);
      const own = (await open(opening)).bucket(bucket, readHead, reportsDamage ? report : undefined);
      try {
        return {
          answer: await (own[method] as (request: object) => ReturnType<RemoteBucket[typeof method]>).call(
            own,
            { ...request, signal },
          ),
        };
      } catch (error) {
        // Only the primitive fields of an error pass between threads.
        if (error instanceof RemoteError) return { error, headers: error.headers };
        throw error;
      }
    },
  } satisfies ReaderOffer,
});

function open(opening: Opening): Promise<MinioDisks> {
  const known = readers.get(opening);
  if (known !== undefined) return known;
  const send: SendToHost = (host, request) => calls.call('send', host, request);
  const opened = calls
    .call('namesAndKey')
    .then(([names, kmsKey]) => MinioDisks.open(names, { kmsKey, send }));
  readers.set(opening, opened);
  opened.catch(() => readers.delete(opening));
  return opened;
}
