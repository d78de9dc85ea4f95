// Carries the requests of one store between hosts, and refuses peers that must not use it.
import { foreignHost } from '@quorate/cluster/internal'
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { LeaderCallOptions } from '@quorate/runtime/internal'
import type { HostGuard } from '../access/host-guard.ts'
import { sendable } from '../protocol/watch-page.ts'
import {
  errorReply,
  isForAnyReplica,
  readReply,
  readRequest,
  writeReply,
  writeRequest,
} from '../protocol/wire.ts'
import type { KvReply, KvRequest, Respond } from '../protocol/wire.ts'
import type { RouteTable } from '../routing/routes.ts'

const scratch = new ByteWriter(4_096)

/** The store behind a peer service. */
export interface ServedStore {
  readonly host: Host
  readonly name: string
  readonly service: string
  readonly fingerprint: number
  readonly routes: Pick<RouteTable, 'version' | 'all'>
  handle(request: KvRequest, respond: Respond): void
}

/** Both ends of a store's service. */
export class PeerService {
  readonly #store: ServedStore
  readonly #guard: HostGuard
  readonly #rejects: ((peer: NodeId) => boolean) | undefined

  /** @param rejects - whether a peer's data belongs to another cluster, or to a retired disk */
  constructor(store: ServedStore, guard: HostGuard, rejects?: (peer: NodeId) => boolean) {
    this.#store = store
    this.#guard = guard
    this.#rejects = rejects
  }

  /** Sends a request to another host, and calls `respond` once. */
  send(
    to: NodeId,
    request: KvRequest,
    respond: Respond,
    timeoutMs: number = request.timeoutMs,
  ): void {
    scratch.reset()
    scratch.uint32(this.#store.fingerprint)
    writeRequest(scratch, request)
    const isMovable = request.kind === 'query' && isForAnyReplica(request.level)
    const alternatives = isMovable ? this.#store.routes.all[request.shard]?.members : undefined
    const options: LeaderCallOptions = { timeoutMs, alternatives }
    const response = this.#rejects?.(to)
      ? Promise.reject(foreignHost(to))
      : this.#store.host.call(to, this.#store.service, scratch.finish(), options)
    response.then(
      (bytes) => {
        let reply: KvReply
        try {
          reply = readReply(bytes)
        } catch (cause) {
          // The peer may have executed the request.
          const message = `host ${to} sent a malformed response`
          reply = errorReply(0, new QuorateError('OUTCOME_UNKNOWN', message, { cause }))
        }
        respond(reply)
      },
      (error: unknown) => respond(errorReply(0, error)),
    )
  }

  /** Handles an encoded request of another host. */
  serve(bytes: Uint8Array, from: NodeId): Promise<Uint8Array> {
    return new Promise((resolve) => {
      const respond = (reply: KvReply): void => {
        scratch.reset()
        writeReply(scratch, reply)
        resolve(scratch.finish())
      }
      try {
        if (this.#rejects?.(from)) throw foreignHost(from)
        const reader = new ByteReader(bytes)
        this.#checkFingerprint(reader.uint32())
        const request = readRequest(bytes.subarray(4))
        const { frameBytesMax } = this.#store.host.limits
        const handle = (): void =>
          this.#store.handle(request, (reply) => respond(sendable(request, reply, frameBytesMax)))
        if (this.#guard.isOpen(from, request)) return handle()
        this.#guard.refusal(from).then(
          (refusal) => {
            if (refusal === undefined) handle()
            else respond(errorReply(this.#store.routes.version, refusal))
          },
          (error: unknown) => respond(errorReply(this.#store.routes.version, error)),
        )
      } catch (error) {
        respond(errorReply(this.#store.routes.version, error))
      }
    })
  }

  /** Throws unless the peer maps keys to the same shards. */
  #checkFingerprint(theirs: number): void {
    if (theirs === this.#store.fingerprint) return
    throw new QuorateError(
      'INVALID_OPTIONS',
      `store "${this.#store.name}" is partitioned in another way here: compare shards and partitioner`,
    )
  }
}
