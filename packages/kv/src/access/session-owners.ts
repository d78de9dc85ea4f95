// Which user has opened which session. The answers of a session are kept for commands that are sent again: without
// this, another user could ask for them by the number of the session, or use up the numbers of its commands.
import { LONG_ANSWER_MS } from '@quorate/cluster/internal'
import type { NodeId, ShardId } from '@quorate/core'
import { decodeUtf8 } from '@quorate/core'
import { kvLimits } from '../limits.ts'
import { encodeAdmin } from '../protocol/admin.ts'
import type { KvReply, KvRequest, ReplyError } from '../protocol/wire.ts'

const TIMEOUT_MS = 1_000
/** No call waits for all sessions of a host, and they take seconds on a slow line. */
const LEARN_TIMEOUT_MS = LONG_ANSWER_MS
/** Most sessions that a host names at once: as many as fit into an answer. */
const KNOWN_MAX = 10_000

/** A session with its user. */
type Owned = readonly [shard: ShardId, session: number, user: string]

/** How other hosts are reached. */
export interface SessionOwnersContext {
  /** The hosts of a shard that can be reached, without this one. */
  others(shard: ShardId): readonly NodeId[]
  /** All other hosts that can be reached. */
  all(): readonly NodeId[]
  /** Sends a request to a host. */
  ask(to: NodeId, request: KvRequest): Promise<KvReply>
}

/** The owners of sessions, as far as this host knows them. */
export class SessionOwners {
  readonly #context: SessionOwnersContext
  /** By shard, in order of use, as the shards themselves have their sessions. */
  readonly #shards = new Map<ShardId, Map<number, string>>()
  /** The hosts that were asked for what they know, since they were last reached. */
  readonly #asked = new Set<NodeId>()

  constructor(context: SessionOwnersContext) {
    this.#context = context
  }

  /** The user that has opened a session. */
  of(shard: ShardId, session: number): string | undefined {
    const owners = this.#shards.get(shard)
    const owner = owners?.get(session)
    if (owner === undefined) return undefined
    owners?.delete(session)
    owners?.set(session, owner)
    return owner
  }

  /** Keeps the owner of a session: of as many as a shard has itself. */
  add(shard: ShardId, session: number, user: string): void {
    const owners = this.#shards.get(shard) ?? new Map<number, string>()
    this.#shards.set(shard, owners)
    // The first owner stays: the numbers of sessions are never used twice.
    if (owners.has(session)) return
    owners.set(session, user)
    if (owners.size <= kvLimits.sessionsMax) return
    const [oldest] = owners.keys()
    owners.delete(oldest as number)
  }

  /** The sessions whose owners are known, those that were used last where there are too many. */
  known(): readonly Owned[] {
    const all = [...this.#shards].flatMap(([shard, owners]) =>
      [...owners].map(([session, user]): Owned => [shard, session, user]),
    )
    return all.slice(-KNOWN_MAX)
  }

  /**
   * Called again and again: asks every host that has come for what it knows. This one may have restarted, and the
   * others are about to.
   */
  learn(): void {
    const { all, ask } = this.#context
    const there = all()
    for (const host of this.#asked) if (!there.includes(host)) this.#asked.delete(host)
    const payload = encodeAdmin({ op: 'session-owners' })
    for (const host of there.filter((id) => !this.#asked.has(id))) {
      this.#asked.add(host)
      const hear = (reply: KvReply): void => {
        if (reply.ok) {
          const known = JSON.parse(decodeUtf8(reply.body)) as readonly Owned[]
          for (const one of known) this.add(...one)
        } else if (isWorthRepeating(reply.error)) this.#asked.delete(host)
      }
      ask(host, { kind: 'admin', timeoutMs: LEARN_TIMEOUT_MS, payload }).then(hear, () => {
        this.#asked.delete(host)
      })
    }
  }

  /**
   * Keeps the owner here and on the hosts where the client goes when this one fails. It waits for half of them: with
   * this one they are a majority, in which {@link find} reaches one.
   */
  async announce(shard: ShardId, session: number, user: string): Promise<void> {
    this.add(shard, session, user)
    const payload = encodeAdmin({ op: 'session-opened', shard, session, user })
    const hosts = this.#context.others(shard)
    let missing = Math.ceil(hosts.length / 2)
    await this.#askUntil(hosts, payload, () => --missing === 0)
  }

  /** The owner of a session that was opened through another host. */
  async find(shard: ShardId, session: number): Promise<string | undefined> {
    const payload = encodeAdmin({ op: 'session-owner', shard, session })
    const { others, all } = this.#context
    const near = others(shard)
    // The shard may have moved since: the hosts that had it still know.
    for (const hosts of [near, all().filter((host) => !near.includes(host))]) {
      const answer = await this.#askUntil(hosts, payload, (body) => ownerOf(body) !== null)
      if (answer === undefined) continue
      const owner = ownerOf(answer) as string
      this.add(shard, session, owner)
      return owner
    }
    return undefined
  }

  /** Asks all hosts at once, and resolves with the first answer that is enough, so that a frozen host delays nothing. */
  #askUntil(
    hosts: readonly NodeId[],
    payload: Uint8Array,
    isEnough: (body: Uint8Array) => boolean,
  ): Promise<Uint8Array | undefined> {
    const request = { kind: 'admin', timeoutMs: TIMEOUT_MS, payload } as const
    return new Promise((resolve, reject) => {
      const asked = hosts.map(async (host) => {
        const reply = await this.#context.ask(host, request)
        if (reply.ok && isEnough(reply.body)) resolve(reply.body)
      })
      Promise.all(asked).then(() => resolve(undefined), reject)
    })
  }
}

/** A read can be repeated also where its answer was lost. */
function isWorthRepeating({ code, reason, retryable }: ReplyError): boolean {
  return retryable || (code === 'OUTCOME_UNKNOWN' && reason !== 'exceeds-frame')
}

function ownerOf(answer: Uint8Array): string | null {
  return JSON.parse(decodeUtf8(answer)) as string | null
}
