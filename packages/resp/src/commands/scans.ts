// Commands that look through all keys of the store, in the order of their bytes.
import { isQuorateError } from '@quorate/core'
import { chargeResponse } from '@quorate/core/internal'
import { kvLimits, prefixEnd } from '@quorate/kv'
import { EncodedList, Failure } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { glob } from '../store/glob.ts'
import { ownRecords } from '../store/own-records.ts'
import { REPLY_BYTES_MAX } from '../store/view.ts'
import { Refusal, integer, wordIn } from './arguments.ts'
import type { Session, TaskCommand } from './session.ts'

const ALL = Buffer.from('*')
const STRING = 'STRING'
/** Most keys that one step of a scan looks at. */
const COUNT_MAX = 100_000n

/** How far a random key is looked for: among how many keys, from a place with how many random bytes. */
const NEAR = 100
const PLACE_BYTES = 8

/** A reply is charged to the response budget in steps of this size. */
const CHARGE_STEP_BYTES = 16_384
/** The length and line ends of an encoded key. */
const FRAMING_BYTES = 8

interface Found<Keys> {
  readonly keys: Keys
  /** The last key that was looked at, where there may be more. */
  readonly last: Uint8Array | undefined
}

/** Adds the matching keys after `after` to `keys`. */
async function look<Keys extends EncodedList | Buffer[]>(
  { kv, caller, server: { lanes, users } }: Session,
  keys: Keys,
  pattern: Buffer,
  after: Uint8Array | undefined,
  count?: number,
): Promise<Found<Keys>> {
  const { prefix, matches } = glob(pattern)
  const next = after && Buffer.concat([after, Buffer.alloc(1)])
  const start = next !== undefined && Buffer.compare(next, prefix) > 0 ? next : prefix
  const { consistency, timeoutMs, hosted, responses } = lanes.context
  const { pageEntriesMax: pageEntries } = kvLimits
  const range = { start, end: prefixEnd(prefix), limit: count, pageEntries }
  let [looked, bytes, unchargedBytes] = [0, 0, 0]
  const options = { keysOnly: true, consistency, timeoutMs, signal: users.untilNeeded }
  const isOwn = ownRecords(lanes.context.kv, { timeoutMs })
  // After an eviction, the next charge fails.
  const memory = responses.open(caller?.user, () => {})
  const store =
    (users.areNeeded ? hosted?.forCaller(caller, memory) : hosted?.trusted(memory)) ?? kv
  try {
    for await (const entry of store.scan({ ...range, ...options })) {
      const key = Buffer.from(entry.key.buffer, entry.key.byteOffset, entry.key.length)
      looked++
      if (matches(key) && !(await isOwn(key))) {
        keys.push(key)
        bytes += key.length
        unchargedBytes += key.length + FRAMING_BYTES
        if (bytes > REPLY_BYTES_MAX) {
          throw new Refusal('ERR the reply would be too long: use SCAN, and a pattern')
        }
      }
      if (unchargedBytes >= CHARGE_STEP_BYTES) {
        chargeResponse(memory, unchargedBytes)
        unchargedBytes = 0
      }
      if (looked === count) return { keys, last: entry.key }
    }
    return { keys, last: undefined }
  } finally {
    memory.close()
  }
}

async function scan(session: Session, args: Arguments): Promise<Reply> {
  const { cursors } = session.server
  const user = session.caller?.user
  let pattern: Buffer = ALL
  let count = 10n
  let type = STRING
  const cursor = (args[1] as Buffer).toString('latin1', 0, 32)
  if (!/^\d{1,20}$/.test(cursor)) return new Failure('ERR invalid cursor')
  for (let at = 2; at < args.length; at += 2) {
    const value = args[at + 1]
    const option = wordIn(args[at])
    if (value === undefined) return new Failure('ERR syntax error')
    if (option === 'MATCH') pattern = value
    else if (option === 'COUNT') count = integer(value)
    else if (option === 'TYPE') type = wordIn(value)
    else return new Failure('ERR syntax error')
    if (count < 1n) return new Failure('ERR syntax error')
  }
  const after = cursor === '0' ? undefined : cursors.get(user, cursor)
  if (cursor !== '0' && after === undefined) {
    return new Failure(
      'ERR invalid cursor: it belongs to another host or user, or has expired; restart the scan at 0',
    )
  }
  const most = Number(count < COUNT_MAX ? count : COUNT_MAX)
  const { keys, last } = await look(session, new EncodedList(), pattern, after, most)
  return [last === undefined ? '0' : cursors.add(user, last), type === STRING ? keys : []]
}

/** The first or last key. */
async function edge(
  { kv, server: { lanes, users } }: Session,
  reverse: boolean,
): Promise<Uint8Array> {
  const { consistency, timeoutMs } = lanes.context
  const options = { start: '', limit: 1, keysOnly: true, reverse, consistency, timeoutMs }
  for await (const { key } of kv.scan({ ...options, signal: users.untilNeeded })) return key
  return new Uint8Array(0)
}

/** Some key near a random place between the first and the last: as with Redis, not all are equally likely. */
async function randomKey(session: Session): Promise<Reply> {
  const { random } = session.server
  const [first, last] = await Promise.all([edge(session, false), edge(session, true)])
  const common = first.findIndex((byte, at) => byte !== last[at])
  const different = [...first.subarray(common), ...last.subarray(common)]
  const least = Math.min(...different)
  const place = Buffer.from(first.subarray(0, Math.max(0, common) + PLACE_BYTES))
  if (common >= 0) {
    for (let at = common; at < place.length; at++) {
      place[at] = least + random.below(Math.max(...different) - least + 1)
    }
  }
  let found = await look<Buffer[]>(
    session,
    [],
    ALL,
    random.below(8) === 0 ? undefined : place,
    NEAR,
  )
  // Behind the last key, or among keys that are not shown.
  if (found.keys.length === 0) found = await look<Buffer[]>(session, [], ALL, undefined, NEAR)
  while (found.keys.length === 0 && found.last !== undefined) {
    found = await look<Buffer[]>(session, [], ALL, found.last, NEAR)
  }
  return found.keys[random.below(Math.max(1, found.keys.length))] ?? null
}

async function databaseSize({ kv, server: { lanes, users } }: Session): Promise<Reply> {
  const options = { timeoutMs: lanes.context.timeoutMs, signal: users.untilNeeded }
  const { shards } = await kv.status(options)
  const estimate = shards.reduce((sum, { keys }) => sum + keys, 0)
  if (estimate > COUNT_MAX) return estimate
  // The status can lack a transaction that has just committed. Every user may know the size.
  return lanes.context.kv.count(options).catch((error: unknown) => {
    if (isQuorateError(error, 'UNAUTHORIZED')) return estimate
    throw error
  })
}

function lone(
  name: string,
  arity: number,
  keys: TaskCommand['keys'],
  run: TaskCommand['run'],
): TaskCommand {
  return { kind: 'task', isLone: true, name, arity, keys, flags: ['readonly'], run }
}

export const scanCommands: readonly TaskCommand[] = [
  lone('scan', -2, [0, 0, 0], scan),
  lone('keys', 2, [0, 0, 0], async (session, args) => {
    const { keys } = await look(session, new EncodedList(), args[1] as Buffer, undefined)
    return keys
  }),
  lone('dbsize', 1, [0, 0, 0], databaseSize),
  lone('randomkey', 1, [0, 0, 0], randomKey),
]
