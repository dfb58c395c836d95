import { z } from 'zod';
import { given } from '../../base/given.ts';
import { subjects } from '../api.ts';
import type { Answer, Content, OpenApiDocument, Operation, Parameter } from '../http/model.ts';
import { named, text, type Route, type Routes } from '../http/route.ts';
import { SchemaCollector } from './schemas.ts';

const errorBody = named('ErrorBody', {
  error: text.describe('Stable code, such as NoSuchKey.'),
  message: text,
});

const signature = { type: 'apiKey', in: 'header', name: 'Authorization' };
const securitySchemes = {
  basic: {
    type: 'http',
    scheme: 'basic',
    description: 'Access key ID and secret. Outside /account/, those of an administrator.',
  },
  sigv4: {
    ...signature,
    description: "SigV4 for the service s3d-admin. Outside /account/, with an administrator's key.",
  },
  metricsToken: { type: 'http', scheme: 'bearer', description: 'The token that may only read metrics.' },
  clusterSecret: {
    ...signature,
    description: 'SigV4 with a key that `s3d join` derives from the cluster secret.',
  },
};

/** Returns the OpenAPI document of the admin listener. After a change, run `make sdk`. */
export function openApiDocument(): OpenApiDocument {
  const paths: Record<string, Record<string, Operation>> = {};
  const schemas = new SchemaCollector();
  for (const [tag, routes] of Object.entries<Routes>(subjects)) {
    for (const [target, route] of Object.entries(routes)) {
      const [method = '', path = ''] = target.split(' ');
      (paths[path] ??= {})[method.toLowerCase()] = operationOf(route, { path, tag, schemas });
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
    components: { schemas: schemas.named(), securitySchemes },
  };
}

function operationOf(
  route: Route,
  { path, tag, schemas }: { readonly path: string; readonly tag: string; readonly schemas: SchemaCollector },
): Operation {
  const contentOf = (body: Content | z.ZodType | undefined): Content | undefined =>
    body instanceof z.ZodType ? { 'application/json': { schema: schemas.convert(body) } } : body;
  const parametersOf = (place: Parameter['in'], shape: z.ZodRawShape = {}): Parameter[] => {
    const { properties = {}, required = [] } = schemas.convert(z.object(shape));
    return Object.entries(properties).map(([name, { description, ...schema }]) => ({
      name,
      in: place,
      required: required.includes(name),
      ...given({ description }),
      schema,
    }));
  };
  const inPath = Object.fromEntries([...path.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => [name, text]));
  const body = contentOf(route.body ?? route.upload);
  const answers: NonNullable<Route['otherAnswers']> = {
    ...(route.answer && {
      [route.status ?? 200]: { description: route.meaning ?? 'Success.', content: route.answer },
    }),
    ...route.otherAnswers,
    default: { description: 'The request was refused or failed.', content: errorBody },
  };
  return {
    operationId: route.id,
    summary: route.summary,
    tags: [tag],
    parameters: [
      ...parametersOf('path', { ...inPath, ...route.path?.shape }),
      ...parametersOf('query', route.query?.shape),
      ...parametersOf('header', route.headers?.shape),
    ],
    ...given({ security: route.security, requestBody: body && { required: true, content: body } }),
    responses: Object.fromEntries(
      Object.entries(answers).map(([status, { content, ...answer }]): [string, Answer] => [
        status,
        { ...answer, ...given({ content: contentOf(content) }) },
      ]),
    ),
  };
}
