// What commands see and change: a few keys as they were read, with the changes of earlier commands on
// top. The changes become one transaction, which holds only while what was seen is still true.
import { QuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { kvLimits } from '@quorate/kv'
import type { KvEntry, WriteStep } from '@quorate/kv'
import { StoreKeysPage } from './listed-keys.ts'

/** A value and when it expires. */
export interface Held {
  readonly value: Uint8Array
  /** When it expires, in milliseconds since 1970 by the clock of this host; `undefined`: never. */
  readonly expiresAtMs: number | undefined
}

/** When a written key expires: at a time, never, or when it would have expired before. */
export type Expiry = number | undefined | 'keep'

/** What the store holds for a key. */
interface Loaded extends Held {
  readonly version: number
}

interface Change {
  readonly key: Buffer
  /** What the key holds afterwards. */
  readonly held: Held | undefined
  /** Whether the time at which it expires stays as the store has it. */
  readonly keeps: boolean
  /** Whether only that time changes. */
  readonly touches: boolean
}

/** One list for each length of a short key. Filling it costs less than the native call of `toString`. */
const argumentLists = Array.from({ length: 33 }, (_, length) => [...new Uint8Array(length)])

/** Names a key in a map. */
export function keyName(key: Buffer): string {
  const codes = argumentLists[key.length]
  if (codes === undefined) return key.toString('latin1')
  for (let at = 0; at < codes.length; at++) codes[at] = key[at] as number
  return String.fromCharCode.apply(null, codes)
}

/** The longest lifetime that a store takes, less what log time may be ahead. */
const LIFETIME_MAX_MS = 2 ** 52
/** Most bytes that a view reads, and that a reply has. */
export const REPLY_BYTES_MAX = 67_108_864
/** Most keys of one read, which bounds by how much it exceeds that limit. */
const READ_KEYS_MAX = 512
/** A stored expiry that differs more from the TTL is on another clock than this host's. */
const EXPIRY_TOLERANCE_MS = 5_000

/** Where a view reads. */
export interface Source {
  /** The options of a call to the store; throws after the deadline. */
  options(): CallOptions
  /** Charges memory to the response budget; throws if it does not fit. */
  charge(bytes: number): void
  get(keys: readonly Buffer[]): Promise<readonly (KvEntry | undefined)[]>
  scan(prefix: Buffer): AsyncIterable<KvEntry>
  expiryOf(key: Buffer, version: number): Promise<number | undefined>
}

/** Keys as a few commands see them, one after the other. */
export class View {
  /** The time of all these commands. */
  readonly nowMs: number
  readonly source: Source
  /** The expiry times that must be stored exactly. All others are stored as TTLs, which do not depend on this host's clock. */
  readonly absoluteTimes: Set<number> = new Set()
  /** How often it has read from the source. */
  reads = 0
  readonly #loaded = new Map<string, Loaded | undefined>()
  #listed: StoreKeysPage | undefined
  #changes = new Map<string, Change>()
  #readBytes = 0
  #writtenBytes = 0

  constructor(nowMs: number, source: Source) {
    this.nowMs = nowMs
    this.source = source
  }

  /** Reads the keys that it lacks, and the exact expiry times of those in `timed`. */
  async load(keys: readonly Buffer[], timed: readonly Buffer[]): Promise<void> {
    const [missing, names]: [Buffer[], string[]] = [[], []]
    for (const key of keys) {
      const name = keyName(key)
      if (this.#loaded.has(name)) continue
      this.#loaded.set(name, undefined)
      missing.push(key)
      names.push(name)
    }
    for (const name of this.#listed?.take(names) ?? []) {
      this.#loaded.set(name, undefined)
      missing.push(Buffer.from(name, 'latin1'))
      names.push(name)
    }
    for (let from = 0; from < missing.length; from += READ_KEYS_MAX) {
      this.reads++
      const entries = await this.source.get(missing.slice(from, from + READ_KEYS_MAX))
      entries.forEach((entry, at) => {
        if (entry === undefined) return
        const { value, version, ttlMs } = entry
        this.#loaded.set(names[from + at] as string, {
          value,
          version,
          expiresAtMs: ttlMs && this.nowMs + ttlMs,
        })
        this.#readBytes += value.length
      })
      this.checkSize()
    }
    if (timed.length > 0) await Promise.all(timed.map((key) => this.#loadExpiry(key)))
  }

  async #loadExpiry(key: Buffer): Promise<void> {
    const loaded = this.#loaded.get(keyName(key))
    if (loaded?.expiresAtMs === undefined) return
    const expiresAtMs = (await this.source.expiryOf(key, loaded.version)) ?? 0
    if (
      expiresAtMs <= this.nowMs ||
      Math.abs(expiresAtMs - loaded.expiresAtMs) > EXPIRY_TOLERANCE_MS
    )
      return
    this.#loaded.set(keyName(key), { ...loaded, expiresAtMs })
    this.absoluteTimes.add(expiresAtMs)
  }

  /** The keys with a prefix that match, in order. */
  async keys(prefix: Buffer, matches: (key: Buffer) => Promise<boolean>): Promise<Buffer[]> {
    const listed = (this.#listed ??= new StoreKeysPage())
    const names = new Set<string>()
    for await (const entry of this.source.scan(prefix)) {
      const key = Buffer.from(entry.key)
      if (!(await matches(key))) continue
      const name = keyName(key)
      names.add(name)
      if (!this.#loaded.has(name)) this.source.charge(listed.add(name, entry.value))
    }
    for (const [name, { key, held }] of this.#changes) {
      if (held === undefined) names.delete(name)
      else if (name.startsWith(keyName(prefix)) && (await matches(key))) names.add(name)
    }
    return [...names].toSorted().map((name) => Buffer.from(name, 'latin1'))
  }

  /** Whether `get` has the value of a key from a scan, without its expiry. */
  isListed(key: Buffer): boolean {
    return this.#listed?.get(keyName(key)) !== undefined
  }

  /** What a key holds. It must have been loaded or listed. */
  get(key: Buffer): Held | undefined {
    const name = keyName(key)
    const change = this.#changes.get(name)
    if (change !== undefined && !change.keeps) return change.held
    if (!this.#loaded.has(name)) {
      const value = this.#listed?.get(name)
      if (value === undefined) throw new Error('a command reads a key that it has not named')
      return { value: change?.held?.value ?? value, expiresAtMs: undefined }
    }
    const loaded = this.#loaded.get(name)
    return change?.held === undefined
      ? loaded
      : { value: change.held.value, expiresAtMs: loaded?.expiresAtMs }
  }

  /** The version of a loaded key; 0: absent; `undefined`: an earlier command has changed it. */
  versionOf(key: Buffer): number | undefined {
    const name = keyName(key)
    return this.#changes.has(name) ? undefined : (this.#loaded.get(name)?.version ?? 0)
  }

  /** The names of the loaded keys that an earlier view has loaded with another version. */
  changedSince(earlier: View): string[] {
    const names: string[] = []
    this.#loaded.forEach((loaded, name) => {
      if (loaded?.version !== earlier.#loaded.get(name)?.version) names.push(name)
    })
    return names
  }

  /** Sets a value; one that has expired already is removed. */
  put(key: Buffer, value: Uint8Array, expiry: Expiry): void {
    const before = expiry === 'keep' ? this.#changes.get(keyName(key)) : undefined
    const keeps = expiry === 'keep' && (before === undefined || before.keeps)
    const expiresAtMs = expiry === 'keep' ? before?.held?.expiresAtMs : expiry
    this.#change({ key, held: { value, expiresAtMs }, keeps, touches: false })
  }

  /** Changes when a key expires that holds something. */
  expire(key: Buffer, held: Held, expiresAtMs: number | undefined): void {
    const before = this.#changes.get(keyName(key))
    const touches = before === undefined || before.touches
    this.#change({ key, held: { value: held.value, expiresAtMs }, keeps: false, touches })
  }

  /** Removes a key. */
  delete(key: Buffer): void {
    this.#change({ key, held: undefined, keeps: false, touches: false })
  }

  /** Returns a function that undoes all later changes. */
  savepoint(): () => void {
    const [changes, bytes] = [new Map(this.#changes), this.#writtenBytes]
    return () => {
      this.#changes = changes
      this.#writtenBytes = bytes
    }
  }

  /** Counts a reply that is held until the commit like a value that was read. */
  countReply(bytes: number): void {
    this.#readBytes += bytes
    this.source.charge(bytes)
  }

  /** Throws `LIMIT_EXCEEDED` once the view holds more than a transaction may. */
  checkSize(): void {
    const { transactionBytesMax, transactionKeysMax } = kvLimits
    const fits =
      this.#readBytes <= REPLY_BYTES_MAX &&
      this.#writtenBytes <= transactionBytesMax &&
      this.#changes.size <= transactionKeysMax
    if (fits) return
    const message = `a transaction must read at most ${REPLY_BYTES_MAX} bytes, and write at most ${transactionBytesMax} bytes to ${transactionKeysMax} keys; split it`
    throw new QuorateError('LIMIT_EXCEEDED', message)
  }

  /** The changes, one for each key. */
  steps(): WriteStep[] {
    return [...this.#changes.values()].map(({ key, held, keeps, touches }) => {
      if (held === undefined) return { type: 'delete', key }
      const { value, expiresAtMs: time } = held
      const ttlMs = time && Math.min(time - this.nowMs, LIFETIME_MAX_MS)
      const isAbsolute =
        time !== undefined && time < LIFETIME_MAX_MS && this.absoluteTimes.has(time)
      const expiresAtMs = isAbsolute ? time : undefined
      if (touches)
        return { type: 'touch', key, ttlMs: ttlMs ?? Number.POSITIVE_INFINITY, expiresAtMs }
      return { type: 'put', key, value, ttlMs: keeps ? 'keep' : ttlMs, expiresAtMs }
    })
  }

  #change(change: Change): void {
    const expiresAtMs = change.held?.expiresAtMs
    if (expiresAtMs !== undefined && expiresAtMs <= this.nowMs) return this.delete(change.key)
    const name = keyName(change.key)
    this.#writtenBytes += bytesOf(change) - bytesOf(this.#changes.get(name))
    this.#changes.set(name, change)
  }
}

function bytesOf(change: Change | undefined): number {
  if (change === undefined) return 0
  return change.key.length + (change.touches ? 0 : (change.held?.value.length ?? 0))
}
