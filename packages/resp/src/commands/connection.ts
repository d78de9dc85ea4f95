// Commands about the connection itself, which clients send before they do anything else.
import { Failure, Fields, Report, Status, ok } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { Refusal, integer, integerIn, unknownSubcommand, wordIn, wrongCount } from './arguments.ts'
import type { Endpoint } from '../store/hosts.ts'
import type { Session, SessionCommand } from './session.ts'

/** The version of Redis whose commands and errors these are. */
export const REDIS_VERSION = '7.0.15'
const PONG = new Status('PONG')
const NAME_BYTES_MAX = 256
/** The reply of Redis to refused credentials. Clients match its text. */
export const WRONG = 'WRONGPASS invalid username-password pair or user is disabled.'

/** Whether a command may come before the password. */
export function isOpenToAll(name: string): boolean {
  return ['auth', 'hello', 'quit', 'reset'].includes(name)
}

/** The name and password in a command that signs in; `undefined`: there are none. */
export function credentialsIn(
  name: string,
  args: Arguments,
): readonly [user: string, password: Buffer] | undefined {
  const [, first, second] = args as readonly Buffer[]
  if (name === 'auth' && first !== undefined && args.length <= 3) {
    return second === undefined ? ['default', first] : [userIn(first), second]
  }
  const at = args.findIndex((word, place) => place > 1 && wordIn(word) === 'AUTH')
  const [user, password] = name === 'hello' && at > 0 ? args.slice(at + 1) : []
  return user && password && [userIn(user), password]
}

function userIn(argument: Buffer): string {
  return argument.toString('latin1', 0, 65)
}

function trust(session: Session, user: string, password: Buffer): void {
  if (session.server.users.areNeeded) {
    if (session.named === undefined) throw new Refusal(WRONG)
    session.caller = session.named
    return
  }
  if (!session.server.isRight(user, password)) throw new Refusal(WRONG)
  session.isTrusted = true
}

function auth(session: Session, args: Arguments): Reply {
  const [, first, second] = args as readonly Buffer[] as [Buffer, Buffer, Buffer | undefined]
  if (args.length > 3) return new Failure('ERR syntax error')
  const isLocked = session.server.isLocked || session.server.users.areNeeded
  if (second === undefined && !isLocked) {
    return new Failure(
      'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
    )
  }
  trust(
    session,
    second === undefined ? 'default' : first.toString('latin1', 0, 64),
    second ?? first,
  )
  return ok
}

function setName(session: Session, name: Buffer): void {
  const text = name.toString('latin1', 0, NAME_BYTES_MAX)
  if (/[^!-~]/.test(text)) {
    throw new Refusal('ERR Client names cannot contain spaces, newlines or special characters.')
  }
  session.name = text
}

function hello(session: Session, args: Arguments): Reply {
  const wanted = args[1] === undefined ? BigInt(session.version) : integerIn(args[1])
  if (wanted === undefined) {
    return new Failure('ERR Protocol version is not an integer or out of range')
  }
  if (wanted !== 2n && wanted !== 3n) return new Failure('NOPROTO unsupported protocol version')
  let name: Buffer | undefined
  let password: readonly [Buffer, Buffer] | undefined
  for (let at = 2; at < args.length;) {
    const [first, second] = [args[at + 1], args[at + 2]]
    if (wordIn(args[at]) === 'AUTH' && first !== undefined && second !== undefined) {
      password = [first, second]
      at += 3
    } else if (wordIn(args[at]) === 'SETNAME' && first !== undefined) {
      name = first
      at += 2
    } else {
      const option = (args[at] as Buffer).toString('latin1', 0, 128)
      return new Failure(`ERR Syntax error in HELLO option '${option}'`)
    }
  }
  if (password !== undefined) trust(session, password[0].toString('latin1', 0, 64), password[1])
  const { areNeeded } = session.server.users
  if (areNeeded ? session.caller === undefined : !session.isTrusted) {
    return new Failure(
      'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time',
    )
  }
  if (name !== undefined) setName(session, name)
  session.version = Number(wanted) as 2 | 3
  return new Fields([
    ['server', 'redis'],
    ['version', REDIS_VERSION],
    ['proto', session.version],
    ['id', session.id],
    ['mode', 'standalone'],
    ['role', 'master'],
    ['modules', []],
  ])
}

function shown({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

function described(session: Session): string {
  const { clock } = session.server
  const age = Math.floor((clock.now() - session.connectedMs) / 1_000)
  const multi = session.queued === undefined ? -1 : session.queued.entries.length
  return [
    `id=${session.id} addr=${shown(session.remote)} laddr=${shown(session.local)}`,
    `name=${session.name} age=${age} db=0 multi=${multi} user=${session.caller?.user ?? 'default'} resp=${session.version}`,
  ].join(' ')
}

function client(session: Session, args: Arguments): Reply {
  const word = wordIn(args[1])
  const value = args[2]
  if (args.length === 2) {
    if (word === 'ID') return session.id
    if (word === 'GETNAME') return session.name === '' ? null : session.name
    if (word === 'INFO') return new Report(`${described(session)}\n`)
    if (word === 'LIST') {
      const { sessions, users } = session.server
      // Where there are users, each sees its own connections: names and addresses of others are not for all.
      const listed = [...sessions].filter(
        ({ caller }) => !users.areNeeded || caller?.user === session.caller?.user,
      )
      return new Report(listed.map((each) => `${described(each)}\n`).join(''))
    }
  }
  if (word === 'SETNAME' && value !== undefined && args.length === 3) {
    setName(session, value)
    return ok
  }
  // Libraries name themselves, and switch off what is never on here.
  if (word === 'SETINFO' && args.length === 4) return ok
  const isOff = args.length === 3 && wordIn(value) === 'OFF'
  if (['NO-EVICT', 'NO-TOUCH', 'TRACKING'].includes(word) && isOff) return ok
  if (word === 'REPLY' && args.length === 3 && wordIn(value) === 'ON') return ok
  return unknownSubcommand(args)
}

function select(session: Session, args: Arguments): Reply {
  session.hasWrongDatabase = integer(args[1] as Buffer) !== 0n
  return session.hasWrongDatabase ? new Failure('ERR DB index is out of range') : ok
}

function time({ server: { clock } }: Session): Reply {
  const micros = Math.floor(clock.wallNow() * 1_000)
  return [Math.floor(micros / 1_000_000).toString(), (micros % 1_000_000).toString()]
}

function reset(session: Session): Reply {
  session.queued = undefined
  session.watched = undefined
  session.version = 2
  session.hasWrongDatabase = false
  session.name = ''
  session.isTrusted = !session.server.isLocked
  session.caller = undefined
  return new Status('RESET')
}

/** A command that is answered from the connection and the server. */
export function own(name: string, arity: number, run: SessionCommand['run']): SessionCommand {
  return { kind: 'session', name, arity, keys: [0, 0, 0], flags: ['fast'], run }
}

export const connectionCommands: readonly SessionCommand[] = [
  own('ping', -1, (_session, args) => {
    if (args.length > 2) return wrongCount('ping')
    return args[1] ?? PONG
  }),
  own('echo', 2, (_session, args) => args[1] as Buffer),
  own('auth', -2, auth),
  own('hello', -1, hello),
  own('client', -2, client),
  own('select', 2, select),
  own('time', 1, time),
  own('reset', 1, reset),
  own('quit', -1, (session) => {
    session.end()
    return ok
  }),
  // Every host answers reads and writes of every slot.
  own('readonly', 1, () => ok),
  own('readwrite', 1, () => ok),
]
