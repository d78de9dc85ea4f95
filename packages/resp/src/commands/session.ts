// What a command can see and change of the connection that it came on, and of the server.
import type { Clock, Random } from '@quorate/core'
import type { KvCaller, KvView } from '@quorate/kv'
import type { Arguments } from '../protocol/requests.ts'
import type { Reply, Version } from '../protocol/replies.ts'
import type { Endpoint, RedisHosts } from '../store/hosts.ts'
import type { Lanes } from '../store/lanes.ts'
import type { Pipeline } from '../store/pipeline.ts'
import type { Call, ScriptCall, Watched } from '../store/work.ts'
import type { ClientPools } from '../client-shares.ts'
import type { LuaThreads } from '../scripts/lua-threads.ts'
import type { ScriptCache } from '../scripts/script-cache.ts'
import { keysOf } from './command.ts'
import type { CommandShape, DataCommand } from './command.ts'
import type { Cursors } from './cursors.ts'
import type { Users } from '../users.ts'

/** What all connections of a server share. */
export interface ServerState {
  /** The users of the store. */
  readonly users: Users
  /** How long a sign-in lasts. */
  readonly signInTtlMs: number
  readonly lanes: Lanes
  readonly pools: ClientPools
  readonly scripts: ScriptCache
  readonly lua: LuaThreads
  readonly clock: Clock
  readonly cursors: Cursors
  readonly commands: ReadonlyMap<string, Command>
  /** Where clients of a cluster are sent. */
  readonly hosts: RedisHosts
  readonly random: Random
  readonly startedMs: number
  /** The open connections. */
  readonly sessions: ReadonlySet<Session>
  /** How many commands came, and how many connections. */
  readonly totals: { commands: number; connections: number }
  /** Whether a name and password are right. */
  isRight(user: string, password: Buffer): boolean
  /** Whether there is a password. */
  readonly isLocked: boolean
}

/** Commands between `MULTI` and `EXEC`. */
export interface Queued {
  readonly entries: { readonly command: Command; readonly args: Arguments }[]
  bytes: number
  /** Whether a command was refused, so that nothing may be done. */
  isBroken: boolean
}

/** One connection. */
export interface Session {
  readonly server: ServerState
  readonly id: number
  readonly local: Endpoint
  readonly remote: Endpoint
  readonly connectedMs: number
  /** The version of the protocol that its replies have. */
  version: Version
  name: string
  /** Whether it has given the password of the server, or none is needed. */
  isTrusted: boolean
  /** The user that it has signed in as. */
  caller: KvCaller | undefined
  /** The user for the name and password of the command that is being done. */
  readonly named: KvCaller | undefined
  /** The store, with the rights of the user. */
  readonly kv: KvView
  readonly pipeline: Pipeline
  /** Whether its last `SELECT` was refused. Some clients continue, and would overwrite the keys of database 0. */
  hasWrongDatabase: boolean
  queued: Queued | undefined
  watched: Watched | undefined
  /** Ends the connection after the replies that are due. */
  end(): void
}

/** A command that is answered at once, from what the connection and the server know. */
export interface SessionCommand extends CommandShape {
  readonly kind: 'session'
  run(session: Session, args: Arguments): Reply
}

/** A command that waits for more than its own keys. */
export interface TaskCommand extends CommandShape {
  readonly kind: 'task'
  /** Whether it waits for all earlier commands of its connection, and later ones for it. */
  readonly isLone: boolean
  run(session: Session, args: Arguments): Promise<Reply>
}

/** A command that runs a script. */
export interface ScriptCommand extends CommandShape {
  readonly kind: 'script'
  bind(session: Session, args: Arguments): ScriptCall
}

/** Any command. */
export type Command = DataCommand | ScriptCommand | SessionCommand | TaskCommand

/** The call of a command on keys. */
export function callOf(
  session: Session,
  command: DataCommand | ScriptCommand,
  args: Arguments,
): Call {
  return command.kind === 'script'
    ? command.bind(session, args)
    : { command, args, keys: keysOf(command, args) }
}
