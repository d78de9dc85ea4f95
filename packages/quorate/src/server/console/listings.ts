// The console's pages of keys, topics, blobs and locks, each read with the permissions of the signed-in user.
import { unescape } from 'node:querystring'
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { KvEntry, ReadOptions } from '@quorate/kv'
import { keyNeed } from '@quorate/kv/internal'
import type { Log, Topic } from '@quorate/log'
import { bytesAsJson, textOf } from '../../json/bytes-json.ts'
import { blobPrefixNeed, permit } from '../http/blob-access.ts'
import type { Call } from '../http/call.ts'
import type { BlobRow, KeyRow, Listing, LockRow, TopicRow } from './view.ts'

const ROWS = 25
const PREVIEW_CHARACTERS = 160
const LOCK_KINDS = ['lock', 'election', 'semaphore', 'job']
const LOCK_KEY = /^quorate\.\w+\/\{([^}]*)\}\/(?:lock\/)?(holder|waiting)\b/
const WITHIN = { timeoutMs: 4_000 }

function textParameter({ query }: Call, name: string): string {
  return Buffer.from(query.bytes(name) ?? []).toString()
}

/** The page's automatic updates are `stale`: linearizable reads would keep every shard from hibernating. */
function readOptions({ query }: Call): ReadOptions {
  return { ...WITHIN, lifetimes: true, consistency: query.flag('stale') ? 'local' : 'linearizable' }
}

/** Keys in order, with the start of each value. Those of locks and blobs are listed only under their own prefix. */
export async function listKeys(call: Call): Promise<Listing<KeyRow>> {
  const { kv, query, blobs } = call
  const internal = ['quorate.', ...(blobs ? ['blobs/default/'] : [])].filter(
    (name) => !textParameter(call, 'prefix').startsWith(name),
  )
  const [rows, hidden]: [KeyRow[], string[]] = [[], []]
  const range = { ...readOptions(call), prefix: query.bytes('prefix'), limit: ROWS + 1 }
  const listFrom = async (start: Uint8Array | undefined): Promise<Listing<KeyRow>> => {
    for await (const entry of kv.scan({ ...range, start })) {
      const skipped = internal.find((name) => Buffer.from(entry.key).indexOf(name) === 0)
      if (skipped !== undefined) {
        hidden.push(skipped)
        return listFrom(
          encodeUtf8(skipped).map((byte, at) => (at === skipped.length - 1 ? byte + 1 : byte)),
        )
      }
      const [key, { value, version, ttlMs }] = [bytesAsJson(entry.key), entry]
      if (rows.length === ROWS) return { rows, hidden, next: key }
      rows.push({
        key,
        version,
        ttlMs,
        bytes: value.length,
        preview: textOf(value)?.slice(0, PREVIEW_CHARACTERS),
      })
    }
    return { rows, hidden }
  }
  return listFrom(query.bytes('start'))
}

/** Blobs in order of name. */
export async function listBlobs(call: Call): Promise<Listing<BlobRow>> {
  if (call.blobs === undefined) return {}
  const [prefix, start] = [textParameter(call, 'prefix'), textParameter(call, 'start')]
  const { blobs, signal } = await permit(call, 'blob-list', blobPrefixNeed('read', prefix))
  const rows: BlobRow[] = []
  for await (const info of blobs.list({ prefix, start, signal })) {
    if (rows.length === ROWS) return { rows, next: info.name }
    rows.push(info)
  }
  return { rows }
}

/** Topics in order of name. As for clients, any user sees their sizes, and only readers see their groups. */
export async function listTopics(call: Call, log: Log | undefined): Promise<Listing<TopicRow>> {
  if (log === undefined) return {}
  // A host on an empty disk learns that the cluster has users only from the response to a request.
  if (!call.access.isOn) await call.kv.get('quorate.topic/', WITHIN)
  const [prefix, start] = [textParameter(call, 'prefix'), textParameter(call, 'start')]
  const topics = (await log.topics(WITHIN))
    .filter(({ name }) => name.startsWith(prefix) && name >= start)
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const rows = await Promise.all(topics.slice(0, ROWS).map((topic) => topicRow(call, log, topic)))
  return { rows, next: topics[ROWS]?.name }
}

async function topicRow(
  { access, caller }: Call,
  log: Log,
  { name, partitions, replicas }: Topic,
): Promise<TopicRow> {
  let row: TopicRow = { name, partitions, replicas }
  try {
    const offsets = await log.offsets(name, WITHIN)
    const records = offsets.reduce((sum, { first, next }) => sum + next - first, 0)
    row = { ...row, records, bytes: offsets.reduce((sum, { bytes }) => sum + bytes, 0) }
    const refusal = access.refusal(caller, 'topic-read', [
      keyNeed('read', encodeUtf8(`quorate.topic/${name}/`)),
    ])
    if (refusal !== undefined) throw refusal
    const groups = await log.groups(name, WITHIN)
    return {
      ...row,
      groups: groups.map((group) => ({
        name: group.name,
        lags: group.partitions.map(({ behind }) => behind),
      })),
    }
  } catch (error) {
    return { ...row, problem: (error as Error).message }
  }
}

/** The locks of one kind that have a holder or a waiter. */
export async function listLocks(call: Call): Promise<Listing<LockRow>> {
  const kind = call.query.text('kind') ?? 'lock'
  if (!LOCK_KINDS.includes(kind))
    throw new QuorateError('INVALID_ARGUMENT', `kind must be one of ${LOCK_KINDS.join(', ')}`)
  const prefix = `quorate.${kind}/{${encodeURIComponent(textParameter(call, 'prefix'))}`
  const rows = new Map<string, LockRow>()
  for await (const entry of call.kv.scan({
    prefix,
    start: call.query.bytes('start'),
    ...readOptions(call),
  })) {
    const key = textOf(entry.key) ?? ''
    const [, encoded, role] = LOCK_KEY.exec(key) ?? []
    if (encoded === undefined) continue
    if (!rows.has(encoded) && rows.size === ROWS) return { rows: [...rows.values()], next: key }
    const row = rows.get(encoded) ?? { name: unescape(encoded), holders: [], waiting: 0 }
    rows.set(encoded, row)
    if (role === 'waiting') row.waiting++
    else row.holders.push(holderOf(entry))
  }
  return { rows: [...rows.values()] }
}

/** The first record of a holder has no fence: its version is the fence. */
function holderOf({ value, version, ttlMs }: KvEntry): LockRow['holders'][number] {
  try {
    const { owner, id = owner, fence } = JSON.parse(textOf(value) ?? '') as Record<string, unknown>
    if (typeof id === 'string')
      return { owner: id, fence: typeof fence === 'number' ? fence : version, ttlMs }
  } catch {
    // Reported below, as for JSON of another form.
  }
  return { owner: '(malformed record)', fence: version, ttlMs }
}
