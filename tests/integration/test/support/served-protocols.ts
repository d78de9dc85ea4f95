// The server of each store on a manual clock, and the frames with which a test acts as its client.
import { defineStore, hostStore, serveStores } from '@quorate/cluster'
import { eachReply, errorReply, okReply } from '@quorate/cluster/internal'
import type { Reply } from '@quorate/cluster/internal'
import { encodeUtf8 } from '@quorate/core'
import type { ClientListener, Closeable } from '@quorate/core'
import { serveKv } from '@quorate/kv'
import { serveLog } from '@quorate/log'
import { raft } from '@quorate/raft'
import { crashFs } from '@quorate/sim'
import type { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { storeCodec } from '../../../../packages/cluster/src/store/remote/protocol.ts'
import type { StoreRequest } from '../../../../packages/cluster/src/store/remote/protocol.ts'
import { FrameWriter } from '../../../../packages/kv/src/client/frames.ts'
import { encodeCommand } from '../../../../packages/kv/src/machine/command.ts'
import { encodeQuery } from '../../../../packages/kv/src/machine/query.ts'
import type { KvRequest } from '../../../../packages/kv/src/protocol/wire.ts'
import { logCodec } from '../../../../packages/log/src/client/codec.ts'
import { createLogOn } from '../../../../packages/log/src/host/create-log.ts'
import { numbered, pack, unpackReply } from '../../../../packages/log/src/wire/message.ts'

const VALUE_BYTES = 200_000
const TIMEOUT_MS = 3_000

/** A running server on host `a`, and its protocol. Requests time out after three seconds. */
export interface Served {
  readonly server: Closeable
  readonly hello: () => Uint8Array
  /** A read whose response has 200 kB. */
  readonly read: (id: number) => Uint8Array
  readonly write: (id: number) => Uint8Array
  /** A request of about `bytes` bytes that is not answered in the same turn. */
  readonly padded: (id: number, bytes: number) => Uint8Array
  /** A stream request; topics have no streams. */
  readonly stream?: (id: number, payload: Uint8Array) => Uint8Array
  readonly eachReply: (frame: Uint8Array, visit: (id: number, reply: Reply) => void) => void
}

export type Serve = (hosts: StillHosts, listener: ClientListener) => Promise<Served>

function keyFrame(id: number, request: KvRequest): Uint8Array {
  const writer = new FrameWriter()
  writer.request(id, '', request)
  return writer.take()
}

function keyQuery(id: number, revisionMin: number, payload: Uint8Array): Uint8Array {
  const level = { mode: 'local', revisionMin } as const
  return keyFrame(id, { kind: 'query', timeoutMs: TIMEOUT_MS, shard: 0, epoch: 1, level, payload })
}

export const keys: Serve = async (hosts, listener) => {
  const kv = await hosts.store('a')
  await hosts.run(kv.put('k', new Uint8Array(VALUE_BYTES)))
  const open = encodeCommand({ type: 'open', shard: 0, epoch: 1, timeMs: 0 })
  return {
    server: await serveKv({ kv, listener }),
    hello() {
      const writer = new FrameWriter()
      writer.hello('kv')
      return writer.take()
    },
    read: (id) => keyQuery(id, 0, encodeQuery({ type: 'get', keys: [encodeUtf8('k')] })),
    write: (id) => keyFrame(id, { kind: 'command', timeoutMs: TIMEOUT_MS, payload: open }),
    padded: (id, bytes) => keyQuery(id, 99, new Uint8Array(bytes)),
    stream: (id, payload) => keyFrame(id, { kind: 'stream', timeoutMs: TIMEOUT_MS, payload }),
    eachReply,
  }
}

export const topics: Serve = async (hosts, listener) => {
  let ids = 0
  const files = simFiles({ fs: crashFs(), pace: async () => {} })
  const options = {
    host: await hosts.host('a'),
    consensus: raft(),
    members: ['a'],
    directory: '/log',
  }
  const log = await hosts.run(createLogOn(files, () => `id${++ids}`, options))
  const topic = await hosts.run(log.createTopic('events', { partitions: 1 }))
  await hosts.run(log.append('events', [{ value: new Uint8Array(VALUE_BYTES) }]))
  const address = { topic: topic.id, partition: 0 }
  return {
    server: await serveLog({ log, listener }),
    hello: () => logCodec.hello(),
    read: (id) => numbered(id, pack({ op: 'fetch', ...address, offset: 0, wait: false })),
    write: (id) => numbered(id, pack({ op: 'resetGroup', ...address, group: 'g', offset: 0 })),
    padded: (id, bytes) => numbered(id, pack({ op: 'topics' }, new Uint8Array(bytes))),
    eachReply: (frame, visit) => logCodec.read(frame, (id, reply) => visit(id, topicReply(reply))),
  }
}

function topicReply(reply: Reply): Reply {
  try {
    return reply.ok ? okReply(0, unpackReply(reply.body).body) : reply
  } catch (error) {
    return errorReply(0, error)
  }
}

function storeFrame(id: number, kind: StoreRequest['kind'], payload: Uint8Array): Uint8Array {
  const writer = storeCodec('text').writer()
  writer.request(id, '', { kind, shard: 0, timeoutMs: TIMEOUT_MS, payload })
  return writer.take()
}

export const customStores: Serve = async (hosts, listener) => {
  const { cluster } = await hosts.store('a', { managed: {} })
  const definition = defineStore({
    name: 'text',
    initial: { length: 0 },
    commands: { resize: (state, length: number) => (state.length = length) },
    queries: { text: ({ length }) => 'x'.repeat(length) },
  })
  const store = hostStore(cluster, definition)
  await hosts.run(store.shard(0).resize(VALUE_BYTES))
  return {
    server: await serveStores({ cluster, stores: [store], listener }),
    hello: () => storeCodec('text').hello(),
    read: (id) => storeFrame(id, 'query', encodeUtf8('{"name":"text","args":[]}')),
    write: (id) => storeFrame(id, 'commands', encodeUtf8('{"type":"open","nonce":7}')),
    padded: (id, bytes) => storeFrame(id, 'hosts', new Uint8Array(bytes)),
    stream: (id, payload) => storeFrame(id, 'stream', payload),
    eachReply,
  }
}
