import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sealBytes } from '../../backend/distributed/inline_content.ts';
import { FileDataStore } from '../../backend/filesystem/file_data_store.ts';
import { dataStoreContract } from './data_store.ts';

for (const options of [
  { blockBytes: 64 * 1024, inlineBytes: 4096 },
  { blockBytes: 1000, inlineBytes: 0 },
]) {
  dataStoreContract(`FileDataStore with ${JSON.stringify(options)}`, async () => {
    const directory = await mkdtemp(join(tmpdir(), 's3d-fs-'));
    const data = await FileDataStore.open(directory, options);
    return {
      data,
      inlineBytes: options.inlineBytes && options.inlineBytes + sealBytes,
      close: async () => {
        await data.close();
        await rm(directory, { recursive: true });
      },
    };
  });
}
