/** Reads and removes the content files of a store that began with the filesystem backend, from any of its hosts. */
import { decode, encode } from 'cborg';
import { z } from 'zod';
import { ContentDamagedError, ContentMissingError } from '../../backend/data_store.ts';
import { type FormerFiles } from '../../backend/distributed/former_files.ts';
import { filesNode } from '../../backend/files_node.ts';
import type { Membership } from '../../backend/distributed/ports.ts';
import { ContentFiles } from '../../backend/filesystem/file_data_store.ts';
import { OwnedStream, endStream } from '../../base/async/owned_stream.ts';
import { given } from '../../base/given.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { TransportError } from '../../transport/errors.ts';
import type { Handler, Handlers, Peer } from '../../transport/transport.ts';
import type { NodeConfig } from '../config/roles.ts';
import { filesFolderOf } from '../disks/directories.ts';

const methods = { read: 'files.read', remove: 'files.remove' };
const callMs = 10_000;
/** A client that reads slowly holds up the body. */
const readMs = 600_000;

const readRequest = z.object({
  locator: z.instanceof(Uint8Array),
  range: z.object({ offset: z.int(), lengthBytes: z.int() }).optional(),
});

/** Errors that keep their class across the network. */
const errorsByCode = { file_missing: ContentMissingError, file_damaged: ContentDamagedError };

interface Reach {
  /** The nodes of this process. They change when disks are added or removed. */
  readonly own: () => readonly NodeConfig[];
  readonly nodes: Membership;
  readonly peers: () => readonly Peer[];
}

/** Returns the files as this gateway reaches them. They are used only while their node is up, which shows that their disk works. */
export function reachFormerFiles({ own, nodes, peers }: Reach): FormerFiles {
  const find = (): FormerFiles | undefined => {
    const member = nodes().find(({ id }) => id === filesNode);
    if (member === undefined && nodes().length > 0) return undefined;
    const node = own().find(({ id }) => id === filesNode);
    const peer = peers().find(({ id }) => id === `node-${filesNode}`);
    const files = node === undefined ? peer && remoteFiles(peer) : localFiles(node);
    if (files !== undefined && member?.state() !== 'down') return files;
    throw new UnavailableError(`the content is a file on the disk of node ${filesNode}, which is down`);
  };
  return {
    read: async (locator, options) => {
      const files = find();
      if (files !== undefined) return files.read(locator, options);
      throw new ContentMissingError(
        `the content was a file on the disk of node ${filesNode}, which was removed`,
      );
    },
    remove: async (locator) => (await find()?.remove(locator)) ?? [],
  };
}

/** Serves the files beside a node to the other hosts. */
export function formerFileHandlers(node: NodeConfig): Handlers {
  if (node.id !== filesNode) return { calls: {} };
  const files = localFiles(node);
  const read: Handler = async ({ header, signal }) => {
    const { locator, range } = readRequest.parse(decode(header));
    const body = await files.read(locator, { ...given({ range }), signal }).catch((error: unknown) => {
      throw toRemote(error);
    });
    return { body: translating(body, toRemote) };
  };
  return {
    calls: { [methods.read]: read, [methods.remove]: ({ header }) => files.remove(header).then(() => ({})) },
  };
}

/** Returns the files beside the first node's folder. */
export function localFiles(node: Pick<NodeConfig, 'path'>): FormerFiles {
  // Only writes need the number of the start and the format.
  return new ContentFiles({ path: filesFolderOf(node), run: 0, format: 2, isLocal: false }, {});
}

function remoteFiles(peer: Peer): FormerFiles {
  const failed = (error: unknown): never => {
    throw fromRemote(error);
  };
  return {
    read: async (locator, { range, signal } = {}) => {
      const header = encode({ locator, ...given({ range }) });
      const options = { deadlineMs: readMs, lane: 'bulk', ...given({ signal }) } as const;
      const { body } = await peer.call(methods.read, { header }, options).catch(failed);
      return translating(body, fromRemote);
    },
    remove: async (locator) => {
      const { body } = await peer
        .call(methods.remove, { header: locator }, { deadlineMs: callMs })
        .catch(failed);
      await endStream(body);
      return [];
    },
  };
}

function translating(
  body: AsyncIterable<Uint8Array>,
  translate: (error: unknown) => unknown,
): AsyncIterable<Uint8Array> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    try {
      yield* body;
    } catch (error) {
      throw translate(error);
    }
  }
  return new OwnedStream(chunks(), () => endStream(body));
}

function toRemote(error: unknown): unknown {
  const [remoteCode] = Object.entries(errorsByCode).find(([, Known]) => error instanceof Known) ?? [];
  if (remoteCode === undefined || !(error instanceof Error)) return error;
  return new TransportError('remote', error.message, { remoteCode, cause: error });
}

function fromRemote(error: unknown): unknown {
  if (!(error instanceof TransportError) || error.code === 'cancelled') return error;
  const [, Known = UnavailableError] =
    Object.entries(errorsByCode).find(([code]) => code === error.remoteCode) ?? [];
  return new Known(error.message, { cause: error });
}
