// Hooks with which a server restricts a connection further than its permissions do. End-user ports
// use them to enforce per-user limits and to hide details of the cluster.
import type { ShardId, Unsubscribe } from '@quorate/core'
import type { ReplyError } from '../../protocol/reply.ts'
import type { StoreRequest, StoreWelcome } from './protocol.ts'

/** The hooks of one connection. `admit`, `openSession` and `subscribe` refuse by throwing. */
export interface SessionPolicy {
  /** The maximum number of bytes that the user may store in one shard. */
  readonly bytesMax: number | undefined
  /** Called for each request, before its payload is parsed. */
  admit(request: StoreRequest): void
  openSession(store: string, shard: ShardId): void
  /**
   * Called for each new subscription. Call the returned function once, when the subscription ends.
   */
  subscribe(query: string): Unsubscribe
  /** Called when this host has failed to reach the shard of a call or subscription. */
  onStall(): void
  /** Removes what the client must not see from the host's handshake response. */
  welcome(welcome: StoreWelcome): StoreWelcome
  /** Removes what the client must not see from the error of a failed request. */
  error(error: ReplyError): ReplyError
  /**
   * Removes what the client must not see from the response of a command or query. `isFromCluster`
   * is true if the response is an error that Quorate raised instead of running the function.
   */
  response(response: string, isFromCluster?: boolean): string
}
