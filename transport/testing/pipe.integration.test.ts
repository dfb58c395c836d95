import { transportContract } from '../../tests/contract/transport.ts';
import { PipeNetwork } from './pipe.ts';

transportContract('pipe', { driver: () => new PipeNetwork().driver, secure: false });
