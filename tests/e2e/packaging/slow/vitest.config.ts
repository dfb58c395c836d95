import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Kubernetes takes longest, and waits for most of that time. So other files run beside it, one after the other. */
class KubernetesFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (moduleId.includes('kubernetes') ? 0 : 1);
    return Promise.resolve(
      files.toSorted((a, b) => rank(a) - rank(b) || a.moduleId.localeCompare(b.moduleId)),
    );
  }
}

const files = (name: string): string[] => [`tests/e2e/packaging/slow/${name}.slow.ts`];
const limits = {
  maxWorkers: 2,
  testTimeout: 900_000,
  hookTimeout: 900_000,
  expect: { poll: { timeout: 120_000, interval: 500 } },
};

/** `make e2e-packaging`: checks of the image, the chart and the package that take too long for CI. */
export default defineConfig({
  test: {
    sequence: { sequencer: KubernetesFirst },
    reporters: ['verbose'],
    projects: [
      { test: { ...limits, name: 'packages', include: files('*'), exclude: files('containers') } },
      // Beside Kubernetes on two cores, the five nodes of Compose stall for seconds, and their client doesn't retry.
      { test: { ...limits, name: 'containers', include: files('containers'), sequence: { groupOrder: 1 } } },
    ],
  },
});
