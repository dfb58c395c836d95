/** Generates the page about conformance. `vitest run FILE -u` rewrites it. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { listedCases, reasons } from './reasons.ts';

test('each case that did not pass has one reason', () => {
  expect(listedCases.filter((name, at) => listedCases.indexOf(name) !== at)).toEqual([]);
  for (const { failed, skipped } of Object.values(reasons.outcomes))
    expect(listedCases.length).toBeGreaterThanOrEqual(failed + skipped);
});

test('the page about conformance is up to date', async () => {
  const figures = Object.entries(reasons.outcomes).map(
    ([backend, { passed, failed, skipped }]) => `| ${backend} | ${passed} | ${failed} | ${skipped} |\n`,
  );
  const sections = reasons.kinds.map(({ title, about, reasons: all }) => {
    const rows = all.map(({ reason, cases }) => `| ${reason} | \`${cases.join('`, `')}\` |\n`);
    const count = all.flatMap(({ cases }) => cases).length;
    return `### ${title} (${count})\n\n${about}\n\n| reason | cases |\n|---|---|\n${rows.join('')}\n`;
  });
  await expect(`# Conformance

<!-- tests/conformance/page.test.ts generates this page from reasons.toml and minio/results.md. -->

## Ceph's suite

| backend | passed | failed | skipped |
|---|---|---|---|
${figures.join('')}
These are the cases of \`test_s3.py\` and \`test_headers.py\` in [ceph/s3-tests](https://github.com/ceph/s3-tests), at commit
\`${reasons.commit}\`, run on ${reasons.last_run}. The cases run over TLS, with three accounts,
\`signature_v2 = "all"\`, a key file with \`at_rest = false\`, and short days for lifecycle rules. The distributed backend is five shard-node
processes and three databases, and \`postgres\` is the same with its metadata in PostgreSQL. Failed cases are run once more, one at a time,
because some have time limits.

The six cases of transitions have rows of their own, because they need three storage classes. One of them has 24 variants.

A row whose name ends in \`-iam\` is \`test_iam.py\`, with users that \`s3d admin user add\` has made. A plugin gives a region to the suite's S3 clients
that have none, and takes users out of their groups before the clean-up deletes them.

One that ends in \`-sts\` is \`test_sts.py\`, with npm's \`oidc-provider\` on port 8080 of loopback, where the suite expects Keycloak. It runs on
a patched copy: ARNs get their account and AWS's form, \`:app_id\` becomes \`:aud\`, and two policies of roles lose their \`Principal\`. One case sleeps for 15 minutes.

\`\`\`
make conformance SUITE=../s3-tests BACKEND=distributed   # or filesystem, postgres; SUITE is a checkout of yours
node tests/conformance/run.ts --suite ../s3-tests --backend distributed --again   # what failed, once more
node tests/conformance/run.ts --suite ../s3-tests --part iam                      # one part
node tests/conformance/check.ts                          # compares the run with the figures and reasons of this page
\`\`\`

The outcomes are left in \`artifacts/conformance/\`. Each case that fails or is skipped is listed below.

${sections.join('')}${readFileSync(new URL('minio/results.md', import.meta.url), 'utf8')}`).toMatchFileSnapshot(
    '../../docs/reference/conformance.md',
  );
});
