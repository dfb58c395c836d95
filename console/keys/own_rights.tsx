import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { Heading, Name, Table } from '../ui/parts.tsx';

/** Shows the person's grants, and the names of their IAM policies. */
export function Policies({ session }: { readonly session: Session }): VNode {
  const { policy, policies } = session.person;
  const rows = policy.map(({ bucket, actions }) => [<Name text={bucket} />, actions.join(', ')]);
  return (
    <>
      <Heading title="Policies" hint="Bucket policies and ACLs apply as well." />
      {(rows.length > 0 || policies.length === 0) && (
        <Table title="Granted to you" columns={['Buckets', 'Actions']} rows={rows} />
      )}
      {policies.length > 0 && (
        <Table
          title="IAM policies"
          columns={['Policy']}
          rows={policies.map((name) => [<Name text={name} />])}
        />
      )}
    </>
  );
}
