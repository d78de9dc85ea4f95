// The topics of a host: a log beside its store, served at the port for clients with the same certificates and users.
import { join } from 'node:path'
import type { Closeable, ConsensusFactory } from '@quorate/core'
import { compareIds, membersOf, QuorateError } from '@quorate/core'
import { createLog, serveLog } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import type { WebSocketListenerOptions } from '@quorate/transport-ws'
import { webSocketListener } from '@quorate/transport-ws'
import { LOG_NAME, TOPICS_PATH } from './names.ts'
import type { TopicAccessContext } from './topic-access.ts'
import { TopicAccess } from './topic-access.ts'

interface TopicsSettings {
  readonly id: string
  readonly storage: string
  readonly topics?: boolean
  /** Default: the initial members. */
  readonly topicHosts?: readonly string[]
}

/** What topics are served with. */
export interface TopicsContext extends Omit<TopicAccessContext, 'clock' | 'random'> {
  readonly host: Host
  readonly consensus: ConsensusFactory
  /** The hosts that keep topics. */
  readonly members: readonly string[]
  /** The data directory. */
  readonly data: string
  readonly rejoin: boolean | undefined
  /** The server of clients, and whom it accepts. */
  readonly clients: WebSocketListenerOptions
}

/**
 * The hosts that keep topics; `undefined` if this one does not.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function topicHostsOf(
  settings: TopicsSettings,
  initialMembers: readonly string[],
): readonly string[] | undefined {
  const { id, storage, topics, topicHosts: hosts = initialMembers } = settings
  if (topics !== true || !hosts.includes(id)) return undefined
  if (storage === 'memory') {
    const message = 'topics are kept on disk: use --storage fs, or omit --topics'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  return hosts.toSorted(compareIds)
}

/**
 * Starts the log and serves it; what it opens is added to `open`.
 *
 * @throws QuorateError `INVALID_OPTIONS` if the log began with other hosts, and what `createLog` throws
 */
export async function serveTopics(
  context: TopicsContext,
  open: Pick<Closeable, 'close'>[],
): Promise<void> {
  const { host, consensus, members, rejoin } = context
  // No host has a dot in its name.
  const directory = join(context.data, `${host.id}.topics`)
  const log = await createLog({ host, consensus, members, directory, rejoin, name: LOG_NAME })
  open.push(log)
  checkUnchanged(host, members)
  const random = host.random.fork(`topic-sign-ins/${host.id}`)
  const access = new TopicAccess({ ...context, clock: host.clock, random })
  open.push(access)
  const listener = access.watch(webSocketListener({ ...context.clients, path: TOPICS_PATH }))
  open.push(await serveLog({ log, listener, authorize: (...given) => access.authorize(...given) }))
}

/** A log keeps the hosts that it has stored, so another setting would have no effect. */
function checkUnchanged(host: Host, members: readonly string[]): void {
  const catalog = host.replicas().find(({ group }) => group === `${LOG_NAME}-topics`)
  const stored = catalog === undefined ? [] : membersOf(catalog.consensus().membership)
  // A host that rejoins is no member for a while.
  if (!stored.includes(host.id) || stored.join() === members.join()) return
  throw new QuorateError(
    'INVALID_OPTIONS',
    `the hosts of topics cannot change: start this one with --topic-hosts ${stored.join()}`,
  )
}
