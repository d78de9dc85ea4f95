// How the code around a state machine, such as the program of `replicate`, follows the life of its replica.
import type { CallOptions, MaybePromise, Replica } from '@quorate/core'
import type { Host } from '../api/host.ts'

/** Runs beside one replica. */
export interface Companion {
  /** Returns what the proposer of `command` gets, given the state machine's `result`. */
  complete(command: Uint8Array, result: Uint8Array, options: CallOptions): MaybePromise<Uint8Array>
  /** The replica has failed or is being closed. Can be called more than once. */
  stop(): void
}

/** The key of an {@link OpenHook} on a state machine. It is the same in every copy of this package. */
export const ON_OPEN: symbol = Symbol.for('@quorate/on-open')

/** Called once the replica of the state machine is open. */
export type OpenHook = (host: Host, replica: Replica) => void
