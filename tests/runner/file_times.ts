import type { Reporter, TestModule } from 'vitest/node';

/** With `S3D_TEST_TIMES=1`, as CI sets it, prints the times of each test file in seconds, the most expensive first. */
export class FileTimes implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    if (process.env['S3D_TEST_TIMES'] !== '1') return;
    const rows = modules.map((module) => {
      const { own, children } = module.meta().cpuSeconds ?? { own: NaN, children: NaN };
      const { duration, collectDuration } = module.diagnostic();
      return { file: module.relativeModuleId, own, children, wall: (duration + collectDuration) / 1000 };
    });
    const line = (cells: readonly string[], name: string): string =>
      `${cells.map((cell) => cell.padStart(9)).join('')}  ${name}\n`;
    const lines = rows
      .toSorted((a, b) => (b.own + b.children || 0) - (a.own + a.children || 0))
      .map(({ file, own, children, wall }) =>
        line(
          [own, children, wall].map((n) => n.toFixed(1)),
          file,
        ),
      );
    process.stdout.write(line(['own CPU', 'children', 'wall'], 'file') + lines.join(''));
  }
}
