import { formatNode } from '../../../provision/plan/format_node.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { hostFlagsOf } from '../server_flags.ts';

/** Runs `s3d format -node N`. */
export async function format(call: Call): Promise<void> {
  const flags = hostFlagsOf(call);
  const config = await loadConfig(flags.configFile, flags);
  const node = config.nodes.find((entry) => entry.id === flags.node);
  if (node === undefined)
    throw new UsageError(`-node: give the id of one of the [[nodes]] of ${config.file}`);
  const { clusterId, summary, warnings } = await formatNode(node, config);
  call.output.result({ path: node.path, node: node.id, cluster_id: clusterId, warnings }, [
    summary,
    ...warnings.map((warning) => `warning: ${warning}`),
  ]);
}
