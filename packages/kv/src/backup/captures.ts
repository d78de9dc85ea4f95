// Captures for backups. A capture is a shard's state at one log position, which a backup reads page
// by page while writes continue. Nothing is copied up front, but values that are overwritten must
// be kept. Captures are therefore limited in number, and released when their reader goes away.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import { fairPool } from '@quorate/core/internal'
import type { Clock, FairPool, MaybePromise, PoolShare, Timer } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { kvLimits } from '../limits.ts'
import { prefixEnd, rawKey, rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import { hexOf, keyOfHex, rangeFromJson, rangeJson } from '../machine/key-range.ts'
import type { RangeJson } from '../machine/key-range.ts'
import type { ShardCapture, ReplicaMachine } from '../machine/shard-machine.ts'
import type { CaptureRequest, HeldState } from '../protocol/capture.ts'

/** Most states of one shard that are held at a time. */
const CAPTURES_MAX = 4
/** A state without reads for this long is released. */
const IDLE_MS = 60_000
const PAGE_BYTES = 524_288

export interface BackupEntry {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** The remaining TTL in milliseconds; 0 for no TTL. */
  readonly ttlMs: number
}

interface Held extends ShardCapture {
  readonly timeMs: number
  readonly slot: PoolShare
  idleTimer: Timer
  /** The keys that expired while other shards were captured. */
  expired?: ReadonlySet<RawKey>
}

/** The held states of one shard's replica. */
class Captures {
  readonly #machine: ReplicaMachine
  readonly #clock: Clock
  readonly #held = new Map<number, Held>()
  readonly #slots: FairPool
  readonly #newId: () => number
  /**
   * Captures that have timed out while the shard was unchanged. They retain no overwritten values,
   * so they stay for a slow reader until the next command or capture.
   */
  readonly #idle = new Set<number>()

  constructor(machine: ReplicaMachine, clock: Clock, newId: () => number) {
    this.#machine = machine
    this.#clock = clock
    this.#slots = fairPool(CAPTURES_MAX, clock)
    this.#newId = newId
    machine.onApplied(() => this.#dropIdle())
  }

  hold(timeMs: number, user: string | undefined): { readonly id: number; readonly state: Held } {
    this.#dropIdle()
    const slot = this.#slots.open(user)
    if (!slot.request(1)) {
      const message = `${CAPTURES_MAX} backups read from shard ${this.#machine.shard} already`
      throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
    }
    const id = this.#newId()
    try {
      const state = { ...this.#machine.capture(), timeMs, slot, idleTimer: this.#releaseLater(id) }
      this.#held.set(id, state)
      return { id, state }
    } catch (error) {
      slot.close()
      throw error
    }
  }

  /** A page of a state, which is released with the last page. */
  page(
    id: number,
    from: RawKey,
    to: RawKey | undefined,
    bytesMax: number,
    keep: boolean,
    expiredBy: number | undefined,
  ): MaybePromise<Uint8Array> {
    const held = this.#held.get(id)
    if (held === undefined) {
      throw new QuorateError('COMPACTED', 'the state of the shard is no longer held')
    }
    this.#idle.delete(id)
    held.idleTimer.cancel()
    held.idleTimer = this.#releaseLater(id)
    if (expiredBy !== undefined) held.expired ??= this.#removedKeys(held.revision, expiredBy)
    const writer = new ByteWriter(65_536)
    let more = false
    const scanning = held.entries.scan(from, to, (key, { value, expiresMs }) => {
      const ttlMs = expiresMs === 0 ? 0 : expiresMs - held.timeMs
      // The key has expired, although no command has removed it yet.
      if (ttlMs < 0 || (ttlMs === 0 && expiresMs > 0)) return true
      if (held.expired?.has(key) === true) return true
      if (writer.length > 0 && writer.length + key.length + value.length > bytesMax) {
        more = true
        return false
      }
      writeEntry(writer, { key: rawKeyBytes(key), value, ttlMs })
      return true
    })
    const finish = (): Uint8Array => {
      writer.uint8(more ? 1 : 0)
      if (!more && !keep) this.#release(id)
      return writer.finish()
    }
    return scanning === undefined ? finish() : scanning.then(finish)
  }

  releaseAll(): void {
    for (const id of this.#held.keys()) this.#release(id)
  }

  /**
   * The keys that were removed after revision `after`, up to `last`.
   *
   * Writes pause while a backup captures all shards, but keys still expire. A shard that is
   * captured later may hold a write that depended on such an expiry, so the backup omits these
   * keys. If the history no longer has an expiry, the key stays in the backup with its short
   * remaining TTL.
   */
  #removedKeys(after: number, last: number): Set<RawKey> {
    if (this.#machine.revision < last)
      throw new QuorateError('COMPACTED', 'the host of the state has fallen behind its shard')
    const keys = new Set<RawKey>()
    this.#machine.history.read(after, (changes) => {
      if (changes.some(({ revision }) => revision > last)) return false
      for (const { key, value } of changes) if (value === undefined) keys.add(key)
      return true
    })
    return keys
  }

  #releaseLater(id: number): Timer {
    return this.#clock.setTimer(IDLE_MS, () => {
      if (this.#held.get(id)?.revision === this.#machine.revision) this.#idle.add(id)
      else this.#release(id)
    })
  }

  #dropIdle(): void {
    for (const id of this.#idle) this.#release(id)
  }

  #release(id: number): void {
    this.#held.get(id)?.idleTimer.cancel()
    this.#held.get(id)?.entries.release()
    this.#held.get(id)?.slot.close()
    this.#held.delete(id)
    this.#idle.delete(id)
  }
}

const captures = new WeakMap<ReplicaMachine, Captures>()
const closedMachines = new WeakSet<ReplicaMachine>()
const lastIds = new WeakMap<CaptureHost, number>()

/** What states are held with. */
type CaptureHost = Pick<Host, 'id' | 'clock' | 'random'>

/**
 * Returns a capture id. Ids start at a random number: if they started at 1, a backup that continues
 * after this host has restarted could read pages from the capture of another backup.
 */
function nextId(host: CaptureHost): number {
  // The label includes the time, because the host may have the same seed at each start.
  const label = `kv/captures/${host.clock.wallNow()}`
  const last = lastIds.get(host) ?? host.random.fork(label).uint32() * 2 ** 20
  lastIds.set(host, last + 1)
  return last + 1
}

/**
 * Holds the state of a shard as it is now.
 *
 * @param start - the next key that the backup needs. If a split or merge has moved it to another
 * shard, no page would be read, so the state is only described.
 */
export function holdState(
  machine: ReplicaMachine,
  host: CaptureHost,
  timeMs: number,
  start?: string,
  user?: string,
): HeldState {
  if (closedMachines.has(machine))
    throw new QuorateError('UNAVAILABLE', 'the replica has closed', { retryable: true })
  const { epoch } = machine
  const served = machine.range && rangeJson(machine.range)
  if (start !== undefined && (served === undefined || !rangeHolds(served, start))) {
    return describeState(machine, host)
  }
  let held = captures.get(machine)
  if (held === undefined) {
    held = new Captures(machine, host.clock, () => nextId(host))
    captures.set(machine, held)
  }
  const { id, state } = held.hold(timeMs, user)
  const range = state.range && rangeJson(state.range)
  return { capture: id, host: host.id, revision: state.revision, epoch, ...(range && { range }) }
}

/** Reports the current state of a shard without holding it. */
export function describeState(
  { revision, epoch, range }: ReplicaMachine,
  host: CaptureHost,
): HeldState {
  return { capture: 0, host: host.id, revision, epoch, ...(range && { range: rangeJson(range) }) }
}

/** Releases the held states of a replica that is closing, and refuses new ones. */
export function closeCaptures(machine: ReplicaMachine): void {
  closedMachines.add(machine)
  captures.get(machine)?.releaseAll()
}

/**
 * A page of a state that this host holds.
 *
 * @param bytesMax - lowers the page size for hosts with small frames
 * @throws QuorateError `COMPACTED` if this host does not hold the capture
 */
export function heldPage(
  machine: ReplicaMachine | undefined,
  request: CaptureRequest & { readonly op: 'captured' },
  bytesMax: number = PAGE_BYTES,
): MaybePromise<Uint8Array> {
  const held = machine && captures.get(machine)
  if (held === undefined)
    throw new QuorateError('COMPACTED', 'the host holds no state of the shard')
  const { start, end } = rangeFromJson(request.range)
  return held.page(
    request.capture,
    start,
    end,
    Math.min(bytesMax, PAGE_BYTES),
    request.keep === true,
    request.expiredBy,
  )
}

/** The request for what follows the last key of a page. */
export function afterKey(range: RangeJson, key: Uint8Array): RangeJson {
  // The successor of a key is normally the key plus a zero byte. For a key of the maximum length,
  // that bound would be too long. No other key begins with such a key, so its prefix end serves.
  const isLongest = key.length === kvLimits.keyBytesMax
  const next = isLongest ? prefixEnd(key) : Uint8Array.of(...key, 0)
  const start = hexOf(rawKey(next))
  return range.end === undefined ? { start } : { start, end: range.end }
}

/** Whether a range begins with a key or before it, and ends after it. */
export function rangeHolds({ start, end }: RangeJson, key: string): boolean {
  const raw = keyOfHex(key)
  return keyOfHex(start) <= raw && (end === undefined || raw < keyOfHex(end))
}

/** Appends an entry. */
export function writeEntry(writer: ByteWriter, { key, value, ttlMs }: BackupEntry): void {
  writer.bytes(key)
  writer.varint(ttlMs)
  writer.bytes(value)
}

/** Reads entries up to the last `tail` bytes; they are views. */
export function readEntries(bytes: Uint8Array, tail = 0): BackupEntry[] {
  const reader = new ByteReader(bytes)
  const entries: BackupEntry[] = []
  while (reader.remaining > tail) {
    const [key, ttlMs] = [reader.bytes(), reader.varint()]
    entries.push({ key, ttlMs, value: reader.bytes() })
  }
  return entries
}
