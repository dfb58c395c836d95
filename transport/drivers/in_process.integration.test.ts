import { transportContract } from '../../tests/contract/transport.ts';
import { ownServers, withinProcess, type OwnServers } from './in_process.ts';
import { PipeNetwork } from '../testing/pipe.ts';

transportContract('process', {
  driver: () => {
    const servers = new Map<string, NonNullable<ReturnType<OwnServers['get']>>>();
    const pipes = new PipeNetwork().driver;
    const network: typeof pipes = {
      name: 'none',
      connect: () => Promise.reject(new Error('the network was used')),
      listen: async (options, accept) => {
        const listener = await pipes.listen(options, accept);
        for (const [address, server] of ownServers([listener])) servers.set(address, server);
        return listener;
      },
    };
    return withinProcess(network, servers);
  },
  secure: false,
});
