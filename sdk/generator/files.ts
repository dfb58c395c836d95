import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { openApiDocument } from '../../admin/openapi/document.ts';
import { markdownReference } from './markdown.ts';
import { pythonClient, pythonModels } from './python.ts';
import { typescriptClient } from './typescript.ts';

interface GeneratedFile {
  readonly path: string;
  readonly text: string;
}

/** Returns what the generated files must contain. */
export async function generatedFiles(): Promise<GeneratedFile[]> {
  const document = openApiDocument();
  const sdk = join(import.meta.dirname, '..');
  return [
    await formatted(join(sdk, 'openapi.json'), JSON.stringify(document)),
    await formatted(join(sdk, 'typescript/src/client.ts'), typescriptClient(document)),
    { path: join(sdk, 'python/s3d_client/models.py'), text: pythonModels(document) },
    { path: join(sdk, 'python/s3d_client/client.py'), text: pythonClient(document) },
    { path: join(sdk, '../docs/reference/rest.md'), text: markdownReference(document) },
  ];
}

async function formatted(path: string, source: string): Promise<GeneratedFile> {
  return { path, text: await format(source, { ...(await resolveConfig(path)), filepath: path }) };
}
