// What `redis.call` does: it checks a command like one of the script's caller, and runs it on the transaction's view.
import { kvLimits } from '@quorate/kv'
import type { KvCaller } from '@quorate/kv'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { failureOf, replyOf } from '../store/failures.ts'
import { glob } from '../store/glob.ts'
import { ownRecords } from '../store/own-records.ts'
import type { View } from '../store/view.ts'
import { isValidKey } from '../store/work.ts'
import { Refusal, wordIn } from './arguments.ts'
import { hasArity, keysOf } from './command.ts'
import type { Command, Session } from './session.ts'

/** The commands that scripts may call besides those on keys. */
const ALLOWED: ReadonlySet<string> = new Set(['ping', 'echo', 'time', 'keys'])

/** The commands for which the entries of a scan suffice, since they ignore TTLs. */
const VALUE_ONLY: ReadonlySet<string> = new Set([
  'del',
  'unlink',
  'exists',
  'get',
  'mget',
  'strlen',
  'type',
])

/** One execution of a script. */
export interface ScriptContext {
  readonly session: Session
  /** The user who sent the script; the connection may have been reset since. */
  readonly caller: KvCaller | undefined
  readonly isReadOnly: boolean
  readonly view: View
}

/** The errors of the command are replies. Those of the store are thrown, so that the script cannot catch them. */
export async function callFromScript(context: ScriptContext, args: Arguments): Promise<Reply> {
  const { session, view } = context
  const { kv, logger } = session.server.lanes.context
  let command: Command
  try {
    command = checked(context, args)
  } catch (error) {
    return failureOf(error, logger)
  }
  if (command.kind === 'session') return command.run(session, args)
  if (command.kind === 'data') {
    const data = command
    const keys = keysOf(data, args)
    const isScanned = VALUE_ONLY.has(data.name) && keys.every((key) => view.isListed(key))
    if (!isScanned && data.isBlind?.(args) !== true)
      await view.load(keys, data.readsExpiry?.(args) === true ? keys.slice(0, 1) : [])
    const reply = replyOf(() => data.run(args, view), logger)
    view.checkSize()
    return reply
  }
  const { prefix, matches } = glob(args[1] as Buffer)
  const isOwn = ownRecords(kv, view.source.options())
  return view.keys(prefix, async (key) => matches(key) && !(await isOwn(key)))
}

function checked({ session, caller, isReadOnly }: ScriptContext, args: Arguments): Command {
  const { commands, users } = session.server
  const command = commands.get(wordIn(args[0]).toLowerCase())
  if (command === undefined)
    throw new Refusal(`ERR Unknown Redis command called from script: '${wordIn(args[0])}'`)
  if (!hasArity(command, args))
    throw new Refusal('ERR Wrong number of args calling Redis command from script')
  if (command.kind !== 'data') {
    if (!ALLOWED.has(command.name))
      throw new Refusal('ERR This Redis command is not allowed from script')
    if (command.name === 'keys')
      users.checkPrefix(caller, 'keys', 'read', glob(args[1] as Buffer).prefix)
    return command
  }
  if (isReadOnly && command.writes)
    throw new Refusal('ERR Write commands are not allowed from read-only scripts.')
  if (!keysOf(command, args).every(isValidKey))
    throw new Refusal(`ERR a key must have 1 to ${kvLimits.keyBytesMax} bytes`)
  users.check(caller, command, args)
  return command
}
