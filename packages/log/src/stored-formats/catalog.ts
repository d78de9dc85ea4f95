// The catalog is the replicated topic list that release 0.1.0 stored, and that fixed placement still stores. Every host
// keeps it in memory. tests/integration/test/upgrade/topics.long.test.ts opens such data.
import type { Command, NodeId, StateMachine } from '@quorate/core'
import {
  changedRetention,
  countPartitions,
  missingTopic,
  partitionsExceeded,
  settingsConflict,
} from '../checks.ts'
import type { RetentionChange, Topic, TopicSettings } from '../log.ts'
import { Condition } from '../tasks.ts'
import { concat, pack, packFailure, refusal, unknownCommand, unpack } from '../wire/message.ts'

/** The voters of each partition, by the id of its topic. */
export type Voters = Readonly<Record<number, readonly (readonly NodeId[])[]>>

export type CatalogCommand =
  | {
      readonly op: 'createTopic'
      readonly name: string
      readonly settings: TopicSettings & Pick<Topic, 'restoring'>
      readonly members: readonly NodeId[]
    }
  | { readonly op: 'changeTopic'; readonly topic: number; readonly retention: RetentionChange }
  | { readonly op: 'deleteTopic'; readonly topic: number }
  | { readonly op: 'finishRestore'; readonly topic: number }
  /** Has no effect unless `voters` covers every topic. */
  | { readonly op: 'seal'; readonly voters: Voters }
  | { readonly op: 'register'; readonly host: NodeId; readonly disk: string }

/** The current disk of a host. The field names are part of the snapshot format. */
interface Registration {
  readonly disk: string
  /** An earlier disk may have voted in the topics with lower ids, so this disk must not bootstrap their groups. */
  readonly foundsFrom: number
}

interface CatalogSnapshot {
  readonly topics: readonly Topic[]
  readonly hosts: readonly (readonly [NodeId, Registration])[]
  readonly isSealed?: true | undefined
}

export class Catalog implements StateMachine {
  readonly changed: Condition = new Condition()
  /** Counts the changes at this replica. */
  changes = 0
  /** By id, which is the log index of their creation. */
  topics: Map<number, Topic> = new Map()
  hosts: Map<NodeId, Registration> = new Map()
  /** Set when the migration to the shard map begins. The topics are read-only here afterwards. */
  isSealed: true | undefined

  named(name: string): Topic | undefined {
    return [...this.topics.values()].find((topic) => topic.name === name)
  }

  apply(commands: readonly Command[]): readonly Uint8Array[] {
    this.#notify()
    return commands.map(({ index, payload }) =>
      this.#apply(index, unpack<CatalogCommand>(payload).head),
    )
  }

  query(): Uint8Array {
    return pack({ topics: [...this.topics.values()] })
  }

  snapshot(): Iterable<Uint8Array> {
    return [
      pack({
        topics: [...this.topics.values()],
        hosts: [...this.hosts],
        isSealed: this.isSealed,
      } satisfies CatalogSnapshot),
    ]
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = []
    for await (const chunk of chunks) parts.push(chunk)
    const { topics, hosts, isSealed } = unpack<CatalogSnapshot>(concat(parts)).head
    this.topics = new Map(topics.map((topic) => [topic.id, topic]))
    this.hosts = new Map(hosts)
    this.isSealed = isSealed
    this.#notify()
  }

  #notify(): void {
    this.changes++
    this.changed.notify()
  }

  #apply(index: number, command: CatalogCommand): Uint8Array {
    if (this.isSealed && command.op !== 'register')
      return refusal('UNAVAILABLE', 'the topics are being migrated to the shard map')
    switch (command.op) {
      case 'seal':
        return this.#seal(command.voters)
      case 'finishRestore':
        return this.#change(command.topic, () => ({ restoring: undefined }))
      case 'createTopic':
        return this.#create(index, command)
      case 'changeTopic':
        return this.#change(command.topic, ({ retention }) => ({
          retention: changedRetention(retention, command.retention),
        }))
      case 'deleteTopic':
        this.topics.delete(command.topic)
        return pack({})
      case 'register': {
        const { host, disk } = command
        const known = this.hosts.get(host)
        if (known?.disk !== disk)
          this.hosts.set(host, { disk, foundsFrom: known === undefined ? 0 : index })
        return pack({})
      }
      default:
        throw unknownCommand()
    }
  }

  #seal(voters: Voters): Uint8Array {
    if ([...this.topics.keys()].some((id) => voters[id] === undefined))
      return refusal('CONFLICT', 'a topic was created meanwhile')
    for (const [id, topic] of this.topics)
      this.topics.set(id, { ...topic, hosts: voters[id] ?? [] })
    this.isSealed = true
    return pack({})
  }

  #change(id: number, change: (before: Topic) => Partial<Topic>): Uint8Array {
    const before = this.topics.get(id)
    if (before === undefined) return packFailure(missingTopic())
    const topic = { ...before, ...change(before) }
    this.topics.set(id, topic)
    return pack(topic)
  }

  #create(
    id: number,
    { name, settings, members }: Extract<CatalogCommand, { op: 'createTopic' }>,
  ): Uint8Array {
    const existing = this.named(name)
    const used = countPartitions(this.topics.values())
    const error =
      existing === undefined
        ? partitionsExceeded(used, settings.partitions)
        : settingsConflict(existing, settings)
    if (error !== undefined) return packFailure(error)
    if (existing !== undefined) return pack(existing)
    const hosts = Array.from({ length: settings.partitions }, (_, partition) => {
      const first = (used + partition) % members.length
      return [...members, ...members].slice(first, first + settings.replicas)
    })
    const topic = { name, id, ...settings, hosts }
    this.topics.set(id, topic)
    return pack(topic)
  }
}

/** The consensus group of the catalog of a log. */
export function catalogGroupOf(name: string): string {
  return `${name}-topics`
}

/** The ids of a catalog are log indexes below this number. The shard map's topics have random ids from here on. */
export const CATALOG_IDS_END: number = 2 ** 40
