import { transportContract } from '../../tests/contract/transport.ts';
import { selectDriver } from './select.ts';

transportContract('webtransport', { driver: () => selectDriver('webtransport'), secure: true });
