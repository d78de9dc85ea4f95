// Compares the replicas of a shard at one position of its log, and restores those that differ. Its leader
// does it: every replica keeps its state at the same `tick` command, and answers with a digest of it.
import { reportDifferences } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { encodeCommand } from '../machine/command.ts'
import { decodeResult } from '../machine/result.ts'
import { encodeAdmin } from '../protocol/admin.ts'
import type { ShardReplica } from '../replica/shard-replica.ts'
import type { Store } from '../replica/store.ts'
import type { ComparedReplica, DigestRequest, ShardComparison } from '../protocol/compare.ts'

/** The part of the remaining time that each step gets: a silent or lagging host must leave some for the next steps. */
const SHARES: Readonly<Record<DigestRequest['op'], number>> = {
  mark: 1 / 4,
  digest: 7 / 8,
  refill: 7 / 8,
}

/** A mark takes no work, whatever the size of the shard. */
const MARK_MAX_MS = 5_000

interface Answer {
  readonly host: NodeId
  readonly digest?: string
  readonly error?: string
}

/**
 * Compares the replicas of a shard that is led here.
 *
 * @throws QuorateError as for a command of the shard
 */
export async function compareReplicas(
  store: Store,
  served: ShardReplica,
  isRestoring: boolean,
  timeoutMs: number,
): Promise<ShardComparison> {
  const { replica, machine } = served
  const { shard } = machine
  const { membership } = replica.consensus()
  const voters = new Set([...membership.voters, ...membership.outgoing])
  const hosts = [...new Set([...voters, ...membership.learners])].toSorted()
  const { clock } = store.host
  const deadline = clock.now() + timeoutMs
  const ask = async (host: NodeId, request: DigestRequest): Promise<Answer> => {
    const left = Math.max(1, Math.floor((deadline - clock.now()) * SHARES[request.op]))
    const reply = await store.ask(host, {
      kind: 'admin',
      timeoutMs: request.op === 'mark' ? Math.min(left, MARK_MAX_MS) : left,
      payload: encodeAdmin(request),
    })
    if (reply.ok) return { host, digest: JSON.parse(decodeUtf8(reply.body)) as string }
    return { host, error: reply.error.message }
  }
  const marked = await Promise.all(hosts.map((host) => ask(host, { op: 'mark', shard })))
  const revision = await tick(served, timeoutMs)
  const answers = await Promise.all(
    marked.map(async (answer) => {
      if (answer.error !== undefined) return answer
      return ask(answer.host, { op: 'digest', shard, revision })
    }),
  )
  const right = digestOfMost(answers, voters)
  const digests = new Set(answers.flatMap(({ digest }) => digest ?? []))
  const restored = new Map<NodeId, Answer>()
  if (isRestoring && right !== undefined) {
    const wrong = answers.filter(({ digest }) => digest !== undefined && digest !== right)
    // All of them get the state of the current leader, so that state must be known to be right.
    const { leader } = replica.consensus()
    const isLeaderRight = answers.some(({ host, digest }) => host === leader && digest === right)
    const failure = isLeaderRight || wrong.length === 0 ? undefined : await letLead(right)
    const refill = async ({ host }: Answer): Promise<Answer> => {
      if (failure === undefined) return ask(host, { op: 'refill', shard })
      return { host, error: `no leader is known to have the right state: ${failure.message}` }
    }
    // At once, as none of them leads from then on.
    for (const answer of await Promise.all(wrong.map(refill))) restored.set(answer.host, answer)
  }
  const found = { shard, revision, replicas: answers.map(resultOf) }
  reportDifferences(store, found)
  return found

  function resultOf({ host, digest, error }: Answer): ComparedReplica {
    if (error !== undefined) return { host, result: 'unknown', error }
    // With one digest in all nothing differs, though most replicas have not answered.
    if (digest === right || digests.size === 1) return { host, result: 'equal' }
    const refilled = restored.get(host)
    if (refilled !== undefined && refilled.error === undefined) return { host, result: 'restored' }
    return { host, result: 'different', error: refilled?.error }
  }

  /** Transfers the leadership to a voter with this digest; resolves with the error if that fails. */
  async function letLead(digest: string): Promise<Error | undefined> {
    const to = answers.find((answer) => answer.digest === digest && voters.has(answer.host))?.host
    try {
      await replica.transferLeadership(to, { timeoutMs: Math.max(1, deadline - clock.now()) })
      return undefined
    } catch (error) {
      return error as Error
    }
  }
}

/** Appends a command that changes nothing but the time; resolves with its revision. */
async function tick(served: ShardReplica, timeoutMs: number): Promise<number> {
  const { shard, epoch } = served.machine
  // Where the shard is ahead, the time of the majority would set its replicas back to the last write.
  const command = encodeCommand({ type: 'tick', shard, epoch, timeMs: served.nowMs ?? 0 })
  const result = decodeResult(await served.proposeTimed(command, { timeoutMs }))
  if (!result.ok) throw new QuorateError(result.code, result.message)
  return result.revision
}

/** The digest that a majority of the voters have. */
function digestOfMost(answers: readonly Answer[], voters: ReadonlySet<NodeId>): string | undefined {
  const counts = new Map<string, number>()
  for (const { host, digest } of answers) {
    if (digest === undefined || !voters.has(host)) continue
    const count = (counts.get(digest) ?? 0) + 1
    if (count * 2 > voters.size) return digest
    counts.set(digest, count)
  }
  return undefined
}
