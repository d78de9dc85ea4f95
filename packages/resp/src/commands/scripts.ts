// `EVAL`, `EVALSHA` and `SCRIPT`. A script is part of one transaction, and runs again after a conflict.
import { Failure, ok } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { ScriptAborted } from '../scripts/lua-threads.ts'
import { RUN, replyOfRun, toLua } from '../scripts/lua-values.ts'
import { parseScript } from '../scripts/shebang.ts'
import type { View } from '../store/view.ts'
import { isValidKey } from '../store/work.ts'
import type { ScriptCall } from '../store/work.ts'
import { Refusal, integer, integerIn, unknownSubcommand, wordIn, wrongCount } from './arguments.ts'
import { isFlushMode } from './flush.ts'
import { callFromScript } from './script-calls.ts'
import type { ScriptCommand, Session, TaskCommand } from './session.ts'

const COMPILE = "local _, problem = loadstring(ARGV[1], '@user_script') return problem"

const textOf = (argument: Buffer): string => argument.toString('latin1')
const shaIn = (argument: Buffer): string => argument.toString('latin1', 0, 41).toLowerCase()

function declaredKeys(args: Arguments): Buffer[] {
  const count = Number((args[2] && integerIn(args[2])) ?? 0)
  return count > 0 && count <= args.length - 3 ? args.slice(3, 3 + count) : []
}

function bind(name: string, session: Session, args: Arguments): ScriptCall {
  const {
    caller,
    server: { scripts, lua },
  } = session
  const [given, keys] = [args[1] as Buffer, declaredKeys(args)]
  const sha = name.startsWith('evalsha') ? shaIn(given) : scripts.add(textOf(given), caller?.user)
  const source = scripts.get(sha)
  const evaluate = async (view: View): Promise<Reply> => {
    const count = integer(args[2] as Buffer)
    if (count < 0) return new Failure("ERR Number of keys can't be negative")
    if (count > keys.length)
      return new Failure("ERR Number of keys can't be greater than number of args")
    if (source === undefined) return new Failure('NOSCRIPT No matching script. Please use EVAL.')
    const parsed = parseScript(source)
    if (parsed instanceof Failure) return parsed
    const context = {
      session,
      caller,
      view,
      isReadOnly: name.endsWith('_ro') || parsed.flags.includes('no-writes'),
    }
    const job = {
      user: caller?.user,
      source: RUN,
      keys: keys.map(textOf),
      args: [...args.slice(3 + keys.length).map(textOf), parsed.code],
    }
    const result = await lua.run(job, {
      begin: () => void view.source.options(),
      call: async (words) =>
        toLua(
          await callFromScript(
            context,
            words.map((word) => Buffer.from(word, 'latin1')) as [Buffer],
          ),
        ),
    })
    view.countReply(bytesOf(result))
    return replyOfRun(result, sha)
  }
  // A script that has exceeded a limit does not run again when its batch is retried.
  let aborted: Failure | undefined
  const run = async (view: View): Promise<Reply> => {
    const rollBack = view.savepoint()
    try {
      return aborted ?? (await evaluate(view))
    } catch (error) {
      if (error instanceof Refusal) return error.failure
      rollBack()
      return (aborted = abortFailure(error))
    }
  }
  return { command: undefined, args, keys: keys.filter(isValidKey), run }
}

/** About how much memory a result takes. */
function bytesOf(value: unknown): number {
  if (typeof value === 'string') return 16 + value.length
  return Object.values(value ?? 0).reduce<number>((sum, item) => sum + bytesOf(item), 16)
}

function abortFailure(error: unknown): Failure {
  if (error instanceof ScriptAborted)
    return new Failure(`ERR Nothing was written: ${error.message}`)
  throw error
}

async function script(
  { server: { scripts, lua, users }, caller }: Session,
  args: Arguments,
): Promise<Reply> {
  const rest = args.slice(2)
  switch (wordIn(args[1])) {
    case 'LOAD': {
      if (rest.length !== 1) return wrongCount('script|load')
      const source = textOf(rest[0] as Buffer)
      const parsed = parseScript(source)
      if (parsed instanceof Failure) return parsed
      const problem = await lua
        .run({ user: caller?.user, source: COMPILE, keys: [], args: [parsed.code] })
        .catch(abortFailure)
      if (typeof problem === 'string')
        return new Failure(`ERR Error compiling script (new function): ${problem}`)
      return problem instanceof Failure ? problem : scripts.add(source, caller?.user)
    }
    case 'EXISTS':
      if (rest.length === 0) return wrongCount('script|exists')
      return rest.map((sha) => Number(scripts.get(shaIn(sha)) !== undefined))
    case 'FLUSH':
      if (!isFlushMode(rest)) return new Failure('ERR SCRIPT FLUSH only support SYNC|ASYNC option')
      users.checkPrefix(caller, 'script', 'write')
      scripts.clear()
      return ok
    case 'KILL':
      return new Failure('NOTBUSY Scripts end at their time limit, and do not block the server.')
    default:
      return unknownSubcommand(args)
  }
}

export const scriptCommands: readonly (ScriptCommand | TaskCommand)[] = [
  ...['eval', 'evalsha', 'eval_ro', 'evalsha_ro'].map((name): ScriptCommand => ({
    kind: 'script',
    name,
    arity: -3,
    keys: [0, 0, 0],
    movableKeys: declaredKeys,
    flags: ['noscript', 'movablekeys', ...(name.endsWith('_ro') ? ['readonly'] : [])],
    bind: (session, args) => bind(name, session, args),
  })),
  {
    kind: 'task',
    isLone: true,
    name: 'script',
    arity: -2,
    keys: [0, 0, 0],
    flags: ['noscript'],
    run: script,
  },
]
