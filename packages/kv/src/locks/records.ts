// The keys and values of locks and elections. The keys have a reserved prefix, and names are
// encoded, so that no name conflicts with another or with a key of a user.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'

/** Most bytes of a name. */
const NAME_BYTES_MAX = 256
/** Most bytes of what a candidate shows. */
const ID_BYTES_MAX = 1_024
/** Shortest and usual lifetime. */
const TTL_MIN_MS = 1_000
const TTL_MS = 10_000

/** The owner of a key. */
export interface LockRecord {
  /** Names one attempt to get it; never used again. */
  readonly owner: string
  /** The version of the write that got it, which later writes of the owner keep. */
  readonly fence: number
  /** What others may read. */
  readonly id?: string | undefined
}

/** The part of all keys of a lock or election that names it; in a hash ring they share a shard. */
export function keysOf(kind: 'lock' | 'election' | 'semaphore' | 'job', name: string): string {
  checkText(`the name of a ${kind}`, name, NAME_BYTES_MAX)
  return `quorate.${kind}/{${encodeURIComponent(name)}}/`
}

export function holderKey(keys: string): string {
  return `${keys}holder`
}

/** The bytes of a record; the first write of an owner has no fence yet, since its version is that. */
export function writeRecord(owner: string, fence: number, id: string | undefined): string {
  return JSON.stringify({ owner, fence: fence === 0 ? undefined : fence, id })
}

/** Reads a record from a value and the version of the value. */
export function readRecord({
  value,
  version,
}: {
  readonly value: Uint8Array
  readonly version: number
}): LockRecord {
  try {
    const record = JSON.parse(decodeUtf8(value)) as Partial<LockRecord>
    if (typeof record.owner === 'string') return { fence: version, ...record, owner: record.owner }
  } catch {
    // Reported below.
  }
  const message =
    'the record of a lock is malformed: keys that begin with "quorate." are reserved; delete it'
  throw new QuorateError('MALFORMED', message)
}

/** Throws unless a candidate may show this. */
export function checkId(id: string): void {
  checkText('the id of a candidate', id, ID_BYTES_MAX)
}

/** The requested lifetime, checked. */
export function checkedTtl(ttlMs: number = TTL_MS): number {
  return checkInteger('ttlMs of a lock or lease', ttlMs, TTL_MIN_MS)
}

function checkText(what: string, text: string, max: number): void {
  if (typeof text !== 'string') throw new TypeError(`${what} is a string, got ${typeof text}`)
  const size = text.isWellFormed() ? encodeUtf8(text).length : 0
  if (size === 0) {
    throw new QuorateError('INVALID_ARGUMENT', `${what} must be well-formed text and not empty`)
  }
  if (size <= max) return
  const details = { limit: max, size }
  throw new QuorateError('LIMIT_EXCEEDED', `${what} must have at most ${max} bytes, got ${size}`, {
    details,
  })
}
