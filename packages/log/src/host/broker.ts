// Answers one attempt of a client: from the catalog, or at the leader of a partition. Clients do the retries.
import type { NodeId, Random } from '@quorate/core'
import { isQuorateError, membersOf, QuorateError } from '@quorate/core'
import { missingTopic, topicSettings } from '../checks.ts'
import { pack } from '../wire/message.ts'
import type { PartitionRequest, Request } from '../wire/requests.ts'
import { ATTEMPT_MS, POLL_MS, readRequest } from '../wire/requests.ts'
import type { CatalogCommand } from './catalog.ts'
import { retryableIfLocal } from './local-failure.ts'
import type { HostContext } from './partitions.ts'
import { Partitions } from './partitions.ts'

export class Broker {
  readonly context: HostContext
  readonly #partitions: Partitions
  readonly #service: string
  readonly #stopServing: () => void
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
      throw new QuorateError('MALFORMED', 'only requests for partitions are forwarded')
    })
    this.#partitions = new Partitions(context)
  }

  async send(bytes: Uint8Array): Promise<Uint8Array> {
    const { head, body } = readRequest(bytes)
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
      await this.context.catalogReplica.close()
    }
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
    const { name } = request
    if (request.op === 'createTopic') {
      const members = membersOf(catalogReplica.consensus().membership)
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
