/**
 * The method `shard.scrub`. The request is empty. The node reads the operators' order from the metadata, acts on it,
 * and answers with its `ScrubStatus` as JSON. Older nodes answer like to any unknown method.
 */
import { parseJson } from '../base/parsing/json.ts';
import { TransportError } from '../transport/errors.ts';
import type { Handlers, Peer } from '../transport/transport.ts';
import type { Scrubber, ScrubStatus } from './store/scrubber.ts';

const method = 'shard.scrub';
const callMs = 5000;

export function scrubHandlers(scrubber: Pick<Scrubber, 'report'>): Handlers {
  return {
    calls: { [method]: async () => ({ header: Buffer.from(JSON.stringify(await scrubber.report())) }) },
  };
}

/**
 * Asks a node for the state of its scrub.
 * @returns undefined if the node's version doesn't know the method
 * @throws TransportError
 */
export async function askScrub(peer: Peer): Promise<ScrubStatus | undefined> {
  try {
    const { header, body } = await peer.call(method, {}, { deadlineMs: callMs });
    for await (const _ of body);
    return parseJson(Buffer.from(header).toString()) as ScrubStatus;
  } catch (error) {
    if (error instanceof TransportError && error.code === 'protocol') return undefined;
    throw error;
  }
}
