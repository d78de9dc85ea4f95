// The client of a command machine, for programs that route requests themselves.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, Random } from '@quorate/core'
import { copyOf } from '../json/values.ts'
import { SessionClient } from '../program/calls/session-client.ts'

/** Options of {@link commandClient}. */
export interface CommandClientOptions {
  /** Clock for deadlines and retry delays. */
  readonly clock: Clock
  /** Random number generator for session IDs. */
  readonly random: Random
  /** The initial state of the definition. */
  readonly initial: unknown
  /** Proposes once at the leader. If the entry may have been applied, it must fail with `OUTCOME_UNKNOWN` and not retry. */
  propose(command: Uint8Array, options: CallOptions): Promise<Uint8Array>
  /** Queries a replica. Needed only for {@link CommandClient.query}. */
  query?(query: Uint8Array, options: CallOptions): Promise<Uint8Array>
}

/** Calls the functions of one group's {@link CommandMachine}. */
export interface CommandClient {
  /**
   * Runs a command exactly once.
   *
   * Every replica must define `name`. If the command throws, the call rejects with that error.
   *
   * @throws `OUTCOME_UNKNOWN` if the command may have run. After any other `QuorateError`, the
   *   command has not run.
   */
  call(name: string, args: readonly unknown[], options?: CallOptions): Promise<unknown>
  /** Runs a query, with retries. */
  query(name: string, args: readonly unknown[], options?: CallOptions): Promise<unknown>
}

/**
 * Makes a client for one group. Its session opens with the first call.
 *
 * @deprecated Its commands are logged and replayed, so they must never change. Use {@link replicate} or `defineStore`.
 */
export function commandClient(options: CommandClientOptions): CommandClient {
  const query = options.query?.bind(options)
  return new SessionClient({
    clock: options.clock,
    random: options.random,
    initial: copyOf(options.initial as object, 'initial'),
    send: async (request, how) => decodeUtf8(await options.propose(encodeUtf8(request), how)),
    query: query && (async (text, how) => decodeUtf8(await query(encodeUtf8(text), how))),
  })
}
