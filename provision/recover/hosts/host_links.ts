import { readWhole } from '../../../base/bytes/read_whole.ts';
import { ownText } from '../../../base/files/text_file.ts';
import { parseJson } from '../../../base/parsing/json.ts';
import type { Endpoint } from '../../../server/process/dial.ts';
import { bodyOf } from '../../../transport/bodies.ts';
import { TransportError } from '../../../transport/errors.ts';
import type { Handlers, Peer } from '../../../transport/transport.ts';

/** `serving`: the host runs s3d as a server. */
export type Contact<Answer> =
  | { readonly kind: 'answered'; readonly answer: Answer }
  | { readonly kind: 'serving' }
  | { readonly kind: 'silent'; readonly reason: string };

const method = 'recover.meet';
const deadlineMs = 5000;
const limit = { bytes: 16 * 1024 * 1024, error: () => new Error('a message of another host is too large') };

/** Answers `HostLinks.ask`. Messages aren't checked, because both sides have proved that they have the cluster's secret. */
export function answering(answer: (question: never) => object): Handlers {
  return {
    calls: { [method]: async ({ body }) => ({ body: encode(answer((await decode(body)) as never)) }) },
  };
}

/** Connections to the other hosts. Any endpoint of a host will do, because its disks may have changed. */
export class HostLinks {
  readonly #dial: (endpoint: Endpoint) => Peer;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #dialed = new Map<Endpoint, Peer>();
  readonly #working = new Map<string, Peer>();

  constructor(dial: (endpoint: Endpoint) => Peer) {
    this.#dial = dial;
  }

  get endpoints(): Endpoint[] {
    return [...this.#endpoints.values()];
  }

  get hosts(): string[] {
    return [...new Set(this.endpoints.map(({ host }) => host))].sort();
  }

  learn(endpoints: readonly Endpoint[]): void {
    for (const endpoint of endpoints) {
      const key = `${endpoint.host} ${endpoint.port} ${endpoint.peer}`;
      if (!this.#endpoints.has(key)) this.#endpoints.set(key, endpoint);
    }
  }

  /** Returns the connection on which the host has answered. */
  peerOf(host: string): Peer {
    const peer = this.#working.get(host);
    if (peer === undefined) throw new Error(`${host} has not answered yet`);
    return peer;
  }

  async ask<Answer>(host: string, question: object): Promise<Contact<Answer>> {
    const calls = this.#candidates(host).map(async (peer) => {
      const { body } = await peer.call(method, { body: encode(question) }, { deadlineMs });
      return { peer, answer: (await decode(body)) as Answer };
    });
    try {
      const { peer, answer } = await Promise.any(calls);
      this.#working.set(host, peer);
      return { kind: 'answered', answer };
    } catch (error) {
      const failures = ((error as AggregateError).errors as unknown[]).map((one) => {
        if (one instanceof TransportError) return one;
        throw one;
      });
      if (failures.some(({ code }) => code === 'protocol')) return { kind: 'serving' };
      const refusal = failures.find(({ code }) => code === 'refused');
      return { kind: 'silent', reason: refusal?.message ?? 'no answer' };
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#dialed.values()].map((peer) => peer.close()));
  }

  #candidates(host: string): Peer[] {
    const working = this.#working.get(host);
    if (working !== undefined) return [working];
    return this.endpoints
      .filter((endpoint) => endpoint.host === host)
      .map((endpoint) => {
        const peer = this.#dialed.get(endpoint) ?? this.#dial(endpoint);
        this.#dialed.set(endpoint, peer);
        return peer;
      });
  }
}

function encode(message: object): AsyncIterable<Uint8Array> {
  return bodyOf(Buffer.from(JSON.stringify(message)));
}

async function decode(body: AsyncIterable<Uint8Array>): Promise<unknown> {
  return parseJson(ownText(await readWhole(body, limit)));
}
