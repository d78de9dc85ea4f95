// One replica of a partition: answers requests while it leads, and decides what retention deletes.
import type { OpeningShard } from '@quorate/cluster'
import type { CallOptions, Clock, PoolShare, Replica } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { chargeResponse, responseBudget } from '@quorate/core/internal'
import { Exclusive } from '@quorate/runtime/internal'
import { BATCH_RECORDS_MAX } from '../checks.ts'
import type { View } from '../disk/partition-machine.ts'
import { isAppend, PartitionMachine } from '../disk/partition-machine.ts'
import type { PartitionCommand } from '../disk/partition-state.ts'
import { sizeOf } from '../disk/segments.ts'
import type { Retention, TopicSettings } from '../log.ts'
import { ignore } from '../tasks.ts'
import { recordsOf } from '../wire/batch.ts'
import { concat, pack, unpack } from '../wire/message.ts'
import type { Address, PartitionRequest, Request } from '../wire/requests.ts'
import { ATTEMPT_MS, keyOf, POLL_MS } from '../wire/requests.ts'
import type { HostContext } from './context.ts'
import { repair } from './repair.ts'
import { Roster } from './roster.ts'

/** A page ends with the batch that reaches this size. */
const PAGE_BYTES = 262_144
const SCRUB_BYTES = 16_777_216

export class Partition {
  readonly replica: Replica
  readonly machine: PartitionMachine
  readonly address: Address
  /** As they were at the start of this replica. */
  readonly #settings: TopicSettings
  readonly #context: HostContext
  readonly #clock: Clock
  readonly #closing = new AbortController()
  readonly #call: CallOptions = { timeoutMs: ATTEMPT_MS }
  readonly #maintenance = new Exclusive()
  #roster: Roster | undefined
  #repairing: Promise<void> | undefined

  static async open(
    context: HostContext,
    address: Address,
    settings: TopicSettings,
    createReplica: OpeningShard['createReplica'],
  ): Promise<Partition> {
    const { files, directory, consensus, snapshots } = context
    const machine = await PartitionMachine.open(files, `${directory}/${keyOf(address)}`, settings)
    try {
      const replica = await createReplica({
        consensus,
        stateMachine: machine,
        snapshots,
        stateBytes: machine.recordBytes,
        mayGrow: isAppend,
      })
      return new Partition(context, address, settings, replica, machine)
    } catch (error) {
      await machine.close().catch(ignore)
      throw error
    }
  }

  private constructor(
    context: HostContext,
    address: Address,
    settings: TopicSettings,
    replica: Replica,
    machine: PartitionMachine,
  ) {
    this.#context = context
    this.#clock = context.host.clock
    this.address = address
    this.#settings = settings
    this.replica = replica
    this.machine = machine
    machine.onDamage(() => this.#repairIfDamaged())
    this.#repairIfDamaged()
  }

  /** Whether another replica may succeed where this replica has failed. */
  get isImpaired(): boolean {
    const { replica, machine } = this
    if (replica.status !== 'open' || machine.error !== undefined) return true
    return machine.damage !== undefined && replica.consensus().membership.voters.length > 1
  }

  /** Verifies some records, and starts a repair if they are damaged. Resolves with where to continue, if any remain. */
  async scrub(offset: number): Promise<number | undefined> {
    if (this.machine.damage !== undefined) throw this.machine.damage as Error
    return this.machine.scrub(offset, SCRUB_BYTES)
  }

  async answer(
    request: Exclude<PartitionRequest, { op: 'scrub' }>,
    body: Uint8Array,
    user?: string,
  ): Promise<Uint8Array> {
    const epoch = this.#leaderEpoch()
    if (request.op === 'append') return this.#append(request, body)
    if (request.op === 'import') {
      if (request.state?.evictions !== undefined) await this.#propose({ op: 'enableEviction' })
      return this.#propose(request, body)
    }
    if (
      request.op === 'commit' ||
      request.op === 'release' ||
      request.op === 'deleteGroup' ||
      request.op === 'resetGroup'
    )
      return this.#propose(request)
    await this.replica.readBarrier('quorum', this.#call)
    const { machine } = this
    // The replica does not notice a failure in retention or compaction until it applies a command. It then stops, and
    // another one leads.
    if (machine.error !== undefined) await this.#propose({ op: 'trim', offset: 0 })
    switch (request.op) {
      case 'fetch':
        if (request.wait && request.offset === machine.state.next) {
          await machine.grown.wait(this.#context.pollTimers, POLL_MS, this.#closing.signal)
        }
        return machine.read((view) => {
          // After an eviction, the next charge fails, and the client retries.
          const memory = responseBudget(this.#context.host).open(user, ignore)
          return page(view, request.offset, memory).finally(() => memory.close())
        }, user)
      case 'seek':
        return pack({ offset: await machine.read((view) => seek(view, request.timeMs), user) })
      case 'offsets':
        return machine.read(
          ({ first, next, segments }) => pack({ first, next, bytes: sizeOf(segments) }),
          user,
        )
      case 'lag':
        return machine.read(() => {
          const { first, next, groups } = machine.state
          const committed = groups.get(request.group)?.offset
          return pack({ committed, behind: next - Math.max(first, committed ?? 0) })
        }, user)
      case 'groups':
        return machine.read(() => {
          const { first, next, groups } = machine.state
          const committed = [...groups].map(([name, { offset }]) => [name, offset])
          if (request.withDetails !== true) return pack({ first, next, committed })
          const { voters, learners } = this.replica.consensus().membership
          const { producers, evictions } = machine.state.save()
          const details = { voters, learners, producers, evictions, fence: machine.state.fence }
          return pack({ first, next, committed, details })
        }, user)
      default:
        if (this.#leaderEpoch() !== epoch)
          throw new QuorateError('NOT_LEADER', 'the leader has changed')
        return this.#member(request, epoch)
    }
  }

  /** Makes a follower contact its leader: a hibernating group does not notice by itself that the leader has stopped. */
  wake(): void {
    this.replica.readBarrier('quorum', this.#call).catch(ignore)
  }

  /** Applies the current retention of its topic, and compaction. */
  maintain(retention: () => Retention): Promise<void> {
    return this.#maintenance.run(async () => {
      const { signal } = this.#closing
      if (signal.aborted || this.replica.status !== 'open') return
      const nowMs = this.#context.time.agreed()
      if (this.replica.consensus().role === 'leader') {
        const offset = await this.machine.read((view) => retainedFrom(view, retention(), nowMs))
        // After a failure, the next round or the next leader proposes it again.
        if (offset > this.machine.state.first)
          await this.#propose({ op: 'trim', offset }).catch(ignore)
      }
      await this.machine.clean(nowMs, signal).catch((error: unknown) => {
        if (!signal.aborted) throw error
      })
    })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    try {
      await this.replica.close()
    } finally {
      await this.#repairing
      await this.#maintenance.run(() => this.machine.close())
    }
  }

  #repairIfDamaged(): void {
    if (this.machine.damage === undefined) return
    this.#repairing ??= repair(
      this.#context.host,
      this.replica,
      this.machine,
      this.#closing.signal,
    ).finally(() => (this.#repairing = undefined))
  }

  #leaderEpoch(): number {
    const { role, leader, epoch } = this.replica.consensus()
    if (role === 'leader') return epoch
    this.wake()
    throw new QuorateError(
      'NOT_LEADER',
      `host ${this.replica.id} does not lead ${this.replica.group}`,
      { details: { leader } },
    )
  }

  #propose(command: PartitionCommand, body?: Uint8Array): Promise<Uint8Array> {
    return this.replica.propose(pack(command, body), this.#call)
  }

  async #append(request: Request<'append'>, body: Uint8Array): Promise<Uint8Array> {
    const { time } = this.#context
    const timeMs =
      time.agreed() ?? (await time.estimate(this.replica.consensus().membership.voters))
    // V8 is slow to add fields after a spread.
    const command = Object.assign({}, request, {
      count: countRecords(body, this.#settings),
      timeMs,
    })
    if (!request.named || this.machine.state.evictsProducers) return this.#propose(command, body)
    const reply = await this.#propose(command, body)
    if (unpack<{ error?: { code: string } }>(reply).head.error?.code !== 'LIMIT_EXCEEDED')
      return reply
    await this.#propose({ op: 'enableEviction' })
    return this.#propose(command, body)
  }

  async #member(request: Request<'heartbeat' | 'leave'>, epoch: number): Promise<Uint8Array> {
    const nowMs = this.#clock.now()
    if (this.#roster?.epoch !== epoch)
      this.#roster = new Roster(epoch, nowMs, this.#settings.partitions)
    this.#roster.noteProvisional(this.replica.consensus().isProvisional === true, nowMs)
    const { fence = 0, offset, owner } = this.machine.state.groups.get(request.group) ?? {}
    if (request.op === 'leave') {
      this.#roster.leave(request)
      return owner?.member === request.member
        ? this.#propose({ ...request, op: 'release', fence })
        : pack({})
    }
    const verdict = this.#roster.heartbeat(request, owner, nowMs)
    if (verdict === 'acquire') {
      const { owned: _owned, ...member } = request
      return this.#propose({ ...member, op: 'acquire', fence })
    }
    return pack(
      verdict === 'wait' ? {} : { grant: { fence, offset, revoked: verdict === 'release' } },
    )
  }
}

/** Checks the records of a client, which are stored as they are. */
function countRecords(records: Uint8Array, { compact }: TopicSettings): number {
  let count = 0
  for (const { offset, key } of recordsOf({ base: 0, records })) {
    if (offset !== count++ || count > BATCH_RECORDS_MAX || (compact && key === undefined)) {
      throw new QuorateError('MALFORMED', `record ${count} of an append is invalid`)
    }
  }
  if (count === 0) throw new QuorateError('MALFORMED', 'an append without records')
  return count
}

async function page(view: View, offset: number, memory: PoolShare): Promise<Uint8Array> {
  const { first, next, cleaned, dropped } = view
  const details = { first, next }
  if (offset < first)
    throw new QuorateError(
      'COMPACTED',
      `retention has deleted offset ${offset}; read from ${first}`,
      { details },
    )
  if (offset > next)
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `offset ${offset} is beyond the end of the partition, ${next}`,
      { details },
    )
  const parts: Uint8Array[] = []
  let size = 0
  for await (const { bytes, end } of view.scan({ offset })) {
    chargeResponse(memory, bytes.length)
    parts.push(bytes)
    size += bytes.length
    if (size >= PAGE_BYTES) return pack({ end, cleaned, dropped }, concat(parts))
  }
  return pack({ end: next, cleaned, dropped }, concat(parts))
}

/** The first retained offset at or after a time. */
async function seek(view: View, timeMs: number): Promise<number> {
  const found = await view.scan({ offset: view.first, timeMs }).next()
  return found.done === true ? view.next : Math.max(view.first, found.value.base)
}

async function retainedFrom(
  view: View,
  { bytes = Infinity, ms }: Retention,
  nowMs: number | undefined,
): Promise<number> {
  let offset = ms === undefined || nowMs === undefined ? 0 : await seek(view, nowMs - ms)
  let size = sizeOf(view.segments)
  for (const segment of view.segments) {
    size -= segment.bytes
    if (size < bytes) break
    offset = Math.max(offset, segment.end)
  }
  return offset
}
