/** What a stand-in keeps. */
import type { Product, Quirk, StandInKind } from './quirks.ts';
import type { Headers } from './wire.ts';

export interface StandInOptions {
  readonly kind: StandInKind;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  readonly randomBytes: (count: number) => Uint8Array;
}

/** What the headers of a write say about an object. */
export interface Attributes {
  readonly metadata: Headers;
  tags: readonly (readonly [string, string])[];
  retention?: { readonly mode: string; readonly untilMs: number } | undefined;
  legalHold?: string | undefined;
}

export interface Content extends Attributes {
  /** Undefined for a delete marker. */
  readonly body: Buffer | undefined;
  /** With its quotes. */
  readonly etag: string;
  readonly partSizes?: readonly number[];
}

export interface Version extends Content {
  readonly versionId: string;
  readonly timeMs: number;
}

interface Upload {
  readonly key: string;
  readonly attributes: Attributes;
  readonly parts: Map<number, { readonly body: Buffer; readonly etag: string }>;
}

export class Bucket {
  readonly name: string;
  readonly product: Product;
  readonly clock: () => number;
  readonly createdMs: number;
  /** The versions of each key, newest first. No list is empty. */
  readonly objects = new Map<string, readonly Version[]>();
  readonly uploads = new Map<string, Upload>();
  /** Documents by their subresource. */
  readonly settings = new Map<string, Buffer>();
  versioning: 'Enabled' | 'Suspended' | undefined;
  readonly #options: StandInOptions;

  constructor(name: string, product: Product, options: StandInOptions) {
    this.name = name;
    this.product = product;
    this.clock = options.clock;
    this.createdMs = options.clock();
    this.#options = options;
  }

  has(quirk: Quirk): boolean {
    return this.product.quirks.has(quirk);
  }

  versions(key: string): readonly Version[] {
    return this.objects.get(key) ?? [];
  }

  /** Without an ID, returns the current version. */
  find(key: string, versionId: string | null = null): Version | undefined {
    return this.versions(key).find((version) => versionId === null || version.versionId === versionId);
  }

  add(key: string, content: Content): Version {
    const versionId = this.versioning === 'Enabled' ? this.newId() : 'null';
    const version = { ...content, versionId, timeMs: Math.floor(this.clock()) };
    this.remove(key, versionId);
    this.objects.set(key, [version, ...this.versions(key)]);
    return version;
  }

  remove(key: string, versionId: string): void {
    const others = this.versions(key).filter((version) => version.versionId !== versionId);
    if (others.length === 0) this.objects.delete(key);
    else this.objects.set(key, others);
  }

  newId(): string {
    const hex = Buffer.from(this.#options.randomBytes(16)).toString('hex');
    return this.#options.kind === 'minio' ? hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') : hex;
  }
}
