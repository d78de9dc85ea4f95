// `MULTI`, `EXEC` and `WATCH`: commands that are applied atomically, if watched keys are still as
// they were.
import { Failure, Status, noList, ok } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { replyOf } from '../store/failures.ts'
import { keyName } from '../store/view.ts'
import type { Outcome, Watched } from '../store/work.ts'
import { wordIn } from './arguments.ts'
import { callOf } from './session.ts'
import type { Command, Session, SessionCommand, TaskCommand } from './session.ts'

/** Most commands and bytes between `MULTI` and `EXEC`. */
const QUEUED_MAX = 4_096
const QUEUED_BYTES_MAX = 4_194_304
/** Most keys that a connection watches: each is a condition of its transaction. */
const WATCHED_MAX = 4_096
const QUEUED = new Status('QUEUED')

/** Keeps a command for `EXEC`. */
export function enqueue(session: Session, command: Command, args: Arguments, bytes: number): Reply {
  const queued = session.queued
  if (queued === undefined) throw new Error('no transaction has begun')
  if (command.kind === 'task' || (command.name === 'select' && wordIn(args[1]) !== '0')) {
    queued.isBroken = true
    const name = command.name.toUpperCase()
    return new Failure(`ERR ${name} is not allowed in MULTI`)
  }
  queued.bytes += bytes
  if (queued.entries.length >= QUEUED_MAX || queued.bytes > QUEUED_BYTES_MAX) {
    queued.isBroken = true
    queued.entries.length = 0
    return new Failure(
      `ERR a transaction has at most ${QUEUED_MAX} commands and ${QUEUED_BYTES_MAX} bytes`,
    )
  }
  // A command refers to the whole chunk that it came in, which must not be kept for long.
  const own = args.map((argument) => Buffer.from(argument)) as [Buffer, ...Buffer[]]
  queued.entries.push({ command, args: own })
  return QUEUED
}

function multi(session: Session): Reply {
  if (session.queued !== undefined) return new Failure('ERR MULTI calls can not be nested')
  session.queued = { entries: [], bytes: 0, isBroken: false }
  return ok
}

function discard(session: Session): Reply {
  if (session.queued === undefined) return new Failure('ERR DISCARD without MULTI')
  session.queued = undefined
  session.watched = undefined
  return ok
}

async function exec(session: Session): Promise<Reply> {
  const { queued, watched } = session
  if (queued === undefined) return new Failure('ERR EXEC without MULTI')
  session.queued = undefined
  session.watched = undefined
  if (queued.isBroken) {
    return new Failure('EXECABORT Transaction discarded because of previous errors.')
  }
  const { lanes, users } = session.server
  const calls = queued.entries.flatMap(({ command, args }) => {
    if (command.kind !== 'data' && command.kind !== 'script') return []
    // Permissions may have changed since the command was queued.
    users.check(session.caller, command, args)
    return [callOf(session, command, args)]
  })
  const outcome = await new Promise<Outcome>((settle) =>
    session.pipeline.submit(calls, watched ?? new Map(), settle),
  )
  if (outcome === noList || outcome instanceof Failure) return outcome
  let at = 0
  return queued.entries.map(({ command, args }) => {
    if (command.kind === 'session') {
      return replyOf(() => command.run(session, args), lanes.context.logger)
    }
    return outcome[at++] as Reply
  })
}

async function watch(session: Session, args: Arguments): Promise<Reply> {
  if (session.queued !== undefined) return new Failure('ERR WATCH inside MULTI is not allowed')
  const { kv } = session
  const { lanes, users } = session.server
  const keys = args.slice(1)
  const before = [...(session.watched?.values() ?? [])].map(({ key }) => key)
  if (new Set([...before, ...keys].map(keyName)).size > WATCHED_MAX) {
    return new Failure(`ERR a connection watches at most ${WATCHED_MAX} keys: use UNWATCH`)
  }
  const own = keys.map((key) => Buffer.from(key))
  const options = { timeoutMs: lanes.context.timeoutMs, signal: users.untilNeeded }
  const entries = await kv.getMany(own, options)
  const absent = own.filter((_, at) => entries[at] === undefined)
  const wasWritten =
    absent.length > 0 ? await lanes.context.kv.trackWrites(absent, options) : undefined
  const watched = new Map(session.watched as Watched | undefined)
  for (const [at, key] of own.entries()) {
    // The first look counts where a key is watched again.
    if (watched.has(keyName(key))) continue
    const version = entries[at]?.version ?? 0
    watched.set(keyName(key), { key, version, wasWritten: version === 0 ? wasWritten : undefined })
  }
  session.watched = watched
  return ok
}

function session(name: string, run: SessionCommand['run']): SessionCommand {
  return { kind: 'session', name, arity: 1, keys: [0, 0, 0], flags: ['noscript', 'fast'], run }
}

export const transactionCommands: readonly (SessionCommand | TaskCommand)[] = [
  session('multi', multi),
  session('discard', discard),
  session('unwatch', (own) => {
    own.watched = undefined
    return ok
  }),
  {
    kind: 'task',
    isLone: false,
    name: 'exec',
    arity: 1,
    keys: [0, 0, 0],
    flags: ['noscript'],
    run: exec,
  },
  {
    kind: 'task',
    isLone: true,
    name: 'watch',
    arity: -2,
    keys: [1, -1, 1],
    flags: ['noscript', 'fast'],
    run: watch,
  },
]
