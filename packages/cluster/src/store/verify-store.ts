// Compares the replicas of a custom store at one log position per shard, and restores those that differ from the majority.
import { decodeUtf8 } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { VerifyOptions, VerifyProblem, VerifyResult } from '../api/status.ts'
import { placementOf } from '../map/shards.ts'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import type { HostRoutes } from './reshard/host-routes.ts'
import type { StoreHandle } from './shard-leaders.ts'
import { TAGS, tagged } from './tags.ts'

/** Verifies all shards within `timeoutMs`. */
export async function verifyStore(
  handle: StoreHandle,
  routes: HostRoutes,
  options: VerifyOptions,
): Promise<VerifyResult> {
  const { restore = true, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  const { clock } = routes
  const untilMs = clock.now() + timeoutMs
  const shards =
    routes.layouts()?.serving ??
    Array.from({ length: handle.sets()[0]?.shards ?? 0 }, (_, at) => at)
  const problems: VerifyProblem[] = []
  for (const [at, shard] of shards.entries()) {
    const [item, number] = [`shard ${at}`, routes.numberOf(shard)]
    // A shard without a quorum must leave time for the others.
    const call: ShardCall = (request, host) =>
      handle.send(number, request, {
        host,
        timeoutMs: Math.max(1, (untilMs - clock.now()) / Math.min(8, shards.length - at + 2)),
      })
    try {
      const found = await verifyShard(call, placementOf(routes.map, number)?.voters ?? [], restore)
      problems.push(...found.map((problem) => ({ item, ...problem })))
    } catch (error) {
      problems.push({ item, result: 'unknown', error: (error as Error).message })
    }
  }
  return { checked: shards.length, problems }
}

type ShardCall = (request: Uint8Array, host?: NodeId) => Promise<Uint8Array>
type Finding = Omit<VerifyProblem, 'item'>

async function verifyShard(
  call: ShardCall,
  voters: readonly NodeId[],
  restore: boolean,
): Promise<readonly Finding[]> {
  const { differing, unknown, hasMajority } = await compare(call, voters)
  if (!restore || !hasMajority || differing.length === 0) {
    return [...unknown, ...differing.map((host) => ({ host, result: 'different' }) as const)]
  }
  const refetches = await Promise.allSettled(
    differing.map((host) => call(tagged(TAGS.refetch), host)),
  )
  // The donor may have been another replica that differs.
  const after = await compare(call, voters)
  const results = differing.map((host, at): Finding => {
    const outcome = refetches[at]
    if (outcome?.status === 'rejected')
      return { host, result: 'different', error: (outcome.reason as Error).message }
    return (
      after.unknown.find((each) => each.host === host) ?? {
        host,
        result: after.differing.includes(host) ? 'different' : 'restored',
      }
    )
  })
  return [...unknown, ...results]
}

async function compare(
  call: ShardCall,
  voters: readonly NodeId[],
): Promise<{ differing: NodeId[]; unknown: Finding[]; hasMajority: boolean }> {
  const request = tagged(TAGS.digest, await call(tagged(TAGS.mark)))
  const answers = await Promise.allSettled(
    voters.map(async (host) => decodeUtf8(await call(request, host))),
  )
  const byDigest = new Map<string, NodeId[]>()
  const unknown: Finding[] = []
  for (const [at, answer] of answers.entries()) {
    const host = voters[at] as NodeId
    if (answer.status === 'rejected')
      unknown.push({ host, result: 'unknown', error: (answer.reason as Error).message })
    else byDigest.set(answer.value, [...(byDigest.get(answer.value) ?? []), host])
  }
  const minorities = [...byDigest.values()].filter(({ length }) => length * 2 <= voters.length)
  return {
    differing: byDigest.size > 1 ? minorities.flat() : [],
    unknown,
    hasMajority: minorities.length < byDigest.size,
  }
}
