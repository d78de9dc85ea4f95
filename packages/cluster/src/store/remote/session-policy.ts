// Defines hooks that let a server restrict a client's connection beyond the usual permission
// checks. Ports that serve an application's end users use these hooks to enforce per-user limits
// and to hide details of the cluster.
import type { CallOptions, ShardId, Unsubscribe } from '@quorate/core'
import type { ReplyError } from '../../protocol/reply.ts'
import type { EachRange } from '../keys/key-range.ts'
import type { StoreGateway } from './gateway.ts'
import type { StoreRequest, StoreWelcome } from './protocol.ts'

/**
 * The hooks of one connection. To refuse a client's action, `admit`, `openSession` and `subscribe`
 * throw an error.
 */
export interface SessionPolicy {
  /** The maximum number of bytes that the user may store in one shard. */
  readonly bytesMax: number | undefined
  /** Called for each request, before its payload is parsed. */
  admit(request: StoreRequest, gateway: StoreGateway | undefined): void
  /** Reads a page of `each`, and resolves with the part of it that the client may see. */
  each(
    gateway: StoreGateway,
    range: EachRange,
    query: string,
    options: CallOptions & { readonly timeoutMs: number },
  ): Promise<string>
  openSession(store: string, shard: ShardId): void
  /**
   * Called for each new subscription. Call the returned function once, when the subscription ends.
   */
  subscribe(query: string): Unsubscribe
  /** Called when this host has failed to reach the shard of a call or subscription. */
  onStall(): void
  /** Returns the host's handshake response without the details that the client must not see. */
  welcome(welcome: StoreWelcome): StoreWelcome
  /** Returns the error of a failed request without the details that the client must not see. */
  error(error: ReplyError): ReplyError
  /** Returns the response of a command or query without the details that the client must not see. */
  response(response: string): string
}
