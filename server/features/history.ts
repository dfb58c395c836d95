import { hostname } from 'node:os';
import { historyRoutes } from '../../admin/history/routes.ts';
import type { HistorySource } from '../../admin/history/source.ts';
import { describeJob } from '../../admin/jobs/routes.ts';
import { formatAddress } from '../../base/http/address.ts';
import { adminAddress, adminUsesTls } from '../config/roles.ts';
import { readCapacity, readEventTargets, readTotals } from '../history/figures.ts';
import { HistoryRecorder } from '../history/recorder.ts';
import { keepMsOfRows, sharedReading } from '../metrics/reading.ts';
import { formatVersion } from '../version.ts';
import type { Feature, FeatureGateway } from './feature.ts';

/** Records this gateway's traffic and jobs, and the store's capacity, until the process ends. */
export const history: Feature = {
  start: (gateway) => ({ history: recordHistory(gateway) }),
  routes: historyRoutes,
};

function recordHistory(parts: FeatureGateway<undefined>): HistorySource {
  const { config, settings, roles, flags, logger, shutdown } = parts.context;
  const { state, view, registry, jobs } = parts;
  // Hosts share their config, so its `host` often says only that they listen on all addresses.
  const listening = ['0.0.0.0', '::'].includes(config.host) ? hostname() : config.host;
  const host = (roles.isWholeStore ? undefined : roles.nodes[0]?.host) ?? listening;
  const admin = formatAddress(adminAddress({ ...config, host }));
  const relayPort = config.admin.relay_port;
  const usages = sharedReading(parts.usages, { keepMs: ({ length }) => keepMsOfRows(length) });
  const recorder = new HistoryRecorder({
    state,
    logger,
    gateway: {
      name: formatAddress({ host, port: config.port }),
      adminUrl: `${adminUsesTls(config) ? 'https' : 'http'}://${admin}`,
      ...(relayPort !== undefined && { relayUrl: `https://${formatAddress({ host, port: relayPort })}` }),
      servesS3: !flags.shardsOnly,
      format: formatVersion,
    },
    totals: () => readTotals(registry),
    work: async () => ({
      jobs: (await jobs.known({ isLocal: true })).map(describeJob),
      eventTargets: await readEventTargets(registry, settings.current.notifications),
    }),
    capacity: async () =>
      readCapacity(view, (await usages())?.reduce((sum, { bytes }) => sum + bytes, 0) ?? null),
    // LevelDB takes no more writes after one has failed.
    hasRoom: async () =>
      config.backend !== 'filesystem' ||
      !(await view.disks()).some(({ name, isFull }) => name === 'metadata' && isFull),
  });
  jobs.hear(() => recorder.otherReports());
  recorder.start();
  shutdown.add('history', () => recorder.close());
  return recorder;
}
