/** Runs a cluster until Ctrl-C, to look into it by hand or to repeat a test without waiting for a new one. */
import { Cluster } from './cluster.ts';

const cluster = await Cluster.open();
process.stdout.write(
  `export S3D_KUBERNETES=${cluster.folder}\n${cluster.enter} kubectl get pods --all-namespaces\n`,
);
