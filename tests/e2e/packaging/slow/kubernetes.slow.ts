/** Runs the chart on a real Kubernetes. All groups of tests share one cluster, and each has a namespace of its own. */
import { beforeAll, beforeEach, describe } from 'vitest';
import { Cluster } from './kubernetes/cluster.ts';
import { features } from './kubernetes/features.ts';
import { lifeOfAStore } from './kubernetes/life.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.open();
  return cluster.close;
});
beforeEach(({ task, onTestFailed }) => onTestFailed(() => cluster.saveLogs(task.name)));

describe('the life of a store', () => lifeOfAStore(() => cluster));
describe('the features of the chart', () => features(() => cluster));
