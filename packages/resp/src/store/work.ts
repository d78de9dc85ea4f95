// The units in which commands reach the store: a call, an atomic unit of calls, and a run of units in order.
import type { CallOptions, Clock, FairPool, Logger } from '@quorate/core'
import { kvLimits } from '@quorate/kv'
import type { Consistency, HostedKv, KvView } from '@quorate/kv'
import type { ServiceAccess } from '@quorate/kv/internal'
import type { DataCommand } from '../commands/command.ts'
import type { Failure, Reply, noList } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import type { View } from './view.ts'

/** One command with its arguments. */
export interface DataCall {
  readonly command: DataCommand
  readonly args: Arguments
  readonly keys: readonly Buffer[]
}

/** A script, which may also use keys that it has not declared. */
export interface ScriptCall extends Omit<DataCall, 'command'> {
  readonly command: undefined
  run(view: View): Promise<Reply>
}

export type Call = DataCall | ScriptCall

interface WatchedKey {
  readonly key: Buffer
  /** The version that the key had when it was watched; 0: absent. */
  readonly version: number
  /** Shared by the absent keys of one `WATCH`, whose versions cannot show that they were created and deleted. */
  readonly wasWritten?: ((options: CallOptions) => Promise<boolean>) | undefined
}

/** The watched keys, by name. */
export type Watched = ReadonlyMap<string, WatchedKey>

/** A reply for each call, `noList` if a watched key has changed, or the error of the store. */
export type Outcome = readonly Reply[] | typeof noList | Failure

/** Calls that are applied atomically. */
export interface Unit {
  readonly calls: readonly Call[]
  /** Set for `MULTI`, even if it watches nothing. */
  readonly watched: Watched | undefined
  readonly deadline: number
  /** Aborts a command that was accepted without a permission check, once the store has users. */
  readonly signal: AbortSignal | undefined
  readonly user: string | undefined
  /** Returns the rest of a run to its connection if the client must read replies first; `false` if it may run now. */
  readonly postpone: (rest: Run) => boolean
  settle(outcome: Outcome): void
}

/** Consecutive units of one connection. They must take effect in order. */
export type Run = readonly Unit[]

/** What running commands needs. */
export interface WorkContext {
  readonly kv: KvView & Partial<Pick<HostedKv, 'shardOf'>>
  /** Present if the store runs in this process. */
  readonly hosted: ServiceAccess | undefined
  readonly responses: FairPool
  readonly users: { readonly untilNeeded: AbortSignal | undefined }
  readonly clock: Clock
  /** How long a command may take. */
  readonly timeoutMs: number
  /** How fresh reads are. */
  readonly consistency: Consistency | undefined
  readonly logger: Logger
}

/** The cheapest way to execute units. Only the last two can conflict with other writes of their shard. */
export type Kind = 'read' | 'put' | 'increment' | 'transaction' | 'script'

export function kindOf(units: Run): Kind {
  let kind: Kind | undefined
  for (const { calls, watched } of units) {
    if (watched !== undefined && watched.size > 0) kind = 'transaction'
    for (const { command, args } of calls) {
      if (command === undefined) return 'script'
      const own = kindOfCommand(command, args)
      kind = kind === undefined || kind === own ? own : 'transaction'
    }
  }
  return kind ?? 'read'
}

function kindOfCommand(command: DataCommand, args: Arguments): Kind {
  if (!command.writes) return 'read'
  if (command.isBlind?.(args) === true) return 'put'
  return command.adds?.(args) === undefined ? 'transaction' : 'increment'
}

/** The shard of all keys of a run; `undefined` if there may be several. */
export function shardOfRun({ kv }: WorkContext, run: Run): number | undefined {
  let first: Buffer | undefined
  let shard: number | undefined
  for (const { calls } of run) {
    for (const { keys } of calls) {
      for (const key of keys) {
        if (first?.equals(key) === true) continue
        const own = isValidKey(key) ? kv.shardOf?.(key) : undefined
        if (first === undefined) [first, shard] = [key, own]
        else if (own === undefined || own !== shard) return undefined
      }
    }
  }
  return shard ?? 0
}

export function isValidKey({ length }: Buffer): boolean {
  return length > 0 && length <= kvLimits.keyBytesMax
}
