import type { VNode } from 'preact';
import type { PageProps } from '../ui/pages.tsx';
import { Heading } from '../ui/parts.tsx';

export function BucketSettings({ route }: PageProps): VNode {
  return <Heading title={route.parameters.get('bucket') ?? ''} hint="Settings" />;
}
