import { z } from 'zod';
import { isExampleKey } from '../../auth/example_keys.ts';
import { keyId, keySecret } from '../../control/schema.ts';
import { fromPathParameter } from '../../iam/store/path_names.ts';
import { named, outcome, text, time, type Json, type Routes } from '../http/route.ts';
import { users } from '../users/api.ts';

const service = users['POST /users/{name}/service-keys'];
const { expires, description, document } = service.body.shape;

/** Changes to a key's terms. */
export const termsEdit = z.strictObject({
  expires: expires.nullable(),
  description: description.nullable(),
  document: document.nullable(),
});

/** An ID and a secret that somebody has chosen. */
export const chosenKey = z
  .strictObject({
    access_key_id: keyId.refine(
      (id) => !id.startsWith('S3TEMP'),
      'IDs that begin with S3TEMP are kept for temporary credentials',
    ),
    secret_access_key: keySecret,
  })
  .refine(
    (key) => !isExampleKey({ accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key }),
    'the secret is a default or an example that everybody knows',
  )
  .meta({ id: 'ChosenKey' });

const keyUses = named('KeyUses', {
  uses: z.array(named('KeyUse', { access_key_id: text, last_used: time })),
});
export type KeyUses = Json<typeof keyUses>;

const firstSteps = named('FirstSteps', {
  allowed: z.boolean().describe('Whether the caller may create and fill buckets. If not, the rest is false.'),
  has_bucket: z.boolean(),
  has_key: z.boolean().describe('Whether there is a key beside those of the config.'),
  has_object: z.boolean().describe('A store with more than five buckets is taken to have one.'),
});
export type FirstSteps = Json<typeof firstSteps>;

/** Details of access keys, and the first steps of a new store. */
export const keys = {
  'POST /users/{name}/chosen-keys': {
    ...service,
    id: 'createChosenKey',
    summary: 'Gives a user a key whose ID and secret the caller has chosen.',
    body: z.strictObject({ chosen: chosenKey, expires, description, document }),
  },
  'POST /keys/{id}/terms': {
    id: 'setKeyTerms',
    summary: 'Changes the expiry, description or policy of a key. An omitted field stays; null removes it.',
    path: z.object({ id: text.transform(fromPathParameter) }),
    body: termsEdit,
    answer: outcome,
  },
  'GET /key-uses': {
    id: 'listKeyUses',
    summary:
      'Returns when keys were last used, up to five minutes behind. Keys without a recorded use are left out.',
    query: z.strictObject({
      ids: text
        .regex(/^[\w.@+-]{3,128}(?:,[\w.@+-]{3,128}){0,99}$/, 'expected 1 to 100 access key IDs')
        .describe('Up to 100 access key IDs, separated by commas.'),
    }),
    answer: keyUses,
  },
  'GET /first-steps': {
    id: 'getFirstSteps',
    summary: 'Says whether the store has its first bucket, key and object.',
    answer: firstSteps,
  },
} satisfies Routes;
