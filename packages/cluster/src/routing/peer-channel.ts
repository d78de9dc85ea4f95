// Carries opaque requests between hosts on one service: to a given host, or with retries to the leader of a group.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { MaybePromise, NodeId, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { LeaderCallOptions, LedGroup } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../api/sets.ts'
import { errorReply, okReply, readReply, writeReply } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import type { AdminCallOptions, GroupRoute, RequestSpec } from '../rpc/call-spec.ts'
import { RoutedCalls } from '../rpc/routed-calls.ts'

const VERSION = 1

/** An opaque request, and how long its sender waits. */
export interface AdminMessage {
  readonly kind: 'admin'
  readonly timeoutMs: number
  readonly payload: Uint8Array
  /** The number of a set's shard, which is sent before the payload. */
  readonly shard?: number | undefined
  /** Set if the request is meant for the leader of a group. */
  readonly leaderOf?: LedGroup | undefined
}

/** Options of a request to a shard, with one that is not public. */
export interface SendOptions extends ShardCallOptions {
  /** Whether a session repeats a request with `once`. Otherwise it waits for a replaced leader, which may still respond. */
  readonly isResent?: boolean | undefined
}

/** Sends requests to leaders. */
export interface LeaderRouter {
  /** The request must be safe to repeat. `what` names it in errors. */
  admin(
    route: GroupRoute,
    payload: Uint8Array,
    options: AdminCallOptions,
    what: string,
  ): Promise<Uint8Array>
}

/** What a channel works with. */
export interface PeerChannelContext {
  readonly host: Host
  readonly service: string
  /** This host's version of the shard map, at least 1. */
  mapVersion(): number
  /** Reports that routes seem to be outdated. */
  refresh(): void
  /** Whether a peer's disk belongs elsewhere. */
  rejects(peer: NodeId): boolean
  answer(payload: Uint8Array, timeoutMs: number, from: NodeId): MaybePromise<Uint8Array>
}

/** Both ends of a service. */
export class PeerChannel implements LeaderRouter {
  readonly #context: PeerChannelContext
  readonly #calls: RoutedCalls<AdminMessage>
  readonly #stopServing: Unsubscribe
  #isClosed = false

  constructor(context: PeerChannelContext) {
    const { host, service, refresh, mapVersion } = context
    this.#context = context
    this.#stopServing = host.serve(service, async (bytes, { from }) => {
      const writer = new ByteWriter(64)
      writeReply(writer, await this.#serve(bytes, from))
      return writer.view()
    })
    this.#calls = new RoutedCalls({
      clock: host.clock,
      random: host.random.fork(service),
      exchange: {
        send: (to, request, respond) =>
          void this.ask(to, request).then(respond, (error: unknown) =>
            respond(errorReply(0, error)),
          ),
        nearest: (hosts) => hosts[0],
      },
      own: host.id,
      refresh,
      seenVersion(version) {
        if (version > mapVersion()) refresh()
      },
    })
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Sends a request once. Resolves with the reply, also if that is an error. */
  async ask(
    to: NodeId,
    { payload, timeoutMs, shard, leaderOf }: AdminMessage,
    signal?: AbortSignal,
  ): Promise<Reply> {
    const { host, service, rejects } = this.#context
    const writer = new ByteWriter(payload.length + 24)
    writer.uint8(VERSION)
    writer.varint(Math.min(Math.ceil(timeoutMs), Number.MAX_SAFE_INTEGER))
    if (shard !== undefined) writer.varint(shard)
    writer.raw(payload)
    const options: LeaderCallOptions = { timeoutMs, signal, leaderOf }
    try {
      if (rejects(to)) throw foreignHost(to)
      return readReply(await host.call(to, service, writer.view(), options))
    } catch (error) {
      return errorReply(0, error)
    }
  }

  admin(
    route: GroupRoute,
    payload: Uint8Array,
    options: AdminCallOptions & Pick<SendOptions, 'write' | 'once' | 'isResent'>,
    what: string,
    shard?: number,
  ): Promise<Uint8Array> {
    const { isLong, once = false, write = once, isResent = !once } = options
    const leaderOf = isResent && route.group !== undefined ? (route as LedGroup) : undefined
    const spec: RequestSpec<Uint8Array, AdminMessage> = {
      route,
      write,
      anyReplica: false,
      polls: isLong,
      isLong: once || isLong,
      once,
      what,
      request: (timeoutMs) => ({ kind: 'admin', timeoutMs, payload, shard, leaderOf }),
      read: (value) => ({ value }),
    }
    return this.#calls.run(spec, options)
  }

  /** Ends all calls and the service. Later calls fail with `reason`. */
  close(reason: QuorateError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#stopServing()
    this.#calls.close(reason)
  }

  async #serve(bytes: Uint8Array, from: NodeId): Promise<Reply> {
    const { rejects, answer, mapVersion } = this.#context
    try {
      if (rejects(from)) throw foreignHost(from)
      const reader = new ByteReader(bytes)
      if (reader.uint8() !== VERSION)
        throw new QuorateError('MALFORMED', 'unsupported request version')
      const timeoutMs = reader.varint()
      const body = await answer(reader.raw(reader.remaining), timeoutMs, from)
      return okReply(mapVersion(), body)
    } catch (error) {
      return errorReply(mapVersion(), error)
    }
  }
}

/** The error for a request to or from a rejected peer. */
export function foreignHost(host: NodeId): QuorateError {
  return new QuorateError(
    'UNAVAILABLE',
    `the disk of host ${host} does not belong to this cluster, or the host must be upgraded from a release before 0.8.0: upgrade to 0.8.0 first, or stop all hosts`,
  )
}
