/**
 * Runs Ceph's public S3 suite (https://github.com/ceph/s3-tests) against a store that it starts, with three accounts:
 *
 *   node tests/conformance/run.ts --suite ../s3-tests [--backend filesystem|distributed|postgres] [--part NAME] [--workers 4] [-- pytest arguments]
 *   node tests/conformance/run.ts --suite ../s3-tests [--backend filesystem|distributed|postgres] [--part NAME] --again
 *
 * The suite is a checkout of your own; nothing of it is kept here. Without `--part`, all parts in parts.ts run, or `s3` if
 * there are pytest arguments. For other parts than `s3`, <backend> below is followed by `-NAME`.
 * Each case's outcome goes to artifacts/conformance/<backend>.xml (JUnit; `-alone.xml` for those
 * that run by themselves) and, one line a case, to <backend>.txt; exit code 0 says that the suite ran, not that all
 * cases passed. `--again` runs only what failed in the last run, as a busy machine makes cases fail by their time limits,
 * and writes down what comes of it instead; pytest arguments run a choice and write no <backend>.txt. `check.ts` holds reasons.toml against the outcomes.
 */
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { access, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { Cluster } from '../harness/cluster.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { otherKeys, testKeys, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { outcomesOf, type CaseOutcome } from './outcomes.ts';
import { parts, runName, type Part, type Preparation, type SuiteUser } from './parts.ts';

const directory = resolve('artifacts/conformance');
/** The suite creates its own buckets several times, which is only allowed in this region. */
const region = 'us-east-1';
/** Length of a day for lifecycle rules, in seconds. */
const lifecycleDayS = 10;
const caseTimeoutS = 600;
const tenantKeys = {
  accessKeyId: 'AKIATENANTTENANTTEN1',
  secretAccessKey: 'test-secret-key-of-the-tenant-account',
};

/** Names of the encryption keys that the suite uses. */
const kmsKeys = ['suite-key-1', 'suite-key-2'] as const;

const { values: flags, positionals: pytestArguments } = parseArgs({
  options: {
    suite: { type: 'string' },
    backend: { type: 'string', default: 'filesystem' },
    part: { type: 'string' },
    workers: { type: 'string', default: '4' },
    again: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
await main();

async function main(): Promise<void> {
  const { suite, backend, part: only = pytestArguments.length > 0 ? 's3' : undefined } = flags;
  const chosen = Object.entries(parts).filter(([name]) => name === (only ?? name));
  if (
    suite === undefined ||
    chosen.length === 0 ||
    !['filesystem', 'distributed', 'postgres'].includes(backend)
  ) {
    throw new Error(
      `usage: run.ts --suite CHECKOUT [--backend filesystem|distributed|postgres] [--part ${Object.keys(parts).join('|')}] [--workers N]`,
    );
  }
  const venv = await installSuite(suite);
  for (const [name, part] of chosen)
    await runPart(part, { suite, venv, stem: join(directory, runName(backend, name)) });
}

/** @param place.stem begins the names of the files with the outcomes. */
async function runPart(
  part: Part,
  place: { readonly suite: string; readonly venv: string; readonly stem: string },
): Promise<void> {
  const { venv, stem } = place;
  const store = await startStore(flags.backend, part.config);
  let prepared: Preparation = {};
  try {
    prepared = (await part.prepare?.({ config: store.config, suite: place.suite })) ?? {};
    const { suite = place.suite } = prepared;
    const settings = join(store.config.directory, 's3tests.conf');
    await writeFile(settings, suiteSettings(store.config.port, prepared));
    const caFile = join(store.config.basePath, 'certs', 'ca.pem');
    const before = flags.again ? await lastOutcomes(`${stem}.txt`) : [];
    const outcomes = new Map(before.map((one) => [one.name, one]));
    for (const { name, workers, cases } of await runs(part, { suite, before })) {
      const report = `${stem}${name}.xml`;
      await runSuite({ suite, venv, settings, report, caFile, workers, cases });
      for (const one of outcomesOf(await readFile(report, 'utf8'))) outcomes.set(one.name, one);
    }
    await conclude([...outcomes.values()], `${stem}.txt`);
  } finally {
    await Promise.all([prepared.stop?.(), store.stop()]);
  }
}

interface Run {
  /** Name of the report. */
  readonly name: string;
  readonly workers: number;
  readonly cases: readonly string[];
}

async function lastOutcomes(outcomesFile: string): Promise<readonly CaseOutcome[]> {
  const lines = (await readFile(outcomesFile, 'utf8')).trimEnd().split('\n');
  return lines.map((line) => {
    const [outcome, name = '', reason = ''] = line.split('\t');
    if (outcome !== 'passed' && outcome !== 'failed' && outcome !== 'skipped') {
      throw new Error(`${outcomesFile} is no list of outcomes`);
    }
    return { name, outcome, reason };
  });
}

async function conclude(outcomes: readonly CaseOutcome[], outcomesFile: string): Promise<void> {
  const sorted = [...outcomes].sort((a, b) => (a.name < b.name ? -1 : 1));
  const lines = sorted.map(({ name, outcome, reason }) => `${outcome}\t${name}\t${reason}`);
  if (pytestArguments.length === 0) await writeFile(outcomesFile, `${lines.join('\n')}\n`);
  else for (const line of lines) process.stdout.write(`${line}\n`);
  for (const outcome of ['passed', 'failed', 'skipped'] as const) {
    process.stdout.write(`${outcome}: ${outcomes.filter((one) => one.outcome === outcome).length}\n`);
  }
}

async function runs(
  { files, marks = '', lonely = [], isSerial = false }: Part,
  { suite, before }: { readonly suite: string; readonly before: readonly CaseOutcome[] },
): Promise<readonly Run[]> {
  const workers = isSerial ? 0 : Number(flags.workers);
  if (pytestArguments.length > 0) return [{ name: '-choice', workers, cases: pytestArguments }];
  if (flags.again) {
    const sources = await Promise.all(files.map((file) => readFile(join(suite, file), 'utf8')));
    const cases = before
      .filter(({ outcome }) => outcome === 'failed')
      .map(({ name }) => {
        const at = sources.findLastIndex((source) => source.includes(`def ${name.split('[')[0] ?? ''}(`));
        return `${files[Math.max(at, 0)]}::${name}`;
      })
      .sort((a, b) => Number(lonely.includes(b)) - Number(lonely.includes(a)));
    return cases.length === 0 ? [] : [{ name: '-again', workers: 0, cases }];
  }
  const others = {
    name: '',
    workers,
    cases: [...lonely.flatMap((name) => ['--deselect', name]), '-m', marks, ...files],
  };
  return lonely.length === 0 ? [others] : [{ name: '-alone', workers: 0, cases: lonely }, others];
}

async function startStore(
  backend: string,
  tables = '',
): Promise<{ readonly config: TestConfig; readonly stop: () => Promise<void> }> {
  const distributed = backend !== 'filesystem';
  const config = await writeTestConfig({
    nodes: distributed ? 5 : 0,
    databases: backend === 'postgres' ? backend : distributed ? 3 : 0,
    region,
    top: 'signature_v2 = "all"',
    extra: `[[auth]]
access_key_id = "${tenantKeys.accessKeyId}"
secret_access_key = "${tenantKeys.secretAccessKey}"
account_id = "333333333333"
name = "tenant"
email = "tenant@example.com"
[encryption]
key_file = "../encryption.keys"
# The suite expects that new buckets have no default encryption.
at_rest = false

[logging]
interval = "5s"

[lifecycle]
debug_day = "${lifecycleDayS}s"

${tables}`,
  });
  await writeFile(join(config.directory, 'encryption.keys'), keyFile(), { mode: 0o600 });
  if (distributed) {
    const cluster = await Cluster.start(config.file);
    return {
      config,
      stop: async () => {
        await cluster.stop();
        await config.remove();
      },
    };
  }
  const server = await ServerProcess.start({
    name: 'filesystem',
    args: ['-config', config.file],
    logFile: join(directory, 'filesystem.log'),
  });
  return {
    config,
    stop: async () => {
      await server.kill('SIGTERM');
      await config.remove();
    },
  };
}

/** Returns a file with encryption keys. The first one is used for SSE-S3. */
function keyFile(): string {
  const tables = kmsKeys.map(
    (id) => `[[keys]]\nid = "${id}"\nkey = "${randomBytes(32).toString('hex')}"\nkms = true\n`,
  );
  return `active = "${kmsKeys[0]}"\n${tables.join('')}`;
}

/** Creates a virtual environment with the packages of the suite's requirements.txt. */
async function installSuite(suite: string): Promise<string> {
  const venv = join(directory, 'venv');
  await mkdir(directory, { recursive: true });
  const pytest = join(venv, 'bin/pytest');
  const installed = await access(pytest).then(
    () => true,
    () => false,
  );
  if (installed) return venv;
  const run = promisify(execFile);
  await run('python3', ['-m', 'venv', '--clear', venv]);
  await run(join(venv, 'bin/pip'), [
    'install',
    '--quiet',
    '--disable-pip-version-check',
    '-r',
    join(suite, 'requirements.txt'),
    'pytest-xdist',
    'pytest-timeout',
  ]);
  return venv;
}

async function runSuite(run: {
  readonly suite: string;
  readonly venv: string;
  readonly settings: string;
  readonly report: string;
  readonly caFile: string;
  readonly workers: number;
  readonly cases: readonly string[];
}): Promise<void> {
  const pytest = spawn(
    join(run.venv, 'bin/pytest'),
    [
      '-q',
      '--tb=line',
      '-p',
      'no:cacheprovider',
      '-p',
      'suite_plugin',
      `--timeout=${caseTimeoutS}`,
      `--numprocesses=${run.workers}`,
      `--junitxml=${run.report}`,
      ...run.cases,
    ],
    {
      cwd: run.suite,
      stdio: ['ignore', 'inherit', 'inherit'],
      env: {
        ...process.env,
        PYTHONPATH: import.meta.dirname,
        PYTHONDONTWRITEBYTECODE: '1',
        S3TEST_CONF: run.settings,
        // A few cases ignore ssl_verify and need this.
        AWS_CA_BUNDLE: run.caFile,
        REQUESTS_CA_BUNDLE: run.caFile,
        SSL_CERT_FILE: run.caFile,
        AWS_DEFAULT_REGION: region,
      },
    },
  );
  await new Promise<void>((done, fail) => {
    pytest.once('error', fail);
    // 0: all cases passed. 1: some failed. Any other code means that the suite did not run.
    pytest.once('exit', (code) =>
      code === 0 || code === 1 ? done() : fail(new Error(`pytest ended with ${code}`)),
    );
  });
}

function suiteSettings(
  port: number,
  { users = {}, settings = '', storageClasses = [] }: Preparation,
): string {
  const account = (section: string, usual: SuiteUser): string => {
    const { name, id, accessKeyId, secretAccessKey } = users[section] ?? usual;
    return `
[${section}]
display_name = ${name}
user_id = ${id}
email = ${name}@example.com
access_key = ${accessKeyId}
secret_key = ${secretAccessKey}
`;
  };
  const main = { ...testKeys, id: '111111111111', name: 'main' };
  const other = { ...otherKeys, id: '222222222222', name: 'other' };
  const tenant = { ...tenantKeys, id: '333333333333', name: 'tenant' };
  // The suite has no setting for a CA: verify=True would accept only public ones.
  return `[DEFAULT]
host = 127.0.0.1
port = ${port}
is_secure = True
ssl_verify = False

[fixtures]
bucket prefix = s3d-{random}-
${account('s3 main', main)}api_name = ${region}
lc_debug_interval = ${lifecycleDayS}
storage_classes = ${storageClasses.join(', ')}
kms_keyid = ${kmsKeys[0]}
kms_keyid2 = ${kmsKeys[1]}
${account('s3 alt', other)}
${account('s3 tenant', tenant)}tenant =
${account('iam', main)}
${account('iam root', main)}
${account('iam alt root', other)}
${settings}
`;
}
