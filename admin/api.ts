/** All routes of the admin listener. Commands import only the types, so that they load no schema. */
import { access } from './access/api.ts';
import { account } from './account/api.ts';
import { apply } from './apply/api.ts';
import { backups } from './backups/api.ts';
import { objects, usage } from './buckets/api.ts';
import { cluster, health } from './cluster/api.ts';
import { code } from './code/api.ts';
import { connections } from './connections/api.ts';
import { diagnostics } from './diagnostics/api.ts';
import { encryption } from './encryption/api.ts';
import { history } from './history/api.ts';
import { anyObject, type AnswerOf, type Json, type PathNames, type Routes } from './http/route.ts';
import { jobs } from './jobs/api.ts';
import { keys } from './keys/api.ts';
import { locks } from './locks/api.ts';
import { maintenance } from './maintenance/api.ts';
import { migrations } from './migration/api.ts';
import { rateLimits } from './rate_limits/api.ts';
import { recoveryKey } from './recovery_key/api.ts';
import { remotes } from './remotes/api.ts';
import { events } from './events/api.ts';
import { replication } from './replication/api.ts';
import { settings } from './settings/api.ts';
import { sites } from './sites/api.ts';
import { users } from './users/api.ts';
import { minioUsers } from './users/minio_api.ts';
import { tiers, transitionClasses } from './tiers/api.ts';
import { undo } from './undo/api.ts';
import { clock } from './clock/api.ts';
import { dialect } from './dialect/api.ts';

const document = {
  'GET /openapi.json': { id: 'getOpenapi', summary: 'Returns the OpenAPI document.', answer: anyObject() },
} satisfies Routes;

/** Routes by their tag in the OpenAPI document. */
export const subjects = {
  objects,
  account: { ...account, ...transitionClasses },
  locks,
  users: { ...users, ...keys, ...minioUsers, ...access, ...rateLimits },
  cluster,
  maintenance: { ...maintenance, ...jobs, ...backups, ...recoveryKey, ...encryption, ...usage, ...code },
  remotes,
  migrations,
  replication: { ...replication, ...sites },
  tiers,
  undo,
  service: { ...health, ...settings, ...dialect, ...clock, ...connections, ...events, ...apply, ...document },
  diagnostics: { ...diagnostics, ...history },
};

type Subject = (typeof subjects)[keyof typeof subjects];
type LinesOf<S> = S extends unknown ? keyof S : never;
type RouteOf<L extends Line> = Extract<Subject, Record<L, unknown>>[L];

/** Method and path of a route, such as `GET /nodes`. */
export type Line = LinesOf<Subject>;

/** JSON body of a route's successful response. */
export type Answer<L extends Line> = L extends unknown ? AnswerOf<RouteOf<L>> : never;

/** Path parameters, query and body of a request. Parameters may also be given as text, which the gateway checks. */
export type Input<L extends Line> = L extends unknown
  ? ([PathNames<L>] extends [never] ? object : { readonly path: Record<PathNames<L>, string | number> }) &
      (RouteOf<L> extends { readonly query: infer Query }
        ? { readonly query?: OrText<Json<Query>> }
        : object) &
      (RouteOf<L> extends { readonly body: infer Body } ? { readonly body: Json<Body> } : object)
  : never;
type OrText<Query> = { [Name in keyof Query]: Query[Name] | string };

/** The argument of a call after its line, which may be left out if the route needs nothing. */
export type InputArgument<L extends Line> = object extends Input<L> ? [input?: Input<L>] : [input: Input<L>];
