// One replica of a partition: answers requests while it leads, and decides what retention deletes.
import type { CallOptions, Clock, Replica } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { BATCH_RECORDS_MAX } from '../checks.ts'
import type { PartitionMachine, View } from '../disk/partition-machine.ts'
import type { PartitionCommand } from '../disk/partition-state.ts'
import { sizeOf } from '../disk/segments.ts'
import type { Retention, Topic } from '../log.ts'
import { ignore, Mutex } from '../tasks.ts'
import { recordsOf } from '../wire/batch.ts'
import { concat, pack } from '../wire/message.ts'
import type { PartitionRequest, Request } from '../wire/requests.ts'
import { ATTEMPT_MS, POLL_MS } from '../wire/requests.ts'
import { Roster } from './roster.ts'

/** A page ends with the batch that reaches this size. */
const PAGE_BYTES = 262_144

export class Partition {
  readonly replica: Replica
  readonly machine: PartitionMachine
  /** Its topic, as it was at the start of this replica. */
  readonly topic: Topic
  readonly #clock: Clock
  readonly #closing = new AbortController()
  readonly #call: CallOptions = { timeoutMs: ATTEMPT_MS }
  readonly #maintenance = new Mutex()
  #roster: Roster | undefined

  constructor(clock: Clock, topic: Topic, replica: Replica, machine: PartitionMachine) {
    this.#clock = clock
    this.topic = topic
    this.replica = replica
    this.machine = machine
  }

  async answer(request: PartitionRequest, body: Uint8Array): Promise<Uint8Array> {
    const epoch = this.#leaderEpoch()
    if (request.op === 'append') {
      const timeMs = Math.max(0, Math.floor(this.#clock.wallNow()))
      return this.#propose({ ...request, count: countRecords(body, this.topic), timeMs }, body)
    }
    if (request.op === 'commit' || request.op === 'release' || request.op === 'deleteGroup')
      return this.#propose(request)
    await this.replica.readBarrier('quorum', this.#call)
    const { machine } = this
    // The replica does not notice a failure in retention or compaction until it applies a command. It then stops, and
    // another one leads.
    if (machine.error !== undefined) await this.#propose({ op: 'trim', offset: 0 })
    switch (request.op) {
      case 'fetch':
        if (request.wait && request.offset === machine.state.next) {
          await machine.grown.wait(this.#clock, POLL_MS, this.#closing.signal)
        }
        return machine.read((view) => page(view, request.offset))
      case 'seek':
        return pack({ offset: await machine.read((view) => seek(view, request.timeMs)) })
      case 'offsets':
        return machine.read(({ first, next, segments }) =>
          pack({ first, next, bytes: sizeOf(segments) }),
        )
      case 'lag':
        return machine.read(() => {
          const { first, next, groups } = machine.state
          const committed = groups.get(request.group)?.offset
          return pack({ committed, behind: next - Math.max(first, committed ?? 0) })
        })
      case 'groups':
        return machine.read(() => {
          const { first, next, groups } = machine.state
          const committed = [...groups].map(([name, { offset }]) => [name, offset])
          return pack({ first, next, committed })
        })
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
      const nowMs = this.#clock.wallNow()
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
      await this.#maintenance.run(() => this.machine.close())
    }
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

  async #member(request: Request<'heartbeat' | 'leave'>, epoch: number): Promise<Uint8Array> {
    const nowMs = this.#clock.now()
    if (this.#roster?.epoch !== epoch) this.#roster = new Roster(epoch, nowMs)
    const { fence = 0, offset, owner } = this.machine.state.groups.get(request.group) ?? {}
    if (request.op === 'leave') {
      this.#roster.leave(request)
      return owner?.member === request.member
        ? this.#propose({ ...request, op: 'release', fence })
        : pack({})
    }
    const verdict = this.#roster.heartbeat(request, owner, nowMs)
    if (verdict === 'acquire') return this.#propose({ ...request, op: 'acquire', fence })
    return pack(
      verdict === 'wait' ? {} : { grant: { fence, offset, revoked: verdict === 'release' } },
    )
  }
}

/** Checks the records of a client, which are stored as they are. */
function countRecords(records: Uint8Array, { compact }: Topic): number {
  let count = 0
  for (const { offset, key } of recordsOf({ base: 0, records })) {
    if (offset !== count++ || count > BATCH_RECORDS_MAX || (compact && key === undefined)) {
      throw new QuorateError('MALFORMED', `record ${count} of an append is invalid`)
    }
  }
  if (count === 0) throw new QuorateError('MALFORMED', 'an append without records')
  return count
}

async function page(view: View, offset: number): Promise<Uint8Array> {
  const { first, next } = view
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
    parts.push(bytes)
    size += bytes.length
    if (size >= PAGE_BYTES) return pack({ end }, concat(parts))
  }
  return pack({ end: next }, concat(parts))
}

/** The first retained offset at or after a time. */
async function seek(view: View, timeMs: number): Promise<number> {
  const found = await view.scan({ offset: view.first, timeMs }).next()
  return found.done === true ? view.next : Math.max(view.first, found.value.base)
}

async function retainedFrom(
  view: View,
  { bytes = Infinity, ms }: Retention,
  nowMs: number,
): Promise<number> {
  let offset = ms === undefined ? 0 : await seek(view, nowMs - ms)
  let size = sizeOf(view.segments)
  for (const segment of view.segments) {
    size -= segment.bytes
    if (size < bytes) break
    offset = Math.max(offset, segment.end)
  }
  return offset
}
