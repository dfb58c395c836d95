import { describe, expect, it } from 'vitest';
import { Policies } from './policies.ts';

const policies = new Policies({
  actions: new Set(['s3:getobject', 's3:listbucket']),
  objectActions: new Set(['s3:getobject']),
  knownKey: (key) => key.startsWith('aws:'),
});
const allow = '{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"}';
const deny = allow.replace('Allow', 'Deny');

describe('a new policy', () => {
  it('is refused if it has a field twice, since only the last one would count', () => {
    const condition = '{"StringLike":{"aws:Referer":"a"},"StringLike":{"aws:Referer":"b"}}';
    for (const [name, text] of [
      ['Statement', `{"Statement":[${deny}],"Statement":[${allow}]}`],
      ['Effect', `{"Statement":[${allow.replace('{', '{"Effect":"Deny",')}]}`],
      ['StringLike', `{"Statement":[${allow.replace('}', `,"Condition":${condition}}`)}]}`],
    ] as const) {
      expect(() => policies.read(text, 'photos'), text).toThrow(`the field ${name} twice`);
      // A policy that an earlier version accepted goes on being used.
      expect(policies.of(text, 'photos').statements).toHaveLength(1);
    }
    expect(policies.read(`{"Statement":[${deny},${allow}]}`, 'photos').statements).toHaveLength(2);
  });

  it('is refused if one of its actions applies to none of the resources', () => {
    const of = (action: string, resource: string): string =>
      JSON.stringify({ Statement: [{ Effect: 'Deny', Principal: '*', Action: action, Resource: resource }] });
    const bucket = 'arn:aws:s3:::photos';
    const wrong = [
      ['s3:GetObject', bucket],
      ['s3:ListBucket', `${bucket}/*`],
      ['s3:getobj*', bucket],
    ] as const;
    for (const [action, resource] of wrong) {
      const message = `Action does not apply to any resource(s) in statement - ${action}`;
      expect(() => policies.read(of(action, resource), 'photos')).toThrow(message);
      expect(policies.of(of(action, resource), 'photos').statements).toHaveLength(1);
    }
    const right = [
      ['s3:GetObject', `${bucket}/private/*`],
      ['s3:GetObject', `${bucket}*`],
      ['s3:GetObject', '*'],
      ['s3:ListBucket', '*'],
      ['s3:ListBucket', bucket],
      ['s3:*', bucket],
      ['s3:*', `${bucket}/*`],
      ['*', `${bucket}/*`],
    ] as const;
    for (const [action, resource] of right) {
      expect(policies.read(of(action, resource), 'photos').statements).toHaveLength(1);
    }
    const both = { Action: ['s3:GetObject', 's3:ListBucket'], Resource: [bucket, `${bucket}/*`] };
    const others = { Action: 's3:GetObject', NotResource: bucket };
    for (const what of [both, others]) {
      const text = JSON.stringify({ Statement: { Effect: 'Deny', Principal: '*', ...what } });
      expect(policies.read(text, 'photos').statements).toHaveLength(1);
    }
  });

  it('is refused if it names a day that does not exist', () => {
    const until = (date: string): string => {
      const condition = `"Condition":{"DateLessThan":{"aws:CurrentTime":["2031-01-01","${date}"]}}`;
      return `{"Statement":${allow.replace('}', `,${condition}}`)}}`;
    };
    expect(() => policies.read(until('2031-02-30T00:00:00Z'), 'photos')).toThrow('2031-02-30T00:00:00Z');
    expect(policies.of(until('2031-02-30T00:00:00Z'), 'photos').statements).toHaveLength(1);
    expect(policies.read(until('2032-02-29'), 'photos').statements).toHaveLength(1);
    expect(policies.read(until('1956528000'), 'photos').statements).toHaveLength(1);
  });
});
