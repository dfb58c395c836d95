/** What applications do with a bucket at one site of a pair. */
import * as aws from '@aws-sdk/client-s3';
import { readFile } from 'node:fs/promises';
import { rawRequest } from '../raw_request.ts';
import type { Site } from './site.ts';

type Entrance = Pick<Site, 's3' | 'config' | 'endpoint'>;

export class BucketAt {
  readonly #site: Entrance;
  readonly #Bucket: string;

  constructor(site: Entrance, name: string) {
    this.#site = site;
    this.#Bucket = name;
  }

  async create(): Promise<void> {
    await this.#site.s3.send(new aws.CreateBucketCommand({ Bucket: this.#Bucket }));
  }

  async remove(): Promise<void> {
    await this.#site.s3.send(new aws.DeleteBucketCommand({ Bucket: this.#Bucket }));
  }

  /** Returns the ID of the new version. */
  async put(Key: string, Body: string): Promise<string> {
    return (await this.#site.s3.send(new aws.PutObjectCommand({ Bucket: this.#Bucket, Key, Body })))
      .VersionId!;
  }

  /** Deletes a version, or adds a marker. Returns the ID of either. */
  async delete(Key: string, VersionId?: string): Promise<string> {
    const command = new aws.DeleteObjectCommand({ Bucket: this.#Bucket, Key, VersionId });
    return (await this.#site.s3.send(command)).VersionId!;
  }

  /** Returns the content, or the name of the error. */
  async get(Key: string, VersionId?: string): Promise<string> {
    try {
      const { Body } = await this.#site.s3.send(
        new aws.GetObjectCommand({ Bucket: this.#Bucket, Key, VersionId }),
      );
      return await Body!.transformToString();
    } catch (error) {
      if (error instanceof aws.S3ServiceException) return error.name;
      throw error;
    }
  }

  /** Returns the status of a GET without a signature. */
  async getAnonymously(key: string): Promise<number> {
    const { config, endpoint } = this.#site;
    const connection = { port: config.port, ca: await readFile(endpoint.caFile) };
    return (await rawRequest(connection, { target: `/${this.#Bucket}/${key}`, isAnonymous: true })).status;
  }

  /** Lets everybody read the keys with the prefixes in `allow`, except those in `deny`. No prefixes delete the policy. */
  async publish({ allow = [], deny = [] }: { allow?: string[]; deny?: string[] }): Promise<void> {
    const Bucket = this.#Bucket;
    const statement = (Effect: string) => (prefix: string) => ({
      ...{ Effect, Principal: '*', Action: 's3:GetObject' },
      Resource: `arn:aws:s3:::${Bucket}/${prefix}*`,
    });
    const Statement = [...allow.map(statement('Allow')), ...deny.map(statement('Deny'))];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    if (Statement.length === 0) await this.#site.s3.send(new aws.DeleteBucketPolicyCommand({ Bucket }));
    else await this.#site.s3.send(new aws.PutBucketPolicyCommand({ Bucket, Policy }));
  }

  /** Sets one lifecycle rule for all keys, or deletes the rules. */
  async expire(actions?: Partial<aws.LifecycleRule>): Promise<void> {
    const Bucket = this.#Bucket;
    const Rules = [{ ID: 'expire', Status: 'Enabled', Filter: {}, ...actions } as const];
    if (actions === undefined) await this.#site.s3.send(new aws.DeleteBucketLifecycleCommand({ Bucket }));
    else
      await this.#site.s3.send(
        new aws.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }),
      );
  }
}
