import {
  answer,
  between,
  boolean,
  described,
  json,
  list,
  nullable,
  object,
  oneOf,
  ref,
  text,
  time,
  type Subject,
} from '../http/notation.ts';

const policy = list(ref('PolicyGrant'));
const terms = {
  'expires?': time,
  'description?': text,
  'policy?': described(policy, "Narrows the user's rights. A key that has it is no administrator."),
};
const key = { access_key_id: text, disabled: boolean, created: time, ...terms };
const userFile = { version: between(1, 1), users: list(ref('PortableUser')) };
const warnings = described(list(text), 'What was accepted, but is probably not what was meant.');
const path = { name: described(text, 'The names . and .. are written ~. and ~.. here.') };
const done = { 200: answer('Outcome') };
const newKey = { 201: answer('NewKey', 'The new key. Its secret is shown only this once.') };

/** Users and access keys that are created at run time. */
export const users: Subject = {
  schemas: {
    PolicyGrant: object({
      bucket: described(text, 'May contain the wildcards * and ?.'),
      actions: list(text),
    }),
    AccessKey: object(key),
    UserKey: object({ ...key, user: text, expired: boolean }),
    KeyList: object({ keys: list(ref('UserKey')) }),
    PortableKey: object({
      access_key_id: text,
      'secret_access_key?': text,
      'disabled?': boolean,
      'created?': time,
      'expires?': nullable(time),
      'description?': nullable(text),
      'policy?': nullable(policy),
    }),
    PortableUser: object({
      name: text,
      account_id: text,
      'email?': nullable(text),
      'admin?': boolean,
      policy,
      'keys?': list(ref('PortableKey')),
    }),
    UserExport: object(userFile),
    UserImport: object({
      created: list(text),
      replaced: list(text),
      unchanged: list(text),
      skipped_keys: described(list(text), 'Keys whose secret is neither in the request nor in the store.'),
      dry_run: boolean,
      'widened?': described(list(text), 'Each way in which a user or key that exists gets more access.'),
      'warnings?': warnings,
    }),
    NewKey: object({ access_key_id: text, secret_access_key: text, 'warnings?': warnings }),
    PolicyOutcome: object({ status: oneOf('done'), 'warnings?': warnings }),
    User: object({
      name: text,
      account_id: text,
      email: nullable(text),
      admin: boolean,
      policy,
      keys: list(ref('AccessKey')),
    }),
    UserList: object({ users: list(ref('User')) }),
  },
  routes: {
    'GET /users': {
      id: 'listUsers',
      summary: 'Lists the users that were created at run time.',
      answers: { 200: answer('UserList') },
    },
    'POST /users': {
      id: 'createUser',
      summary: 'Creates a user with one access key.',
      body: json(
        object({
          name: text,
          account_id: text,
          'email?': text,
          'admin?': boolean,
          'policy?': described(policy, 'Default: all actions on the buckets of the account.'),
        }),
      ),
      answers: newKey,
    },
    'POST /users/export': {
      id: 'exportUsers',
      summary: 'Returns the users with their policies and keys, and on request with the secrets.',
      body: json(object({ 'secrets?': boolean })),
      answers: { 200: answer('UserExport') },
    },
    'POST /users/import': {
      id: 'importUsers',
      summary:
        'Creates users and keys: all or none. Users that exist and differ need overwrite. Limits of keys stay if they are omitted; null removes them.',
      body: json(object({ ...userFile, 'overwrite?': boolean, 'dry_run?': boolean })),
      answers: { 200: answer('UserImport') },
    },
    'DELETE /users/{name}': {
      id: 'deleteUser',
      summary: 'Deletes a user and their keys.',
      path,
      answers: done,
    },
    'POST /users/{name}/policy': {
      id: 'setUserPolicy',
      summary: 'Replaces the policy of a user.',
      path,
      body: json(object({ policy })),
      answers: { 200: answer('PolicyOutcome') },
    },
    'POST /users/{name}/keys': {
      id: 'createKey',
      summary: 'Gives a user another key.',
      path,
      answers: newKey,
    },
    'POST /users/{name}/service-keys': {
      id: 'createServiceKey',
      summary: 'Gives a user a service-account key. At least one field is needed.',
      path,
      body: json(object(terms)),
      answers: newKey,
    },
    'GET /keys': {
      id: 'listKeys',
      summary: 'Lists the keys that were created at run time.',
      answers: { 200: answer('KeyList') },
    },
    'POST /keys/{id}/rotate': {
      id: 'rotateKey',
      summary: 'Creates a new key for the same user and disables this one.',
      answers: newKey,
    },
    'POST /keys/{id}/disable': { id: 'disableKey', summary: 'Disables a key.', answers: done },
    'POST /keys/{id}/enable': { id: 'enableKey', summary: 'Enables a disabled key.', answers: done },
    'DELETE /keys/{id}': { id: 'deleteKey', summary: 'Deletes a key.', answers: done },
  },
};
