import assert from 'node:assert/strict';

import { StandIn, type StandInKind } from '../../s3/testing/stand_in/stand_in.ts';
import { oddKeys, plainKeys, type Step, type Versioning } from './script.ts';
import { bucket, contentOf, writeOf, type Answer, type Call, type Listed, type Store } from './store.ts';
import type { World } from './world.ts';

/** The stand-in for a MinIO, SeaweedFS or Garage with one bucket. */
export class OtherStore implements Store {
  readonly #kind: StandInKind;
  readonly #standIn: StandIn;

  constructor({ clock, randomBytes }: World, kind: StandInKind, { hasLock = false } = {}) {
    this.#kind = kind;
    this.#standIn = new StandIn({ kind, clock, randomBytes });
    const headers = hasLock && kind !== 'garage' ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
    this.#send('PUT', '', { headers });
  }

  async answer(call: Call): Promise<Answer> {
    return this.#standIn.answer(call);
  }

  async versioning(): Promise<Versioning> {
    return (this.#texts('?versioning', 'Status')[0] ?? 'Never') as Versioning;
  }

  async setVersioning(status: 'Enabled' | 'Suspended'): Promise<void> {
    const body = Buffer.from(`<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`);
    if (this.#kind !== 'garage') this.#send('PUT', '?versioning', { body });
  }

  async put({ key }: Step<'put'>, write: number): Promise<void> {
    this.#send('PUT', pathOf(key), { body: contentOf(write) });
  }

  async delete(key: string, versionId?: string): Promise<void> {
    const isNamed = versionId !== undefined && (await this.versioning()) !== 'Never';
    this.#send('DELETE', pathOf(key) + (isNamed ? `?versionId=${versionId}` : ''));
  }

  async list(): Promise<Listed[]> {
    return [...plainKeys, ...oddKeys].flatMap((key) =>
      this.#standIn
        .history(bucket, key)
        .map(({ versionId, body }) => ({ key, versionId, write: body && writeOf(body.length) })),
    );
  }

  async current(key: string): Promise<Buffer | undefined> {
    if (!this.#keys().includes(key)) return undefined;
    // SeaweedFS also lists some deleted objects.
    const { status, body } = await this.answer({
      method: 'GET',
      target: `/${bucket}${pathOf(key)}`,
      headers: {},
      body: Buffer.alloc(0),
    });
    return status === 404 ? undefined : body;
  }

  /** Copies the current objects, as rclone would. */
  copyTo(other: OtherStore): void {
    for (const path of this.#keys().map(pathOf)) other.#send('PUT', path, { body: this.#send('GET', path) });
  }

  #keys(): string[] {
    return this.#texts('?list-type=2', 'Key');
  }

  #texts(query: string, element: string): string[] {
    const [, ...pieces] = this.#send('GET', query).toString().split(`<${element}>`);
    return pieces.map((piece) => piece.slice(0, piece.indexOf('<')));
  }

  #send(method: string, path: string, more: Partial<Call> = {}): Buffer {
    const call = { method, target: `/${bucket}${path}`, headers: {}, body: Buffer.alloc(0), ...more };
    const { status, body } = this.#standIn.answer(call);
    if (status === 400 || status === 403 || status === 409) throw new OtherRefusal(body.toString());
    assert.ok(status < 300, `${this.#kind} answers ${method} ${path} with ${status}`);
    return body;
  }
}

export class OtherRefusal extends Error {}

function pathOf(key: string): string {
  return `/${key.replaceAll('*', '%2A')}`;
}
