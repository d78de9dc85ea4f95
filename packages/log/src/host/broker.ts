// Answers one attempt of a client: from the catalog, or at the leader of a partition. Clients do the retries.
import type { NodeId, Random } from '@quorate/core'
import { isQuorateError, membersOf, QuorateError } from '@quorate/core'
import { guardLeave } from '@quorate/runtime'
import { missingTopic, retentionChange, topicSettings } from '../checks.ts'
import { pack } from '../wire/message.ts'
import type { PartitionRequest, Request } from '../wire/requests.ts'
import { ATTEMPT_MS, POLL_MS, readRequest } from '../wire/requests.ts'
import type { Authorize } from './actions.ts'
import { OPERATIONS } from './actions.ts'
import type { CatalogCommand } from './catalog.ts'
import { retryableIfLocal } from './local-failure.ts'
import type { HostContext } from './partitions.ts'
import { Partitions } from './partitions.ts'

/** Shorter than an attempt of the request to leave, so that the caller gets the reason. */
const LEAVE_CHECK_MS = 1_000

export class Broker {
  readonly context: HostContext
  readonly #partitions: Partitions
  readonly #service: string
  readonly #stopServing: () => void
  readonly #stopGuarding: () => void
  readonly #random: Random
  /** The last known leaders of partitions, by the catalog's list of their hosts. */
  readonly #leaders = new WeakMap<readonly NodeId[], NodeId>()

  constructor(context: HostContext) {
    this.context = context
    this.#random = context.host.random.fork('log-routes')
    this.#service = `quorate-log-${context.name}`
    this.#stopServing = context.host.serve(this.#service, (bytes) => {
      const { head, body } = readRequest(bytes)
      if ('partition' in head) return this.#answerHere(head, body)
      // The other host only asks whether this release knows the command.
      if (head.op === 'changeTopic') return pack({})
      throw new QuorateError('MALFORMED', 'only requests for partitions are forwarded')
    })
    this.#partitions = new Partitions(context)
    this.#stopGuarding = guardLeave(context.host, (id) => this.#leaveObjection(id))
  }

  /** @param authorize - throws if the client may not make the request */
  async send(bytes: Uint8Array, authorize?: Authorize): Promise<Uint8Array> {
    const { head, body } = readRequest(bytes)
    if (authorize !== undefined && !(await this.#isAuthorized(head, authorize))) {
      if (head.op === 'deleteTopic') return pack({})
      throw missingTopic()
    }
    if (!('partition' in head)) return this.#fromCatalog(this.#answerCatalog(head))
    const { host, catalog } = this.context
    if (!catalog.topics.has(head.topic)) await this.#fromCatalog(this.#refresh())
    const topic = catalog.topics.get(head.topic)
    if (topic === undefined) throw missingTopic()
    const hosts = topic.hosts[head.partition]
    if (hosts === undefined)
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `topic "${topic.name}" has partitions 0 to ${topic.partitions - 1}`,
      )
    const local = this.#partitions.find(head)?.replica
    const to =
      local?.consensus().leader ??
      this.#leaders.get(hosts) ??
      (hosts[this.#random.below(hosts.length)] as NodeId)
    this.#leaders.set(hosts, to)
    try {
      if (to === host.id) return await this.#answerHere(head, body)
      return await host.call(to, this.#service, bytes, {
        timeoutMs: ATTEMPT_MS + (head.op === 'fetch' ? POLL_MS : 0),
      })
    } catch (error) {
      const leader = isQuorateError(error)
        ? hosts.find((id) => id === error.details['leader'])
        : undefined
      if (leader === undefined) this.#leaders.delete(hosts)
      else this.#leaders.set(hosts, leader)
      this.#partitions.find(head)?.wake()
      throw error
    }
  }

  async close(): Promise<void> {
    try {
      await this.#partitions.close()
    } finally {
      this.#stopServing()
      this.#stopGuarding()
      await this.context.catalogReplica.close()
    }
  }

  /** Every topic needs the catalog, so every member counts, also one without a partition. */
  async #leaveObjection(id: NodeId): Promise<string | undefined> {
    const { catalog, catalogReplica } = this.context
    if (!membersOf(catalogReplica.consensus().membership).includes(id)) return undefined
    try {
      await catalogReplica.readBarrier('quorum', { timeoutMs: LEAVE_CHECK_MS })
    } catch {
      return 'it is a topic host, and the topics cannot be listed; start a majority of the topic hosts and retry'
    }
    const [first] = catalog.topics.values()
    if (first === undefined) return undefined
    return `it holds topics, such as "${first.name}", which cannot move; start the replacement machine under the name ${id} with an empty data directory, or delete all topics first`
  }

  /** Has a request authorized; `false` if the id of its topic is unknown, which a later topic may get. */
  async #isAuthorized(request: Request, authorize: Authorize): Promise<boolean> {
    const { catalog } = this.context
    const operation = OPERATIONS[request.op]
    if (!('topic' in request)) {
      await authorize({ operation, topic: 'name' in request ? request.name : undefined })
      return true
    }
    if (!catalog.topics.has(request.topic)) {
      await authorize({ operation: 'describe' })
      await this.#fromCatalog(this.#refresh())
    }
    const topic = catalog.topics.get(request.topic)?.name
    if (topic === undefined) return false
    await authorize({ operation, topic, group: 'group' in request ? request.group : undefined })
    return true
  }

  /** A replica of an earlier release would stop at a command that it does not know. */
  async #checkKnown(request: Request, members: readonly NodeId[]): Promise<void> {
    const { host } = this.context
    const ask = async (to: NodeId): Promise<void> => {
      try {
        await host.call(to, this.#service, pack(request), { timeoutMs: ATTEMPT_MS })
      } catch (cause) {
        if (isQuorateError(cause, 'NOT_SUPPORTED'))
          throw new QuorateError('NOT_SUPPORTED', `host ${to} cannot change topics; upgrade it`)
        const message = `a change of a topic needs all hosts, and ${to} does not answer`
        throw new QuorateError('UNAVAILABLE', message, { cause })
      }
    }
    await Promise.all(members.filter((id) => id !== host.id).map(ask))
  }

  #answerHere(request: PartitionRequest, body: Uint8Array): Promise<Uint8Array> {
    const partition = this.#partitions.find(request)
    if (partition === undefined) throw this.#partitions.unavailable(request)
    return partition.answer(request, body).catch((error: unknown) => {
      const { replica, machine } = partition
      throw retryableIfLocal(error, replica.status !== 'open' || machine.error !== undefined)
    })
  }

  #fromCatalog<T>(answer: Promise<T>): Promise<T> {
    return answer.catch((error: unknown) => {
      throw retryableIfLocal(error, this.context.catalogReplica.status !== 'open')
    })
  }

  #refresh(): Promise<unknown> {
    return this.context.catalogReplica.readBarrier('quorum', { timeoutMs: ATTEMPT_MS })
  }

  async #answerCatalog(request: Exclude<Request, PartitionRequest>): Promise<Uint8Array> {
    const { catalog, catalogReplica } = this.context
    const propose = (command: CatalogCommand): Promise<Uint8Array> =>
      catalogReplica.propose(pack(command), { forward: true, timeoutMs: ATTEMPT_MS })
    if (request.op === 'deleteTopic') return propose(request)
    await this.#refresh()
    if (request.op === 'topics') return catalog.query()
    const members = membersOf(catalogReplica.consensus().membership)
    if (request.op === 'changeTopic') {
      const retention = retentionChange(request.retention)
      await this.#checkKnown(request, members)
      return propose({ ...request, retention })
    }
    const { name } = request
    if (request.op === 'createTopic') {
      return propose({
        op: 'createTopic',
        name,
        settings: topicSettings(request.options, members.length),
        members,
      })
    }
    const topic = catalog.named(name)
    if (topic === undefined) throw missingTopic(name)
    return pack(topic)
  }
}
