/** A generated request, and what the generator knows when it draws one. */
import type { Random } from '../sim/random.ts';

export const subjects = ['access', 'objects', 'keys', 'settings'] as const;
export type Subject = (typeof subjects)[number];
export type Fields = Record<string, string>;

export interface Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface Actor {
  readonly kind: 'root' | 'anonymous' | 'user' | 'service' | 'session' | 'unknown';
  readonly keys?: Keys;
  /** Policies of a user and its group, or the inline policy of a service account or a session. */
  readonly policies: readonly string[];
  readonly parent?: Actor;
}

/** A request. Its version IDs, upload IDs and session keys are MinIO's, and are translated for s3d. */
export interface Step {
  readonly operation: string;
  readonly actor: Actor;
  readonly signing: 'header' | 'presigned' | 'v2' | 'presigned-v2' | 'form';
  readonly method: string;
  readonly bucket: string;
  readonly key: string;
  readonly query: Fields;
  /** For a form, these are its fields. */
  readonly headers: Fields;
  readonly body: string;
}

export type Draft = Partial<Step> & Pick<Step, 'method'>;

export interface Answer {
  readonly status: number;
  readonly headers: Fields;
  readonly body: string;
}

export interface Bucket {
  readonly name: string;
  /** What it was made as. */
  readonly kind: 'plain' | 'versioned' | 'suspended' | 'locked';
  policy?: string;
  wasDeleted?: true;
  hasDefaultRetention?: boolean;
}

export interface Place {
  readonly bucket: string;
  readonly key: string;
}

/** What one episode has made so far, as MinIO's answers tell. */
export interface World {
  readonly random: Random;
  readonly subject: Subject;
  /** The start of the names of its buckets, users, groups and policies. */
  readonly name: string;
  readonly keys: readonly string[];
  readonly buckets: Bucket[];
  readonly actors: Actor[];
  readonly versions: (Place & { readonly id: string; readonly etag: string })[];
  readonly uploads: (Place & {
    readonly id: string;
    readonly parts: Map<string, string>;
    predatesSettings?: true;
  })[];
  /** The request for the next page of the last truncated listing. */
  nextPage?: Step | undefined;
}

export function succeeded({ status }: Answer): boolean {
  return status < 300;
}

/** Returns the text of the first element with this name, as it was sent. */
export function element({ body }: Pick<Answer, 'body'>, name: string): string | undefined {
  return new RegExp(`<${name}>([^<]*)`).exec(body)?.[1];
}
