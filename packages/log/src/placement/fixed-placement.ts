// Fixed placement keeps topics on a fixed host list, with their own catalog group. It serves programs that call `createLog`
// without `cluster`, and logs that have not migrated to the shard map yet.
import { createStoreReplica } from '@quorate/cluster/internal'
import type { NodeId } from '@quorate/core'
import { membersOf, QuorateError } from '@quorate/core'
import { guardLeave } from '@quorate/runtime/internal'
import { topicSettings } from '../checks.ts'
import type { RetentionChange, Topic, TopicOptions } from '../log.ts'
import type { HostContext } from '../replica/context.ts'
import { retryableIfLocal } from '../replica/local-failure.ts'
import { pack, unpack, unpackReply } from '../wire/message.ts'
import { ATTEMPT_MS } from '../wire/requests.ts'
import type { CatalogCommand, Voters } from '../stored-formats/catalog.ts'
import { Catalog, catalogGroupOf } from '../stored-formats/catalog.ts'
import { identify } from './directory.ts'
import type { FixedContext } from './fixed-replicas.ts'
import { FixedReplicas } from './fixed-replicas.ts'
import type { Placement, TopicList } from './placement.ts'

/** Shorter than one attempt of a leave request, so that the caller gets the reason. */
const LEAVE_CHECK_MS = 1_000

export class FixedPlacement extends FixedReplicas implements Placement, TopicList {
  readonly #context: FixedContext
  readonly #stopGuarding: () => void

  static async open(
    context: HostContext,
    voters: readonly NodeId[],
    rejoin: boolean,
  ): Promise<FixedPlacement> {
    const { host, name, consensus, snapshots } = context
    const { disk, rejoined } = await identify(context, rejoin)
    const catalog = new Catalog()
    const catalogReplica = await createStoreReplica(host, {
      group: catalogGroupOf(name),
      consensus,
      stateMachine: catalog,
      members: rejoin || rejoined || !voters.includes(host.id) ? undefined : { voters },
      snapshots,
      mayGrow: (command) => unpack<CatalogCommand>(command).head.op === 'createTopic',
    })
    return new FixedPlacement({ ...context, disk, catalog, catalogReplica })
  }

  private constructor(context: FixedContext) {
    super(context)
    this.#context = context
    this.#stopGuarding = guardLeave(context.host, (id) => this.#leaveObjection(id))
  }

  get topics(): ReadonlyMap<number, Topic> {
    return this.#context.catalog.topics
  }

  get isSealed(): boolean {
    return this.#context.catalog.isSealed === true
  }

  get leadsCatalog(): boolean {
    return this.#context.catalogReplica.consensus().role === 'leader'
  }

  list(): TopicList {
    return this
  }

  hosts(): readonly NodeId[] {
    return membersOf(this.#context.catalogReplica.consensus().membership)
  }

  ownReplicas({ replicas }: Topic): number | undefined {
    return replicas === topicSettings({}, this.hosts().length).replicas ? undefined : replicas
  }

  /** Applies all committed commands, also of a sealed catalog. */
  catchUp(): Promise<unknown> {
    return this.#retryable(
      this.#context.catalogReplica.readBarrier('quorum', { timeoutMs: ATTEMPT_MS }),
    )
  }

  async refresh(): Promise<void> {
    await this.catchUp()
    // Other hosts may have completed the migration and created topics since.
    if (this.isSealed)
      throw new QuorateError('UNAVAILABLE', 'the topics are being migrated to the shard map')
  }

  create(name: string, options: TopicOptions, restoring?: true): Promise<Topic> {
    const members = this.hosts()
    const settings = { ...topicSettings(options, members.length), restoring }
    return this.#propose({ op: 'createTopic', name, settings, members })
  }

  change(topic: number, retention: RetentionChange): Promise<Topic> {
    return this.#propose({ op: 'changeTopic', topic, retention })
  }

  finishRestore(topic: number): Promise<unknown> {
    return this.#propose({ op: 'finishRestore', topic })
  }

  delete(topic: number): Promise<unknown> {
    return this.#propose({ op: 'deleteTopic', topic })
  }

  seal(voters: Voters): Promise<unknown> {
    return this.#propose({ op: 'seal', voters })
  }

  override async close(): Promise<void> {
    try {
      await super.close()
    } finally {
      this.#stopGuarding()
      await this.#context.catalogReplica.close()
    }
  }

  /** Every topic needs the catalog, so every member counts, even without a partition. */
  async #leaveObjection(id: NodeId): Promise<string | undefined> {
    if (!this.hosts().includes(id)) return undefined
    try {
      await this.#context.catalogReplica.readBarrier('quorum', { timeoutMs: LEAVE_CHECK_MS })
    } catch {
      return 'it is a topic host, and the topics cannot be listed; start a majority of the topic hosts and retry'
    }
    const [first] = this.topics.values()
    if (first === undefined) return undefined
    return `it holds topics, such as "${first.name}", which cannot move yet; wait for their migration to the shard map, and pass cluster to createLog if you call it. If the host is lost, start an empty machine under the name ${id} first`
  }

  async #propose<Reply>(command: CatalogCommand): Promise<Reply> {
    const reply = this.#context.catalogReplica.propose(pack(command), {
      forward: true,
      timeoutMs: ATTEMPT_MS,
    })
    return unpackReply<Reply>(await this.#retryable(reply)).head
  }

  #retryable<T>(call: Promise<T>): Promise<T> {
    return call.catch((error: unknown) => {
      throw retryableIfLocal(error, this.#context.catalogReplica.status !== 'open')
    })
  }
}
