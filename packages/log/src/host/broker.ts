// Answers one attempt of a client: from the list of topics, or at the leader of a partition. Clients do the retries.
import { checkNotRestoring } from '@quorate/cluster'
import type { Lineage } from '@quorate/cluster/internal'
import type { NodeId, Random } from '@quorate/core'
import { isId, isQuorateError, QuorateError } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import type { LeaderCallOptions } from '@quorate/runtime/internal'
import { missingTopic, retentionChange } from '../checks.ts'
import type { Topic } from '../log.ts'
import { catalogGroupOf } from '../stored-formats/catalog.ts'
import type { Placement } from '../placement/placement.ts'
import type { HostContext } from '../replica/context.ts'
import { retryableIfLocal } from '../replica/local-failure.ts'
import { ignore } from '../tasks.ts'
import { pack } from '../wire/message.ts'
import type {
  Address,
  Endpoint,
  LeaderHint,
  NamedEndpoint,
  PartitionRequest,
  Replies,
  Request,
} from '../wire/requests.ts'
import { ATTEMPT_MS, keyOf, POLL_MS, readRequest } from '../wire/requests.ts'
import type { Authorize } from './actions.ts'
import { OPERATIONS } from './actions.ts'
import { sectionOf } from '../backup/topics-section.ts'

const ENDPOINT_VALID_MS = 5_000
const ENDPOINTS_WAIT_MS = 1_000
/** Longer than the leader's attempt, so that the caller gets the leader's reason for a timeout. */
const FORWARD_MS = ATTEMPT_MS + 200

/** The sender of a request, if it is not a host. */
export interface RemoteClient {
  /** Whose turn its reads take at a partition. */
  readonly user?: string | undefined
  readonly authorize: Authorize | undefined
  /** Tells it where its request was forwarded to. */
  hint(leader: LeaderHint): void
}

export class Broker {
  readonly context: HostContext
  /** Where remote clients reach this host. */
  advertised: string | undefined
  /** Identifies the cluster to remote clients; absent with fixed members. */
  lineage: (() => Lineage) | undefined
  /** Stops answering other hosts. */
  readonly close: () => void
  readonly #placement: Placement
  readonly #instance: string
  readonly #random: Random
  /** The last known leaders of partitions, by their topic's list of their hosts. */
  readonly #leaders = new WeakMap<readonly NodeId[], NodeId>()
  readonly #endpoints = new Map<
    NodeId,
    { readonly atMs: number; readonly endpoint: Promise<Endpoint> }
  >()

  constructor(context: HostContext, placement: Placement) {
    this.context = context
    this.#placement = placement
    this.#instance = context.newId()
    this.#random = context.host.random.fork('log-routes')
    this.close = context.host.serve(context.peers.service, (bytes) => {
      const { head, body, user } = readRequest(bytes)
      if ('partition' in head) return this.#answerHere(head, body, user)
      if (head.op === 'endpoint') return this.#endpoint()
      // A host of release 0.8.0 asks whether this host knows the command.
      if (head.op === 'changeTopic') return pack({})
      throw new QuorateError('MALFORMED', 'only requests for partitions are forwarded')
    })
  }

  async answer(bytes: Uint8Array, client?: RemoteClient): Promise<Uint8Array> {
    const { head, body, topicName } = readRequest(bytes)
    if (client !== undefined && !(await this.#isAuthorized(head, client))) {
      if (head.op === 'deleteTopic') return pack({})
      throw missingTopic()
    }
    this.#checkOpen(head)
    if (!('partition' in head)) return this.#answerFromList(head)
    const { host, name, peers } = this.context
    const hosts = await this.#hostsFor(head, topicName)
    const to = this.#leaderOf(head, hosts)
    this.#leaders.set(hosts, to)
    try {
      if (to === host.id) return await this.#answerHere(head, body, client?.user)
      // The leader trusts the user that a host names. Only reads need one, and they have no body.
      const isAppend = head.op === 'append' || head.op === 'import'
      const forwarded = isAppend ? bytes : pack({ ...head, user: client?.user })
      const options: LeaderCallOptions = {
        timeoutMs: FORWARD_MS + (head.op === 'fetch' ? POLL_MS : 0),
        leaderOf: { group: `${name}-${keyOf(head)}`, members: hosts },
      }
      const reply = await host.call(to, peers.service, forwarded, options)
      if (client !== undefined) this.#hint(client, head, to).catch(ignore)
      return reply
    } catch (error) {
      const leader = isQuorateError(error) ? error.details['leader'] : undefined
      if (isId(leader)) this.#leaders.set(hosts, leader)
      else this.#leaders.delete(hosts)
      this.#placement.find(head)?.wake()
      throw error
    }
  }

  /** While a restore has closed the topics, it alone uses them. Clients may still connect. */
  #checkOpen({ op }: Request): void {
    const { host, name } = this.context
    if (OPERATIONS[op] === undefined || op === 'endpoint' || op === 'hosts') return
    checkNotRestoring(host, sectionOf(name))
  }

  async #topic(id: number): Promise<Topic | undefined> {
    const list = this.#placement.list()
    const known = list.topics.get(id)
    if (known === undefined || known.restoring) await list.refresh()
    return list.topics.get(id)
  }

  /** The hosts of a request's partition. Rejects if they must not get the request. */
  async #hostsFor(request: PartitionRequest, name: unknown): Promise<readonly NodeId[]> {
    const topic = await this.#topic(request.topic)
    if (topic === undefined || topic.name !== (name ?? topic.name)) throw missingTopic()
    const hosts = topic.hosts[request.partition]
    if (hosts === undefined)
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `topic "${topic.name}" has partitions 0 to ${topic.partitions - 1}`,
      )
    if (topic.restoring && request.op !== 'import') {
      throw new QuorateError(
        'UNAVAILABLE',
        `topic "${topic.name}" is being restored; if the restore was interrupted, repeat it or delete the topic`,
      )
    }
    return hosts
  }

  #leaderOf(address: Address, hosts: readonly NodeId[]): NodeId {
    const { host } = this.context
    const local = this.#placement.find(address)?.replica
    // A replica that has stopped or moved away no longer hears of leaders.
    const isInformed = local?.status === 'open' && hosts.includes(host.id)
    const known = (isInformed ? local.consensus().leader : undefined) ?? this.#leaders.get(hosts)
    return known ?? (hosts[this.#random.below(hosts.length)] as NodeId)
  }

  async #hint(client: RemoteClient, { topic, partition }: Address, leader: NodeId): Promise<void> {
    client.hint({ topic, partition, ...(await this.#endpointOf(leader)) })
  }

  async #hosts(members: readonly NodeId[]): Promise<Replies['hosts']> {
    const endpoints: NamedEndpoint[] = []
    const asked = members.map(async (id) => endpoints.push(await this.#endpointOf(id)))
    await finishesWithin(
      this.context.host.clock,
      Promise.allSettled(asked).then(ignore),
      ENDPOINTS_WAIT_MS,
    )
    return { members, endpoints }
  }

  async #endpointOf(id: NodeId): Promise<NamedEndpoint> {
    const { host, peers } = this.context
    const atMs = host.clock.now()
    let known = this.#endpoints.get(id)
    if (known === undefined || atMs >= known.atMs + ENDPOINT_VALID_MS)
      this.#endpoints.set(id, (known = { atMs, endpoint: peers.ask(id, 'endpoint', {}) }))
    const { instance, diskId, address } = await known.endpoint
    return { id, instance, diskId, address }
  }

  #endpoint(): Uint8Array {
    const { host, name } = this.context
    return pack({
      instance: this.#instance,
      diskId: host.diskId,
      address: this.advertised,
      hasCatalog: host.replica(catalogGroupOf(name)) !== undefined,
      wallMs: host.clock.wallNow(),
      evictsProducers: true,
    } satisfies Replies['endpoint'])
  }

  /** Has a request authorized; `false` if the id of its topic is unknown, which a later topic may get. */
  async #isAuthorized(request: Request, { authorize }: RemoteClient): Promise<boolean> {
    const operation = OPERATIONS[request.op]
    if (operation === undefined)
      throw new QuorateError('UNAUTHORIZED', `only hosts may send "${request.op}"`)
    if (authorize === undefined) return true
    if (!('topic' in request)) {
      await authorize({ operation, topic: 'name' in request ? request.name : undefined })
      return true
    }
    if (!this.#placement.list().topics.has(request.topic))
      await authorize({ operation: 'describe' })
    const topic = (await this.#topic(request.topic))?.name
    if (topic === undefined) return false
    const group = 'group' in request ? request.group : undefined
    const overwritesOffsets = request.op === 'deleteGroup' || request.op === 'resetGroup'
    await authorize({ operation, topic, group, ...(overwritesOffsets && { overwritesOffsets }) })
    return true
  }

  async #answerHere(
    request: PartitionRequest,
    body: Uint8Array,
    user: string | undefined,
  ): Promise<Uint8Array> {
    this.#checkOpen(request)
    const partition = this.#placement.find(request)
    if (partition?.replica.status !== 'open') {
      const cause = this.#placement.failureOf(request) ?? partition?.machine.error
      const why = cause instanceof Error ? `: ${cause.message}` : ''
      throw new QuorateError(
        'UNAVAILABLE',
        `partition ${request.partition} is not running on host ${this.context.host.id}${why}`,
      )
    }
    if (request.op === 'scrub') return pack({ end: await partition.scrub(request.offset) })
    return partition.answer(request, body, user).catch((error: unknown) => {
      throw retryableIfLocal(error, partition.isImpaired)
    })
  }

  async #answerFromList(request: Exclude<Request, PartitionRequest>): Promise<Uint8Array> {
    if (request.op === 'endpoint') return this.#endpoint()
    const list = this.#placement.list()
    if (request.op === 'hosts') return pack(await this.#hosts(list.hosts()))
    if (request.op === 'deleteTopic') return list.delete(request.topic).then(() => pack({}))
    await list.refresh()
    if (request.op === 'changeTopic')
      return pack(await list.change(request.topic, retentionChange(request.retention)))
    if (request.op === 'createTopic') return pack(await list.create(request.name, request.options))
    const topics = [...list.topics.values()]
    if (request.op === 'topics')
      return pack({ topics: topics.toSorted((a, b) => (a.name < b.name ? -1 : 1)) })
    const topic = topics.find(({ name }) => name === request.name)
    if (topic === undefined) throw missingTopic(request.name, list.generation)
    return pack({ ...topic, generation: list.generation })
  }
}
