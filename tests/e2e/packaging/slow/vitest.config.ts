import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Kubernetes takes longest, and waits for most of that time. So the other files run beside it, one after the other. */
class KubernetesFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (moduleId.includes('kubernetes') ? 0 : 1);
    return Promise.resolve(
      files.toSorted((a, b) => rank(a) - rank(b) || a.moduleId.localeCompare(b.moduleId)),
    );
  }
}

/** `make e2e-packaging`: checks of the image, the chart and the package that take too long for CI. */
export default defineConfig({
  test: {
    include: ['tests/e2e/packaging/slow/*.slow.ts'],
    maxWorkers: 2,
    sequence: { sequencer: KubernetesFirst },
    reporters: ['verbose'],
    testTimeout: 900_000,
    hookTimeout: 900_000,
    expect: { poll: { timeout: 120_000, interval: 500 } },
  },
});
