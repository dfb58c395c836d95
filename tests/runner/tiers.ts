import { globSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

/**
 * Returns the tier of a test file, from its path. `make test` runs `unit`, and the others have targets of their names.
 *
 * Unit tests start no process and open no socket. Integration tests may, and they are also those that wait for real
 * timeouts or work for long on real files. End-to-end tests use real clients.
 */
export function tierOf(file: string): 'unit' | 'integration' | 'e2e' | 'e2e-large' {
  if (file.startsWith('tests/e2e-large/')) return 'e2e-large';
  if (file.startsWith('tests/e2e/')) return 'e2e';
  if (file.startsWith('tests/integration/') || file.endsWith('.integration.test.ts')) return 'integration';
  return 'unit';
}

/** Returns the test files of a tier, relative to the root. */
export function filesOf(tier: ReturnType<typeof tierOf>): string[] {
  const exclude = ['**/node_modules', '**/dist', 'artifacts', 'data'];
  return globSync('**/*.test.ts', { cwd: root, exclude }).filter((file) => tierOf(file) === tier);
}

/**
 * Returns whether a test needs a worker of its own: it replaces modules, which a reused worker may have loaded,
 * it measures memory, as the contract of backends does, or it counts timers, which an earlier file's work may set.
 * So does an integration test that spies, replaces a clock or counts open files: connections of earlier files may still be
 * closing, and modules would remember a time that later files haven't reached.
 */
export function needsOwnWorker(file: string): boolean {
  const signs = /\bvi\.(?:mock|doMock|resetModules|getTimerCount)\(|\bmemoryUsage\(|\bbackendContract\(/;
  const signsOfIntegration = /\bvi\.(?:spyOn|useFakeTimers)\(|\/proc\/self\/fd/;
  const text = readFileSync(join(root, file), 'utf8');
  return signs.test(text) || (tierOf(file) === 'integration' && signsOfIntegration.test(text));
}
