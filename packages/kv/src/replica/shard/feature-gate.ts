// Holds back a request in a newer format until every host is known to support it.
import type { Feature } from '../features.ts'
import type { ShardReplicaContext } from './context.ts'

/** Calls `proceed` if all hosts have a feature. They had it when this shard applied the first such command. */
export function requireFeature(
  context: Pick<ShardReplicaContext, 'machine' | 'refusal'>,
  needed: Feature | undefined,
  timeoutMs: number,
  proceed: () => void,
  refuse: (error: unknown) => void,
): void {
  const { machine } = context
  if (needed === undefined || (needed === 'lifetimes' && machine.hasNewerCommands)) return proceed()
  if (needed === 'transactions' && machine.transactions.isUsed) return proceed()
  // Followers check too, since the runtime could forward the command to the leader.
  context.refusal(needed, timeoutMs).then((refusal) => {
    if (refusal !== undefined) refuse(refusal)
    else proceed()
  }, refuse)
}
