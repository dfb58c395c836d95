import type { MinioCall } from './call.ts';

/** A route of MinIO's admin API. */
export interface MinioRoute {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** Path below `/minio/admin/v3/`. A last segment `*` stands for a name, which the handler finds in `call.name`. */
  readonly path: string;
  /** The action that MinIO's policies name for the route, such as `admin:ServerInfo`. */
  readonly action: `admin:${string}`;
  /**
   * - `store`: the route concerns the whole store. The frame checks the caller's right.
   * - Actions of IAM, such as `CreateUser`: the frame refuses callers who have none of them anywhere. The handler must
   *   check each entity with `call.authorize`.
   * - `nothing`: every valid key may call it, and the handler tells only what the caller may know.
   */
  readonly needs: 'store' | 'nothing' | readonly string[];
  /** The request's body, which is `sealed` if the caller's secret encrypts it. Absent: none is read. */
  readonly body?: 'plain' | 'sealed';
  /** Whether the answer is encrypted with the caller's secret. */
  readonly sealsAnswer?: true;
  /** Status of a success. Default: 200. */
  readonly status?: 204;
  /**
   * Returns the answer, which is sent as JSON, or undefined for none. To refuse, it throws an `HttpError` with MinIO's
   * code, or any error of control/error_answers.ts. mc repeats a request after 408, 429, 502 and 503.
   */
  readonly handle: (call: MinioCall) => unknown;
}
