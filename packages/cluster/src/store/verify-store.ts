// Compares the replicas of a custom store's shards, and repairs replicas that differ from the
// majority. To compare a shard, a host appends a special log entry, called a mark. Each replica
// computes a digest of its state when it applies the mark, and the host compares the digests.
//
// `verify` compares all shards on request. In addition, each host periodically compares the
// replicas of each shard that it leads.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { NodeId, ShardId, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { VerifyOptions, VerifyProblem, VerifyResult } from '../api/status.ts'
import { indexInSet, placementOf } from '../map/shards.ts'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import {
  areEqual,
  differingReplicas,
  reportDifferences,
  scheduleComparisons,
} from '../sets/comparisons.ts'
import type { Comparison } from '../sets/comparisons.ts'
import { VERSION } from '../version.ts'
import type { HostRoutes } from './reshard/host-routes.ts'
import type { StoreHandle } from './shard-leaders.ts'
import type { StoreShard } from './store-shard.ts'
import { TAGS, tagged } from './tags.ts'

/**
 * The timeout for telling a replica to expect a mark. The timeout does not depend on the shard's
 * size, because the replica only stores a token that identifies the mark.
 */
const ANNOUNCE_MAX_MS = 5_000

interface VerifierContext {
  readonly name: string
  readonly host: Host
  readonly routes: HostRoutes
  readonly compareEveryMs: number
  handle(): StoreHandle
}

type ShardCall = (request: Uint8Array, host?: NodeId, timeoutMs?: number) => Promise<Uint8Array>
type Found = Omit<Comparison, 'shard'>
type Finding = Found['replicas'][number]

/**
 * A mark that has been appended. `index` is its log index. `absent` lists the replicas that will
 * not compute a digest at this mark, each with the result `unknown`.
 */
interface Mark {
  readonly index: Uint8Array
  readonly absent: readonly Finding[]
}

export class StoreVerifier {
  readonly #context: VerifierContext
  /** Maps each replica on this host to the number of its shard in the cluster's shard map. */
  readonly #locals = new Map<StoreShard, ShardId>()
  #stop: Unsubscribe | undefined

  constructor(context: VerifierContext) {
    this.#context = context
    differingReplicas(context)
  }

  /**
   * Includes a local replica in the periodic comparison until the returned function is called. The
   * comparison timer stops when the last replica is removed, so no timer is left after the cluster
   * closes.
   */
  watch(local: StoreShard, number: ShardId): Unsubscribe {
    this.#locals.set(local, number)
    this.#stop ??= scheduleComparisons(this.#context, this.#context.compareEveryMs, {
      locals: () => this.#locals.keys(),
      revisionOf,
      compare: (led, timeoutMs) => this.#compareLed(led, timeoutMs),
    })
    return () => {
      this.#locals.delete(local)
      if (this.#locals.size > 0) return
      this.#stop?.()
      this.#stop = undefined
    }
  }

  /** Verifies all shards within `timeoutMs`. */
  async verify(options: VerifyOptions): Promise<VerifyResult> {
    const { restore = true, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    const { routes, handle } = this.#context
    const { clock } = routes
    const untilMs = clock.now() + timeoutMs
    const shards =
      routes.layouts()?.serving ??
      Array.from({ length: handle().sets()[0]?.shards ?? 0 }, (_, at) => at)
    const problems: VerifyProblem[] = []
    for (const [at, shard] of shards.entries()) {
      const [item, number] = [`shard ${at}`, routes.numberOf(shard)]
      // Use only a part of the remaining time, so that a shard without a quorum leaves time for the
      // other shards.
      const call: ShardCall = (request, host) =>
        handle().send(number, request, {
          host,
          timeoutMs: Math.max(1, (untilMs - clock.now()) / Math.min(8, shards.length - at + 2)),
        })
      const mark = async (): Promise<Mark> => ({ index: await call(tagged(TAGS.mark)), absent: [] })
      try {
        const found = await verifyShard(call, mark, this.#votersOf(number), restore)
        reportDifferences(this.#context, { ...found, shard: at })
        for (const { result, ...rest } of found.replicas)
          if (result !== 'equal') problems.push({ item, result, ...rest })
      } catch (error) {
        problems.push({ item, result: 'unknown', error: (error as Error).message })
      }
    }
    return { checked: shards.length, problems }
  }

  async #compareLed(led: StoreShard, timeoutMs: number): Promise<number | undefined> {
    const { host, routes, handle } = this.#context
    const [number, revision] = [this.#locals.get(led) as ShardId, revisionOf(led)]
    const voters = this.#votersOf(number)
    if (voters.length < 2) return undefined
    const call: ShardCall = (request, to, withinMs = timeoutMs) =>
      handle().send(number, request, { host: to, timeoutMs: withinMs })
    const mark = (): Promise<Mark> => announcedMark(call, voters, `${host.id} ${host.clock.now()}`)
    const found = await verifyShard(call, mark, voters, true)
    const position = routes.layouts()?.serving.findIndex((one) => routes.numberOf(one) === number)
    const comparison = { ...found, shard: position ?? indexInSet(number) }
    reportDifferences(this.#context, comparison)
    return areEqual(comparison) ? revision : undefined
  }

  #votersOf(number: ShardId): readonly NodeId[] {
    return placementOf(this.#context.routes.map, number)?.voters ?? []
  }
}

/**
 * Returns a shard's revision, a number that changes with each write. Returns `undefined` if the
 * periodic comparison must skip the shard.
 *
 * A shard is skipped if it has no `ledger`, the object that holds its revision. Such a shard is
 * either unused, or is still replaying commands from its log. In the second case, computing a
 * digest would block the shard. A shard is also skipped if a reshard is still copying records into
 * it, or has retired it.
 */
function revisionOf({ program: { machine } }: StoreShard): number | undefined {
  return machine.handover === undefined ? machine.ledger?.revision : undefined
}

/**
 * Sends each voter a token that identifies a new mark, and then proposes the mark. A replica
 * computes a digest at this mark only if it holds the token. Tokens are kept only in memory, so a
 * restarted replica does not compute the digest again when it replays its log.
 *
 * Replicas on a different Quorate release are left out, because they may encode an equal state
 * differently. Replicas with a different definition of the store can still be compared, because
 * replicas only apply the changes that a command made, and do not run the command.
 */
async function announcedMark(
  call: ShardCall,
  voters: readonly NodeId[],
  name: string,
): Promise<Mark> {
  const token = encodeUtf8(name)
  const announce = async (host: NodeId): Promise<void> => {
    const release = decodeUtf8(await call(tagged(TAGS.expectMark, token), host, ANNOUNCE_MAX_MS))
    if (release !== VERSION)
      throw new QuorateError('NOT_SUPPORTED', `host ${host} runs release ${release}`)
  }
  const answers = await Promise.allSettled(voters.map(announce))
  const absent = answers.flatMap((answer, at) =>
    answer.status === 'rejected' ? unknown(voters[at] as NodeId, answer.reason) : [],
  )
  if (voters.length - absent.length >= 2)
    return { index: await call(tagged(TAGS.mark, token)), absent }
  throw new QuorateError(
    'UNAVAILABLE',
    `fewer than two replicas can be compared: ${absent[0]?.error}`,
  )
}

async function verifyShard(
  call: ShardCall,
  mark: () => Promise<Mark>,
  voters: readonly NodeId[],
  restore: boolean,
): Promise<Found> {
  const found = await compare(call, await mark(), voters)
  const hasMajority = found.replicas.some(({ result }) => result === 'equal')
  const differing = found.replicas.filter(({ result }) => result === 'different')
  if (!restore || !hasMajority || differing.length === 0) return found
  const refetches = await Promise.allSettled(
    differing.map(({ host }) => call(tagged(TAGS.refetch), host)),
  )
  // Compare again to confirm the repair, because a replica may have fetched its new state from
  // another replica that also differs from the majority.
  const after = await mark()
    .then((next) => compare(call, next, voters))
    .catch((error: unknown) => ({ replicas: voters.map((host) => unknown(host, error)) }))
  const replicas = found.replicas.map((before, at): Finding => {
    const refetch = refetches[differing.indexOf(before)]
    if (refetch === undefined) return before
    if (refetch.status === 'rejected')
      return { ...before, error: (refetch.reason as Error).message }
    // Report the replica as `different` unless the second comparison has confirmed the repair.
    const now = after.replicas[at] as Finding
    return { ...now, result: now.result === 'equal' ? 'restored' : 'different' }
  })
  return { ...found, replicas }
}

/**
 * Fetches each voter's digest at the mark, and compares the digests. The results are in the order
 * of `voters`.
 */
async function compare(
  call: ShardCall,
  { index, absent }: Mark,
  voters: readonly NodeId[],
): Promise<Found> {
  const answers = await Promise.all(
    voters.map(
      async (host) =>
        absent.find((each) => each.host === host) ??
        call(tagged(TAGS.digest, index), host).then(decodeUtf8, (error) => unknown(host, error)),
    ),
  )
  const digests = answers.filter((answer) => typeof answer === 'string')
  const replicas = answers.map((answer, at): Finding => {
    if (typeof answer !== 'string') return answer
    const agreeing = digests.filter((digest) => digest === answer).length
    const isEqual = agreeing === digests.length || agreeing * 2 > voters.length
    return { host: voters[at] as NodeId, result: isEqual ? 'equal' : 'different' }
  })
  return { revision: Number(decodeUtf8(index)), replicas }
}

function unknown(host: NodeId, cause: unknown): Finding {
  return { host, result: 'unknown', error: (cause as Error).message }
}
