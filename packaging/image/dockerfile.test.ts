import { expect, test } from 'vitest';
import { parseStages, settingsOf, type Settings } from './dockerfile.ts';

function settings(...lines: string[]): Settings {
  return settingsOf(parseStages(['FROM scratch', ...lines].join('\n'))[0]!);
}

test('settings have the form that runtimes read', () => {
  expect(
    settings(
      'LABEL one="two words" \\\n      other=word',
      'ENV A=b=c D=""',
      'EXPOSE 80 443/udp',
      'VOLUME ["/data"]',
      'HEALTHCHECK --interval=10s --start-period=2m --retries=4 CMD ["check", "now"]',
    ),
  ).toEqual({
    Labels: { one: 'two words', other: 'word' },
    Env: ['A=b=c', 'D='],
    ExposedPorts: { '80/tcp': {}, '443/udp': {} },
    Volumes: { '/data': {} },
    Healthcheck: { Test: ['CMD', 'check', 'now'], Interval: 10e9, StartPeriod: 120e9, Retries: 4 },
  });
});

test.each([
  'RUN true',
  'ENV A b',
  'ENV PATH=/opt:$PATH',
  'HEALTHCHECK CMD check',
  'HEALTHCHECK --interval=1m30s CMD ["check"]',
  'HEALTHCHECK --start-interval=1s CMD ["check"]',
])('%s is refused, not misread', (line) => {
  expect(() => settings(line)).toThrow("doesn't support");
});
