/**
 * Runs before every file of the unit tier. A process or a socket makes a test depend on the machine's load, so they are
 * refused here.
 */
import childProcess, { ChildProcess } from 'node:child_process';
import { Socket as UdpSocket } from 'node:dgram';
import { syncBuiltinESMExports } from 'node:module';
import { Server, Socket } from 'node:net';

function refuse(): never {
  throw new Error(
    'a unit test starts no process and opens no socket; name the file NAME.integration.test.ts',
  );
}

Object.assign(Server.prototype, { listen: refuse });
Object.assign(Socket.prototype, { connect: refuse });
Object.assign(UdpSocket.prototype, { bind: refuse });
Object.assign(ChildProcess.prototype, { spawn: refuse });
Object.assign(childProcess, { spawnSync: refuse, execSync: refuse, execFileSync: refuse });
syncBuiltinESMExports();
