import type { Remote, RemoteTest } from '../../admin/remotes/api.ts';
import type { Session } from '../api/session.ts';

export async function listRemotes(session: Session): Promise<readonly Remote[]> {
  return (await session.json<{ remotes: Remote[] }>('/remotes')).remotes;
}

export function testRemote(session: Session, name: string): Promise<RemoteTest> {
  return session.post(`/remotes/${encodeURIComponent(name)}/test`);
}
