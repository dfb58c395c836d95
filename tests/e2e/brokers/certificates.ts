import { execFile } from 'node:child_process';
import { mkdtemp, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Folder of a broker, with `NAME.pem` and `NAME.key` for `ca`, `other-ca`, `server` (for 127.0.0.1) and `client`. */
export class BrokerFolder {
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async create(): Promise<BrokerFolder> {
    const cwd = await mkdtemp(join(tmpdir(), 's3d-broker-'));
    const signed = '-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE';
    const kinds = {
      ca: '-subj /CN=ca',
      'other-ca': '-subj /CN=other',
      server: `-subj /CN=server ${signed} -addext subjectAltName=IP:127.0.0.1`,
      client: `-subj /CN=s3d ${signed}`,
    };
    for (const [name, more] of Object.entries(kinds)) {
      const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.pem ${more}`;
      await promisify(execFile)('openssl', words.split(' '), { cwd });
    }
    return new BrokerFolder(cwd);
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  read(name: string): Promise<string> {
    return readFile(this.path(name), 'utf8');
  }
}
