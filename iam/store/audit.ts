import { isDeepStrictEqual } from 'node:util';
import type { Credential } from '../../auth/credentials.ts';
import { principalArn } from '../../auth/policy/access.ts';
import { arnOf } from './arns.ts';
import type { Actor } from './directory.ts';
import type { Entities, Kind } from './entities.ts';

export interface EntityChange {
  readonly kind: Kind;
  readonly before: Entities[Kind] | undefined;
  readonly after: Entities[Kind] | undefined;
}

/** Fields whose new values are logged. Of all others only the name is, so a new field can't bring a secret into the log. */
const shownFields = new Set([
  ...['accountId', 'name', 'path', 'admin', 'disabled', 'groups', 'attachedPolicies', 'boundary'],
  ...['defaultVersion', 'maxSessionS', 'url', 'clientIds', 'role'],
]);

/** Describes the caller of a signed request for the audit log. */
export function actorOf(
  request: Pick<Actor, 'client' | 'action'> & { readonly credential: Credential },
): Actor {
  const { credential, client, action } = request;
  return { principal: principalArn(credential), accessKeyId: credential.accessKeyId, client, action };
}

/** Returns the fields of the log entry for a change. */
export function describeChange({ kind, before, after }: EntityChange): object {
  const entity = before ?? after;
  const subject = entity && { entity: arnOf(kind, entity), id: entity.id };
  const [old, now]: Readonly<Record<string, unknown>>[] = [{ ...before }, { ...after }];
  const fields = Object.keys({ ...old, ...now }).filter(
    (field) => !isDeepStrictEqual(old?.[field], now?.[field]),
  );
  const keys = changedKeys(before, after);
  if (after === undefined) return { ...subject, change: 'deleted', ...keys };
  const shown = fields.filter((field) => shownFields.has(field));
  const values = Object.fromEntries(shown.map((field) => [field, now?.[field] ?? null]));
  return { ...subject, ...(before ? { change: 'updated', fields } : { change: 'created' }), values, ...keys };
}

function changedKeys(...entities: (Entities[Kind] | undefined)[]): object {
  const [before = [], after = []] = entities.map((entity) => (entity && 'keys' in entity ? entity.keys : []));
  const keys = [...new Set([...before, ...after].map(({ accessKeyId }) => accessKeyId))].flatMap((id) => {
    const [old, now] = [before, after].map((all) => all.find(({ accessKeyId }) => accessKeyId === id));
    if (isDeepStrictEqual(old, now)) return [];
    if (old === undefined || now === undefined) return [{ id, change: now ? 'created' : 'deleted' }];
    if (old.disabled === now.disabled) return [{ id, change: 'updated' }];
    return [{ id, change: now.disabled ? 'disabled' : 'enabled' }];
  });
  return keys.length === 0 ? {} : { keys };
}
