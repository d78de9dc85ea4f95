// What clients ask about the server: its commands, its state and its settings.
import { Failure, Fields, Report, Status } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { glob } from '../store/glob.ts'
import { shownText, unknownSubcommand, wordIn, wrongCount } from './arguments.ts'
import { keysOf } from './command.ts'
import { REDIS_VERSION, own } from './connection.ts'
import type { Command, Session, SessionCommand } from './session.ts'

function described({ name, arity, flags, keys }: Command): Reply {
  return [name, arity, flags.map((flag) => new Status(flag)), ...keys, [], [], [], []]
}

function command(session: Session, args: Arguments): Reply {
  const { commands } = session.server
  const named = args
    .slice(2)
    .map((name) => commands.get(name.toString('latin1', 0, 32).toLowerCase()))
  switch (wordIn(args[1])) {
    case '':
      return [...commands.values()].map(described)
    case 'COUNT':
      return commands.size
    case 'LIST':
      return [...commands.keys()]
    case 'INFO':
      if (args.length === 2) return [...commands.values()].map(described)
      return named.map((found) => (found === undefined ? null : described(found)))
    case 'DOCS':
      return new Fields([])
    case 'GETKEYS': {
      const [asked] = named
      if (asked === undefined) return new Failure('ERR Invalid command specified')
      const keys = keysOf(asked, args.slice(2) as unknown as Arguments)
      return keys.length > 0 ? keys : new Failure('ERR The command has no key arguments')
    }
    default:
      return unknownSubcommand(args)
  }
}

type Section = readonly (readonly [string, string | number])[]

function sections({ server }: Session): Readonly<Record<string, Section>> {
  const uptime = Math.floor((server.clock.now() - server.startedMs) / 1_000)
  return {
    Server: [
      ['redis_version', REDIS_VERSION],
      ['redis_mode', 'standalone'],
      ['server_name', 'quorate'],
      ['process_id', process.pid],
      ['uptime_in_seconds', uptime],
      ['uptime_in_days', Math.floor(uptime / 86_400)],
    ],
    Clients: [['connected_clients', server.sessions.size]],
    Persistence: [['loading', 0]],
    Stats: [
      ['total_connections_received', server.totals.connections],
      ['total_commands_processed', server.totals.commands],
    ],
    Replication: [['role', 'master']],
    Cluster: [['cluster_enabled', 0]],
  }
}

function info(session: Session, args: Arguments): Reply {
  const wanted = args.slice(1).map((word) => word.toString('latin1', 0, 32).toLowerCase())
  const isAll =
    wanted.length === 0 || wanted.some((word) => /^(all|default|everything)$/.test(word))
  const text = Object.entries(sections(session))
    .filter(([title]) => isAll || wanted.includes(title.toLowerCase()))
    .map(([title, lines]) => {
      const shown = lines.map(([name, value]) => `${name}:${value}\r\n`).join('')
      return `# ${title}\r\n${shown}`
    })
  return new Report(text.join('\r\n'))
}

/** Settings that clients ask for when they connect. */
const SETTINGS: Readonly<Record<string, string>> = {
  appendonly: 'yes',
  databases: '1',
  maxmemory: '0',
  'maxmemory-policy': 'noeviction',
  'notify-keyspace-events': '',
  save: '',
  timeout: '0',
}

function config(_session: Session, args: Arguments): Reply {
  const [, word, name] = args
  if (wordIn(word) === 'GET') {
    if (name === undefined) return wrongCount('config|get')
    const patterns = args.slice(2).map((pattern) => glob(lowerCase(pattern)))
    const wanted = Object.entries(SETTINGS).filter(([setting]) =>
      patterns.some(({ matches }) => matches(Buffer.from(setting))),
    )
    return new Fields(wanted)
  }
  if (wordIn(word) !== 'SET') return unknownSubcommand(args)
  if (args.length < 4) return wrongCount('config|set')
  const shown = shownText(name as Buffer, 128)
  return new Failure(`ERR Unknown option or number of arguments for CONFIG SET - '${shown}'`)
}

function lowerCase(text: Buffer): Buffer {
  return Buffer.from(text.toString('latin1', 0, 128).toLowerCase(), 'latin1')
}

export const serverCommands: readonly SessionCommand[] = [
  own('command', -1, command),
  own('info', -1, info),
  own('config', -2, config),
]
