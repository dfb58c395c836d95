import { afterEach, describe } from 'vitest';
import { connectionContract } from './transport/connections.ts';
import { flowContract, type OwnRig } from './transport/flow.ts';
import { requestContract } from './transport/requests.ts';
import { securityContract } from './transport/security.ts';
import { type ContractSubject, Rig } from '../../transport/testing/rig.ts';

/** Tests that every transport driver must pass, for client and server. */
export function transportContract(name: string, subject: ContractSubject): void {
  describe(`${name}: transport contract`, () => {
    const rig = new Rig(subject);
    afterEach(() => rig.close());
    const ownRig: OwnRig = ({ onTestFinished }) => {
      const own = new Rig(subject);
      onTestFinished(() => own.close());
      return own;
    };
    requestContract(rig);
    // The last tests of the one and the first of the other wait for real deadlines, all at the same time.
    flowContract(rig, ownRig);
    connectionContract(rig, ownRig);
    securityContract(rig);
  });
}
