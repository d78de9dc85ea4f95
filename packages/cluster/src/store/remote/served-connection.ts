// One remote client on a host: its handshake, the permission of each request, and the responses that it has not read.
import { ByteReader, QuorateError, decodeUtf8, encodeUtf8, responseBudget } from '@quorate/core'
import type {
  Connection,
  ConnectionHandlers,
  FairPool,
  MaybePromise,
  PoolShare,
  Timer,
} from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { errorOf, errorReply, okReply } from '../../protocol/reply.ts'
import type { Reply } from '../../protocol/reply.ts'
import { WELCOME_RECORD, eachRecord } from '../../rpc/frames.ts'
import type { FrameBuilder } from '../../rpc/frames.ts'
import type { StreamSender, StreamServer } from '../../streams/stream-server.ts'
import { callBudgetOf } from './call-budget.ts'
import type { StoreGateway } from './gateway.ts'
import { readRequest } from './protocol.ts'
import type { HostAddresses, StoreRequest, StoreWelcome } from './protocol.ts'
import { malformed } from './untrusted.ts'

const HELLO_TIMEOUT_MS = 5_000
const PENDING_BYTES_MAX = 16_777_216
/** What a pending request and an unsent frame count besides their bytes. */
const REQUEST_BYTES = 2_048
const FRAME_BYTES = 256
/** Most requests in a frame, which is more than a client puts into one. */
const RECORDS_MAX = 32_768

/** A remote client's operation on a custom store, as passed to `authorize`. */
export interface StoreAction {
  /** `describe` lists the stores, their functions and the hosts; every client needs it to connect. */
  readonly operation: 'describe' | 'command' | 'query' | 'watch'
  /** The name of the store; empty if this host does not run the requested store. */
  readonly store: string
}

const OPERATIONS: Readonly<Record<StoreRequest['kind'], StoreAction['operation']>> = {
  hello: 'describe',
  hosts: 'describe',
  locate: 'describe',
  commands: 'command',
  query: 'query',
  stream: 'watch',
}

export interface Watcher extends StreamSender {
  readonly gateway: StoreGateway
  readonly user: string | undefined
}

/** What the connections of a server share. */
export interface ServerContext {
  readonly host: Host
  readonly gateways: ReadonlyMap<string, StoreGateway>
  /** The bytes of pending requests. */
  readonly requests: FairPool
  readonly streams: StreamServer<Watcher>
  readonly frames: FrameBuilder
  authorize(action: StoreAction, connection: Connection): MaybePromise<void>
  addresses(): Promise<HostAddresses>
  clusterIds(): readonly string[]
}

export class ServedConnection implements ConnectionHandlers {
  readonly #server: ServerContext
  readonly #connection: Connection
  readonly #id: string
  readonly #user: string | undefined
  readonly #pending: PoolShare
  readonly #unread: PoolShare
  readonly #backlog = new Set<Uint8Array>()
  readonly #helloTimer: Timer
  #state: 'new' | 'greeting' | 'open' | 'closed' = 'new'
  #gateway: StoreGateway | undefined
  #hasNamedCluster = false

  constructor(server: ServerContext, connection: Connection, id: string) {
    const { host, requests } = server
    this.#server = server
    this.#connection = connection
    this.#id = id
    this.#user = (connection.userName ?? connection.identity) || undefined
    this.#pending = requests.open(this.#user)
    this.#unread = responseBudget(host).open(this.#user, () =>
      this.#end('responses are not read fast enough'),
    )
    this.#helloTimer = host.clock.setTimer(HELLO_TIMEOUT_MS, () =>
      this.#end('no handshake in time'),
    )
  }

  onFrame(frame: Uint8Array): void {
    let records = 0
    try {
      eachRecord(frame, (record) => {
        const reader = new ByteReader(record)
        const id = reader.varint()
        if (++records > RECORDS_MAX || this.#state !== (id === WELCOME_RECORD ? 'new' : 'open'))
          throw malformed('an unexpected record')
        if (id === WELCOME_RECORD) this.#state = 'greeting'
        this.#admit(reader).then(
          (body) => this.#respond(id, okReply(0, body)),
          (error: unknown) => this.#respond(id, errorReply(0, error)),
        )
      })
    } catch {
      this.#end('a malformed frame')
    }
  }

  onClose(): void {
    this.#state = 'closed'
    this.#helloTimer.cancel()
    this.#backlog.clear()
    this.#unread.close()
    this.#server.streams.disconnect(this.#id)
  }

  async #admit(reader: ByteReader): Promise<Uint8Array> {
    const cost = reader.remaining + REQUEST_BYTES
    if (this.#pending.amount >= PENDING_BYTES_MAX || !this.#pending.request(cost))
      throw new QuorateError('LIMIT_EXCEEDED', 'too many requests are pending', { retryable: true })
    try {
      const request = readRequest(reader)
      if ((request.kind === 'hello') !== (this.#state === 'greeting'))
        throw malformed('a connection must begin with one hello')
      if (request.kind === 'hello')
        this.#gateway = this.#server.gateways.get(decodeUtf8(request.payload))
      await this.#authorize(OPERATIONS[request.kind])
      return await this.#handle(request)
    } finally {
      this.#pending.set(this.#pending.amount - cost)
    }
  }

  async #authorize(operation: StoreAction['operation']): Promise<void> {
    const store = this.#gateway?.spec.name ?? ''
    await this.#server.authorize({ operation, store }, this.#connection)
  }

  async #handle({ kind, shard, payload, timeoutMs }: StoreRequest): Promise<Uint8Array> {
    if (this.#state === 'closed') throw new QuorateError('CLOSED', 'the connection has ended')
    if (kind === 'hello') return encodeUtf8(JSON.stringify(this.#welcome()))
    if (kind === 'hosts') return encodeUtf8(JSON.stringify(await this.#server.addresses()))
    const gateway = this.#gateway
    if (gateway === undefined) throw malformed('the hello has named no store of this host')
    if (kind === 'locate')
      return encodeUtf8(`${gateway.spec.partitioner.shardOf(decodeUtf8(payload))}`)
    if (kind === 'stream') return this.#stream(gateway, payload)
    const call = {
      user: this.#user,
      json: payload,
      // Responding before the client gives up tells it the cause, and whether a command may have run.
      timeoutMs: Math.ceil(0.9 * timeoutMs),
      isAbandoned: () => this.#state === 'closed',
    }
    return callBudgetOf(this.#server.host).run(call, (leftMs) =>
      gateway[kind](this.#user, shard, payload, { timeoutMs: leftMs }),
    )
  }

  #welcome(): StoreWelcome {
    const { host, gateways, clusterIds } = this.#server
    this.#state = 'open'
    this.#helloTimer.cancel()
    return {
      host: host.id,
      commandBytesMax: host.limits.commandBytesMax,
      stores: [...gateways.values()].map(({ description }) => description),
      hashing: this.#gateway?.hashing,
      hasCluster: clusterIds().length > 0,
    }
  }

  async #stream(gateway: StoreGateway, payload: Uint8Array): Promise<Uint8Array> {
    const watcher = { connection: this.#id, owner: this.#id, gateway, user: this.#user }
    const reply = await new Promise<Reply>((resolve) =>
      this.#server.streams.handle(payload, watcher, resolve),
    )
    if (!reply.ok) throw errorOf(reply.error)
    // The permission may have been revoked while the request was held.
    await this.#authorize('watch').catch((error: unknown) => {
      this.#server.streams.disconnect(this.#id)
      throw error
    })
    return reply.body
  }

  #respond(id: number, reply: Reply): void {
    if (this.#state === 'closed') return
    const { frames, clusterIds } = this.#server
    if (this.#state === 'open' && !this.#hasNamedCluster && clusterIds().length > 0) {
      frames.clusterIds(clusterIds())
      this.#hasNamedCluster = true
    }
    frames.reply(id, reply)
    const frame = frames.take()
    this.#backlog.add(frame)
    this.#unread.set(this.#unread.amount + frame.length + FRAME_BYTES)
    this.#flush()
  }

  readonly #flush = (): void => {
    for (const frame of this.#backlog) {
      if (this.#connection.mustWait?.(frame.length, this.#flush) === true) return
      this.#backlog.delete(frame)
      this.#unread.set(this.#unread.amount - frame.length - FRAME_BYTES)
      if (this.#connection.send(frame) === 'dropped') this.#end('a response could not be sent')
    }
  }

  #end(reason: string): void {
    this.onClose()
    this.#connection.close(reason)
  }
}
