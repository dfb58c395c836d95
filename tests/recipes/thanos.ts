import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import type { Recipe } from './recipe.ts';

/** Start of a period of eight hours. Thanos merges the blocks of such a period once it has later ones. */
const startSeconds = 1_767_225_600;
const minutes = 14 * 60;

/** Returns one sample for each minute, whose value is the number of the minute. */
function samples(): string {
  const lines = Array.from({ length: minutes }, (_, at) => `orders ${at} ${startSeconds + 60 * at}`);
  return [...lines, '# EOF', ''].join('\n');
}

export const thanos: Recipe = {
  name: 'thanos',
  page: 'docs/reference/applications.md',
  headings: ['Thanos'],
  needs: { debian: ['prometheus'], named: { THANOS: 'thanos' } },
  version: 'thanos --version 2>&1 | head -1',
  async run(terminal) {
    await writeFile(terminal.path('samples.txt'), samples());
    await terminal.shell('promtool tsdb create-blocks-from openmetrics samples.txt prometheus-data');
    await terminal.next();
    // Thanos must find the key and the CA in its file.
    await terminal.shell('unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_CA_BUNDLE');
    await terminal.next();
    const levels = await terminal.shell(
      `thanos tools bucket ls --objstore.config-file bucket.yml -o '{{.Compaction.Level}}'`,
    );
    assert.match(levels, /^2$/m, 'a merged block is in the bucket');

    await terminal.serve(await terminal.take(), 'curl -fs http://127.0.0.1:10902/-/ready');
    await terminal.serve(
      'thanos query --endpoint 127.0.0.1:10901 --grpc-address 127.0.0.1:10903 --http-address 127.0.0.1:10904',
      `curl -fs http://127.0.0.1:10904/api/v1/stores | grep -q '"site"'`,
    );
    const sum = await terminal.shell(`
      curl -fs http://127.0.0.1:10904/api/v1/query -d time=${startSeconds + 60 * minutes} \\
        --data-urlencode 'query=sum_over_time(orders{site="main"}[1d])' | jq -r '.data.result[0].value[1]'`);
    assert.equal(Number(sum), (minutes * (minutes - 1)) / 2);
  },
};
