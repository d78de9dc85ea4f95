// The processes of the suite `restart-traffic`: hosts, and a remote caller. Each reports the end of its task to the parent.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect, connectStore, defineStore, openStore } from 'quorate'
import type { CallOptions } from '@quorate/core'

/** What a process does. */
export interface Part {
  readonly kind: 'records' | 'keys'
  readonly data: string
  readonly megabytes: number
  /** The peer port and the client port of each host. */
  readonly ports: readonly (readonly [number, number])[]
  /** Absent for the remote caller. */
  readonly host?: number | undefined
  readonly task?: 'fill' | 'query' | undefined
  /** Queries per second. */
  readonly rate: number
}

type Read = (n: number, options?: CallOptions) => Promise<unknown>

const PATIENT = { timeoutMs: 100_000 }
const ITEM_BYTES = { records: 3_000, keys: 300 }
const SECRET = 'the secret of a benchmark'

const notes = defineStore({
  name: 'notes',
  perKey: { title: '', comments: [] as { id: string; by: string; text: string; at: number }[] },
  commands: {
    create(note, n: number) {
      note.title = `note ${n}`
      note.comments = Array.from({ length: 20 }, (_, at) => ({
        id: `${n}-${at}`,
        by: `user${at}`,
        text: `${n} `.padEnd(90, 'some words '),
        at: 1.8e12 + n,
      }))
    },
  },
  queries: { title: (note) => note.title },
})

const keyOf = (n: number): string => `${n}/note`
const countOf = ({ kind, megabytes }: Part): number => (megabytes * 1e6) / ITEM_BYTES[kind]
const many = (length: number, run: (n: number) => Promise<unknown>): Promise<unknown[]> =>
  Promise.all(Array.from({ length }, (_, n) => run(n)))

/** Sends queries with default options at a fixed rate, and resolves once every shard has answered. */
async function query(part: Part, read: Read): Promise<void> {
  const beganMs = performance.now()
  let sent = 0
  setInterval(() => {
    for (; sent < ((performance.now() - beganMs) * part.rate) / 1_000; sent++)
      read(sent % countOf(part)).catch(() => {})
  }, 5)
  // These keys cover all shards.
  assert.ok((await many(100, (n) => read(n, PATIENT))).every(Boolean))
}

async function runCaller(part: Part): Promise<void> {
  const addresses = part.ports.map(([, port]) => `ws://127.0.0.1:${port}`)
  let read: Read
  if (part.kind === 'keys') {
    const kv = await connect(addresses, PATIENT)
    read = (n, options) => kv.get(keyOf(n), options)
  } else {
    const client = await connectStore(notes, addresses, PATIENT)
    read = (n, options) => client.key(keyOf(n), options).title()
  }
  process.send!('connected')
  await once(process, 'message')
  await query(part, read)
}

async function runHost(part: Part, host: number): Promise<void> {
  const { kind, ports, task } = part
  const store = await openStore({
    id: `h${host}`,
    data: join(part.data, `${host}`),
    peers: Object.fromEntries(ports.map(([port], at) => [`h${at}`, `ws://127.0.0.1:${port}`])),
    clients: ports[host]![1],
    secret: SECRET,
    shards: kind === 'keys' ? 16 : 1,
    stores: [notes],
  })
  const [{ kv }, client] = [store, store.use(notes)]
  process.once('message', () => {
    const replicas = store.host.replicas()
    many(replicas.length, async (at) => {
      await replicas[at]!.readBarrier('quorum', PATIENT)
      await replicas[at]!.takeSnapshot()
    }).then(() => process.send!('saved'), assert.ifError)
  })
  if (task === 'query')
    await query(part, (n, options) =>
      kind === 'keys' ? kv.get(keyOf(n), options) : client.key(keyOf(n), options).title(),
    )
  if (task !== 'fill') return
  await store.ready(PATIENT)
  const value = new Uint8Array(ITEM_BYTES.keys)
  let next = 0
  await many(1_024, async () => {
    for (let n = next++; n < countOf(part); n = next++)
      await (kind === 'keys'
        ? kv.put(keyOf(n), value, PATIENT)
        : client.key(keyOf(n), PATIENT).create(n))
  })
}

export async function runPart(part: Part): Promise<void> {
  process.once('disconnect', () => process.exit())
  await (part.host === undefined ? runCaller(part) : runHost(part, part.host))
  if (part.task !== undefined) process.send!('done')
}
