// What clients of clusters ask: which hosts there are, and which slots they should send to which.
import { REDIS_SLOTS, redisSlot } from '@quorate/ring'
import { Fields, Report } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import type { SlotHost } from '../store/hosts.ts'
import { unknownSubcommand, wordIn, wrongCount } from './arguments.ts'
import type { Session, TaskCommand } from './session.ts'

function state(size: number): string {
  const fields = {
    cluster_enabled: 1,
    cluster_state: 'ok',
    cluster_slots_assigned: REDIS_SLOTS,
    cluster_slots_ok: REDIS_SLOTS,
    cluster_slots_pfail: 0,
    cluster_slots_fail: 0,
    cluster_known_nodes: size,
    cluster_size: size,
    cluster_current_epoch: 1,
    cluster_my_epoch: 1,
  }
  return Object.entries(fields)
    .map(([name, value]) => `${name}:${value}\r\n`)
    .join('')
}

function shard({ id, host, port, ranges }: SlotHost): Reply {
  const node = new Fields([
    ['id', id],
    ['port', port],
    ['ip', host],
    ['endpoint', host],
    ['role', 'master'],
    ['replication-offset', 0],
    ['health', 'online'],
  ])
  return new Fields([
    ['slots', ranges.flat()],
    ['nodes', [node]],
  ])
}

function line({ id, host, port, ranges, isOwn }: SlotHost): string {
  const flags = isOwn ? 'myself,master' : 'master'
  const slots = ranges.map((range) => range.join('-')).join(' ')
  return `${id} ${host}:${port}@${port} ${flags} - 0 0 1 connected ${slots}\n`
}

async function cluster(session: Session, args: Arguments): Promise<Reply> {
  const word = wordIn(args[1])
  if (word === 'KEYSLOT') {
    if (args.length === 3) return redisSlot(args[2] as Buffer)
    return wrongCount('cluster|keyslot')
  }
  const isKnown = ['SLOTS', 'SHARDS', 'NODES', 'MYID', 'INFO'].includes(word)
  if (args.length !== 2 || !isKnown) return unknownSubcommand(args)
  const { hosts, lanes } = session.server
  const all = await hosts.slots(session.local, lanes.context.timeoutMs)
  switch (word) {
    case 'SLOTS':
      return all
        .flatMap(({ id, host, port, ranges }) =>
          ranges.map((range) => [...range, [host, port, id, []]] as const),
        )
        .toSorted(([a], [b]) => a - b)
    case 'SHARDS':
      return all.map(shard)
    case 'NODES':
      return new Report(all.map(line).join(''))
    case 'INFO':
      return new Report(state(all.length))
    default:
      return hosts.id(session.local)
  }
}

export const clusterCommands: readonly TaskCommand[] = [
  {
    kind: 'task',
    isLone: false,
    name: 'cluster',
    arity: -2,
    keys: [0, 0, 0],
    flags: [],
    run: cluster,
  },
]
