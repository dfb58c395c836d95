/** What a stand-in keeps. */
import { dialects, hasQuirk, type Dialect, type Quirk, type StandInKind } from './quirks.ts';
import type { Headers } from './wire.ts';

export interface StandInOptions {
  readonly kind: StandInKind;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  readonly randomBytes: (count: number) => Uint8Array;
}

/** What the headers of a write say about an object. */
export interface Attributes {
  metadata: Headers;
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
  readonly uploadId?: string;
  /** Default: now. */
  readonly timeMs?: number;
}

export interface Version extends Content {
  readonly versionId: string;
  timeMs: number;
}

interface Upload {
  readonly key: string;
  readonly startMs: number;
  readonly attributes: Attributes;
  readonly parts: Map<number, { readonly body: Buffer; readonly etag: string }>;
}

export class Bucket {
  readonly name: string;
  readonly kind: StandInKind;
  readonly dialect: Dialect;
  readonly clock: () => number;
  readonly createdMs: number;
  /** The versions of each key, newest first. No list is empty. */
  readonly objects = new Map<string, readonly Version[]>();
  readonly uploads = new Map<string, Upload>();
  /** Documents by their subresource. */
  readonly settings = new Map<string, Buffer>();
  versioning: 'Enabled' | 'Suspended' | undefined;
  readonly #options: StandInOptions;

  constructor(name: string, options: StandInOptions) {
    this.name = name;
    this.kind = options.kind;
    this.dialect = dialects[options.kind];
    this.clock = options.clock;
    this.createdMs = options.clock();
    this.#options = options;
  }

  has(quirk: Quirk): boolean {
    return hasQuirk(this.kind, quirk);
  }

  isoTime(timeMs: number): string {
    const text = new Date(timeMs).toISOString();
    return this.has('wholeSeconds') ? `${text.slice(0, -5)}Z` : text;
  }

  isDirectory(_key: string): boolean {
    return false;
  }

  keepsHistory(key: string): boolean {
    return this.versioning !== undefined && !(key.endsWith('/') && this.has('foldersHaveNoHistory'));
  }

  versions(key: string): readonly Version[] {
    return this.objects.get(key) ?? [];
  }

  /** Without an ID, returns the current version. */
  find(key: string, versionId: string | null = null): Version | undefined {
    return this.versions(key).find((version) => versionId === null || version.versionId === versionId);
  }

  add(key: string, content: Content): Version {
    return this.put(
      key,
      content,
      this.versioning === 'Enabled' && this.keepsHistory(key) ? this.newId() : 'null',
    );
  }

  put(key: string, content: Content, versionId: string): Version {
    const version = { timeMs: Math.floor(this.clock()), ...content, versionId };
    this.objects.set(key, [version, ...this.versions(key).filter((other) => other.versionId !== versionId)]);
    return version;
  }

  remove(key: string, versionId: string): void {
    const others = this.versions(key).filter((version) => version.versionId !== versionId);
    if (others.length === 0) this.objects.delete(key);
    else this.objects.set(key, others);
  }

  newId(): string {
    const hex = Buffer.from(this.#options.randomBytes(16)).toString('hex');
    return this.has('idsAreUuids') ? hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') : hex;
  }
}
