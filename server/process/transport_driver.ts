import type { Driver } from '../../transport/driver.ts';
import { tcpFirstDriver } from '../../transport/drivers/auto.ts';
import type { DriverName } from '../../transport/drivers/select.ts';
import type { Config } from '../config/config.ts';

/** Returns the driver that the config selects. */
export function transportDriver(config: Config): DriverName {
  return config.transport.driver;
}

/**
 * Returns the driver for connections to the database. `auto` prefers TCP here: Raft's messages are small, each waits
 * for the previous one, and a message over TCP takes about half the CPU time of one over QUIC. The advantages of QUIC
 * (no head-of-line blocking, loss recovery) matter for the large transfers between gateways and shard nodes.
 */
export function databaseDriver(config: Config): DriverName | Driver {
  const driver = transportDriver(config);
  return driver === 'auto' ? tcpFirstDriver : driver;
}

/**
 * Returns the driver for a second connection to a shard node, which carries the shards of repair and rebalancing.
 * Undefined if they use the ordinary one. Nobody waits for one of these shards, so what counts is the CPU time for each
 * byte, and that is far lower over TCP.
 */
export function repairDriver(config: Config): Driver | undefined {
  return transportDriver(config) === 'auto' ? tcpFirstDriver : undefined;
}
