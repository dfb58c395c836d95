/** Reads the variables of MinIO's subsystems, each of which can have several named targets. */
import { resolve } from 'node:path';
import { unescape } from 'node:querystring';
import type { z } from 'zod';
import { given } from '../../../base/given.ts';
import type { Tables } from '../../../provision/plan/config_tables.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Variables } from './variables.ts';

export interface ServiceReading {
  readonly variables: Variables;
  readonly notices: string[];
  /** MinIO's folder of further CAs, if it has any. */
  readonly authorities: string | undefined;
}

/** Returns a variable of one target, by the part of its name after the subsystem. */
export type Read = (key: string) => string | undefined;

export interface Target {
  /** `_` is MinIO's name for a target without one. */
  readonly name: string;
  readonly read: Read;
  readonly isOn: (key: string, byDefault?: boolean) => boolean;
  /** Returns the whole name of a variable, for messages. */
  readonly variable: (key: string) => string;
}

/** Returns the targets that have a variable for this key. */
export function targetsOf(
  variables: Variables,
  { subsystem, key }: Readonly<Record<'subsystem' | 'key', string>>,
): Target[] {
  const start = `MINIO_${subsystem}_${key}`;
  const names = variables.unread.map(({ name }) => name).filter((name) => `${name}_`.startsWith(`${start}_`));
  return names.sort().map((name) => {
    const suffix = name.slice(start.length);
    return {
      name: suffix.slice(1) || '_',
      read: (one) => variables.get(`${subsystem}_${one}${suffix}`)?.value,
      isOn: (one, byDefault) => variables.isOn(`${subsystem}_${one}${suffix}`, byDefault),
      variable: (one) => `MINIO_${subsystem}_${one}${suffix}`,
    };
  });
}

/**
 * Returns a target's table without its undefined keys.
 * @throws UsageError that shows no value
 */
export function checked(
  table: Tables,
  { schema, target }: { readonly schema: z.ZodType; readonly target: Target },
): Tables {
  const wrong = schema.safeParse(given(table)).error?.issues.map(({ path }) => String(path[0]));
  if (wrong === undefined) return given(table);
  throw new UsageError(
    `${target.variable('*')}: the value for ${[...new Set(wrong)].join(', ')} is missing or wrong; correct it, or set ${target.variable('ENABLE')}=off`,
  );
}

/** Returns the keys that webhooks for events and for audits share. As in MinIO, a login in the URL counts without a token. */
export function webhookKeys(
  read: Read,
  { authorization, authorities }: Readonly<Record<'authorization' | 'authorities', string | undefined>>,
): Tables {
  const url = URL.parse(read('ENDPOINT') ?? '');
  const login = url === null || url.username === '' ? undefined : unescape(`${url.username}:${url.password}`);
  const [cert, key] = [read('CLIENT_CERT'), read('CLIENT_KEY')];
  return {
    url: url === null ? undefined : url.origin + url.pathname + url.search,
    authorization: authorization ?? (login && `Basic ${Buffer.from(login).toString('base64')}`),
    ca_file: authorities,
    client_cert_file: cert && resolve(cert),
    client_key_file: key && resolve(key),
  };
}
