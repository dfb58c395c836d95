import { given } from '../../base/given.ts';
import { cluster } from '../cluster/api.ts';
import { diagnostics } from '../diagnostics/api.ts';
import { locks } from '../locks/api.ts';
import { maintenance } from '../maintenance/api.ts';
import type { OpenApiDocument, Operation, Parameter, Schemas } from '../http/model.ts';
import { answer, described, fieldsOf, object, oneOf, text, type Route } from '../http/notation.ts';
import { objects } from '../buckets/api.ts';
import { service } from './service.ts';
import { users } from '../users/api.ts';

const subjects = { objects, locks, users, cluster, maintenance, service, diagnostics };

const sharedSchemas: Schemas = {
  ErrorBody: object({ error: described(text, 'Stable code, such as NoSuchKey.'), message: text }),
  Outcome: object({ status: oneOf('ok', 'done', 'accepted') }),
};

const signature = { type: 'apiKey', in: 'header', name: 'Authorization' };
const securitySchemes = {
  basic: { type: 'http', scheme: 'basic', description: "An administrator's access key ID and secret." },
  sigv4: { ...signature, description: "SigV4 with an administrator's key, for the service s3d-admin." },
  metricsToken: { type: 'http', scheme: 'bearer', description: 'The token that may only read metrics.' },
  clusterSecret: {
    ...signature,
    description: 'SigV4 with a key that `s3d join` derives from the cluster secret.',
  },
};

/** Returns the OpenAPI document of the admin listener. After a change, run `make sdk`. */
export function openApiDocument(): OpenApiDocument {
  const paths: Record<string, Record<string, Operation>> = {};
  const schemas = { ...sharedSchemas };
  for (const [tag, subject] of Object.entries(subjects)) {
    Object.assign(schemas, subject.schemas);
    for (const [target, route] of Object.entries(subject.routes)) {
      const [method = '', path = ''] = target.split(' ');
      (paths[path] ??= {})[method.toLowerCase()] = operationOf(route, { path, tag });
    }
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 's3d admin and REST API',
      version: '1',
      description:
        'The admin listener of a gateway, 1000 ports above S3. Later versions may add fields to answers.',
    },
    security: [{ basic: [] }, { sigv4: [] }],
    paths,
    components: { schemas, securitySchemes },
  };
}

function operationOf(
  route: Route,
  { path, tag }: { readonly path: string; readonly tag: string },
): Operation {
  const inPath = Object.fromEntries([...path.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => [name, text]));
  return {
    operationId: route.id,
    summary: route.summary,
    tags: [tag],
    parameters: [
      ...parametersOf('path', { ...inPath, ...route.path }),
      ...parametersOf('query', route.query),
      ...parametersOf('header', route.headers),
    ],
    ...given({
      security: route.security,
      requestBody: route.body && { required: true, content: route.body },
    }),
    responses: { ...route.answers, default: answer('ErrorBody', 'The request was refused or failed.') },
  };
}

function parametersOf(place: Parameter['in'], schemas: Schemas = {}): Parameter[] {
  return fieldsOf(schemas).map(({ name, required, schema: { description, ...schema } }) => ({
    name,
    in: place,
    required,
    ...given({ description }),
    schema,
  }));
}
