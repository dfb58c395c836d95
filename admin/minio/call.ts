import type { z } from 'zod';
import type { Credential } from '../../auth/credentials.ts';
import type { MinioAdminRequest } from '../../auth/minio_admin_api.ts';
import { decodeBody } from '../../base/files/text_file.ts';
import { whereJsonFails } from '../../base/text/json_mistake.ts';
import { repeatedName } from '../../base/text/repeated_name.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import { IamAccess } from '../../iam/api/access.ts';
import type { SignedCall } from '../../iam/query/actions.ts';
import { Query } from '../../s3/http/query.ts';
import type { HttpError } from '../http/errors.ts';
import type { AdminOptions } from '../options.ts';
import { badRequest, unsupported } from './refusals.ts';
import { isDeniedByName, accessDenied, withAction } from './rights.ts';
import type { RemotePorts } from './operations/remotes.ts';

interface CallParts extends Pick<SignedCall, 'credential' | 'currentCredential' | 'values' | 'nowMs'> {
  readonly options: AdminOptions & { readonly remotes: RemotePorts };
  readonly request: MinioAdminRequest;
  readonly action: string;
  readonly name: string;
  readonly body: Uint8Array;
}

/** One call of MinIO's admin API, whose signature and body are verified. */
export class MinioCall {
  readonly options: CallParts['options'];
  readonly request: MinioAdminRequest;
  readonly credential: Credential;
  readonly query: Query;
  /** The segment of the path that `*` stands for. */
  readonly name: string;
  readonly nowMs: number;
  /** What the call changes, such as `{ bucket }`. It is written to the audit log, so never a secret. */
  subject: Readonly<Record<string, unknown>> | undefined;
  readonly #parts: CallParts;

  constructor(parts: CallParts) {
    this.#parts = parts;
    this.options = parts.options;
    this.request = parts.request;
    this.credential = parts.credential;
    this.query = Query.parse(parts.request.rawQuery);
    this.name = parts.name;
    this.nowMs = parts.nowMs;
  }

  /** Returns a parameter of the query that must be there. */
  parameter(name: string): string {
    const value = this.query.get(name);
    if (value === undefined || value === '') throw invalidArgument(`The parameter ${name} is missing`);
    return value;
  }

  /** Returns the body, decrypted if it was sealed. */
  text(): string {
    return decodeBody(this.#parts.body, invalidArgument);
  }

  /** Returns the body's JSON. No error repeats one of its values. */
  json<Schema extends z.ZodType>(schema: Schema): z.output<Schema> {
    const text = this.text();
    let json: unknown;
    try {
      json = parseJson(text);
    } catch {
      throw invalidArgument(`The body is not valid JSON${whereJsonFails(text)}`);
    }
    if (repeatedName(text) !== undefined) throw invalidArgument('The body has a field twice in one object');
    const { data, issues } = checkShape(schema, json);
    if (issues === undefined) return data;
    const [issue] = issues;
    throw invalidArgument(`The body is wrong at '${issue?.path.join('.') ?? ''}': ${issue?.message ?? ''}`);
  }

  /** Returns whether the call may see or change what an account owns. Only administrators reach other accounts. */
  reaches(accountId: string): boolean {
    return this.credential.admin || accountId === this.credential.accountId;
  }

  /**
   * Returns the access to the identities of the caller's account.
   * @param action MinIO's name for what is done. Default: that of the route.
   */
  iam(action = this.#parts.action): IamAccess {
    const { directory } = this.options;
    if (directory === undefined) throw unsupported('This store has no users but those of its config');
    const asked = { ...this.#parts, action };
    if (isDeniedByName(asked)) throw accessDenied(action);
    return new IamAccess({ ...asked, client: this.request.client, values: withAction(asked) }, directory);
  }
}

export function invalidArgument(message: string): HttpError {
  return badRequest('XMinioAdminInvalidArgument', message);
}
