import type { VNode } from 'preact';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Heading } from '../ui/parts.tsx';
import type { Migrations } from './arrived.tsx';
import { BucketsStep } from './buckets_step.tsx';
import { MigrationProgress } from './progress.tsx';
import { SourceStep } from './source_step.tsx';
import { UsersStep } from './users_step.tsx';

/** Leads through a move from another store. Its only state is the address and what the server knows. */
export function Wizard(props: PageProps): VNode {
  return (
    <>
      <Heading
        title="Move in"
        hint="Bring buckets with their history from MinIO, AWS or any S3, while clients go on working. The source is never changed."
      />
      {stepOf(props)}
    </>
  );
}

function stepOf({ session, route: { parameters } }: PageProps): VNode {
  const step = parameters.get('step');
  const remote = parameters.get('remote');
  if (step === null) return <Resumed session={session} />;
  if (remote === null) return <SourceStep session={session} />;
  const Step = step === 'users' ? UsersStep : BucketsStep;
  return <Step key={remote} session={session} remote={remote} />;
}

function Resumed({ session }: Pick<PageProps, 'session'>): VNode {
  const loaded = useJson<Migrations>(session, '/migrations');
  return (
    <When loaded={loaded}>
      {({ migrations, minio_disks }) =>
        migrations.length === 0 && minio_disks === undefined ? (
          <SourceStep session={session} />
        ) : (
          <MigrationProgress session={session} />
        )
      }
    </When>
  );
}
