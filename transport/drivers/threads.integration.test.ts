import { transportContract } from '../../tests/contract/transport.ts';
import { threadDriver, ThreadServers } from './threads.ts';

transportContract('threads', {
  driver: () => {
    const servers = new ThreadServers();
    const client = threadDriver((request) => servers.accept(request));
    return { ...servers.driver, connect: (options) => client.connect(options) };
  },
  secure: false,
});
