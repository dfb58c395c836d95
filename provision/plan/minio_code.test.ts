import { expect, test } from 'vitest';
import { codeText, parseCodeText } from '../../backend/distributed/erasure/codec.ts';
import type { Hardware } from './cluster_choice.ts';
import { machineCode } from './machine_choice.ts';
import { codeBesideMinio, defaultMinioParity } from './minio_code.ts';
import { soonerStop } from './minio_tolerance.ts';
import { defaultCode } from './protection.ts';

function names(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `n${at}`);
}

function hardwareOf(hosts: number, disks: number): Hardware {
  return { hosts: names(hosts), disks: names(disks) };
}

function onMachine(disks: number, { hasRoom }: { hasRoom: boolean }): string {
  const usual = machineCode(names(disks).map((path) => ({ path })));
  return codeText(codeBesideMinio(defaultMinioParity(disks), { usual, disks, fits: () => hasRoom }));
}

test.for([
  [2, '1+1', '1+1'],
  [3, '1+2', '2+1'],
  [4, '2+2', '2+2'],
  [5, '3+2', '3+2'],
  [6, '3+3', '3+3'],
  [7, '4+3', '4+3'],
  [8, '4+4', '4+4'],
  [9, '5+4', '5+4'],
  [12, '8+4', '8+4'],
  [16, '8+4', '12+4'],
] as const)('%i disks get %s, and %s if that is too large', ([disks, roomy, tight]) => {
  expect([true, false].map((hasRoom) => onMachine(disks, { hasRoom }))).toEqual([roomy, tight]);
});

test.for([
  [4, 2, '4+4'],
  [4, 4, '12+4'],
  [3, 8, '8+4'],
] as const)('%i hosts with %i disks get %s, which survives a host', ([hosts, disks, code]) => {
  const hardware = hardwareOf(hosts, disks);
  const takeover = { usual: defaultCode(hardware), disks: hosts * disks, hardware, fits: () => true };
  expect(codeText(codeBesideMinio(4, takeover))).toBe(code);
});

function stopOf(text: string, hardware?: Hardware): string | undefined {
  const code = parseCodeText(text)!;
  const disks = code.data + code.parity;
  const sets = [{ disks, perHost: hardware?.disks.length ?? 1 }];
  return soonerStop({ parity: code.parity, sets }, { code, disks, hardware });
}

test('names both figures and the remedies where s3d stops sooner than MinIO', () => {
  expect(stopOf('4+4')).toMatch(
    /reads with 4 disks down and writes with 3, but s3d serves reads with 1 and writes with 1.*metadata.replicas=5.*s3d recover/,
  );
  expect(stopOf('2+1')).toMatch(/writes with 1, .* writes with 0\. .*code set 1\+2/);
  expect(stopOf('4+4', hardwareOf(4, 2))).toMatch(/2 hosts down.*with 5 hosts, 's3d admin config set/);
  expect(stopOf('12+4', hardwareOf(4, 4))).toMatch(/writes with 0\. A write needs 13.*code set 11\+5/);
  expect(stopOf('8+4', hardwareOf(3, 4))).toMatch(/code set 7\+5/);
  expect(stopOf('3+3', hardwareOf(3, 2))).toBeUndefined();
});
