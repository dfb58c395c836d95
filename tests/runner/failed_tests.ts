import type { Reporter, SerializedError, TestModule } from 'vitest/node';

const maxListed = 6;
const maxMessageLength = 400;

/** Names what has failed once more, briefly. It comes last, because CI services may show only the end of a log. */
export class FailedTests implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const failures = [...modules.flatMap(failuresOf), ...describe('unhandled error', unhandled)];
    if (failures.length === 0) return;
    process.stdout.write(`failures (${failures.length}):\n${failures.slice(0, maxListed).join('')}`);
  }
}

/** An import or a hook can fail, too. Then the file or the suite has the error, and its tests have none. */
function failuresOf(module: TestModule): string[] {
  const { children, relativeModuleId: file } = module;
  return [
    ...describe(file, module.errors()),
    ...[...children.allSuites()].flatMap((suite) => describe(`${file} > ${suite.fullName}`, suite.errors())),
    ...[...children.allTests('failed')].flatMap((test) =>
      describe(`${file} > ${test.fullName}`, test.result().errors ?? []),
    ),
  ];
}

function describe(name: string, [error]: readonly SerializedError[]): string[] {
  if (error === undefined) return [];
  const message = error.message.replaceAll(/\s+/g, ' ').slice(0, maxMessageLength);
  const place = /[\w.]+\.tsx?:\d+/.exec(error.stack ?? '')?.[0];
  return [`  ${name}\n    ${message}${place === undefined ? '' : ` (${place})`}\n`];
}
