// Chooses which release leads a custom store with one shard.
import type { openStore } from 'quorate'

/** Resolves with whether the host leads the shard of the custom store already. */
export async function moveLeader(
  stores: readonly Awaited<ReturnType<typeof openStore>>[],
  id: string,
): Promise<boolean> {
  const leader = stores
    .flatMap((store) => store.host.replicas())
    .find((one) => /^kv-s\d+-0$/.test(one.group) && one.consensus().role === 'leader')
  if (leader?.id !== id) await leader?.transferLeadership(id)
  return leader?.id === id
}
