// The replicated list of topics, with the hosts of their partitions. It is small, and every host has it in memory.
import type { Command, NodeId, StateMachine } from '@quorate/core'
import { missingTopic } from '../checks.ts'
import type { RetentionChange, Topic, TopicSettings } from '../log.ts'
import { Condition } from '../tasks.ts'
import { concat, pack, packFailure, refusal, unknownCommand, unpack } from '../wire/message.ts'

/** Most partitions of all topics together. */
const PARTITIONS_MAX = 4_096

export type CatalogCommand =
  | {
      readonly op: 'createTopic'
      readonly name: string
      readonly settings: TopicSettings
      readonly members: readonly NodeId[]
    }
  | { readonly op: 'changeTopic'; readonly topic: number; readonly retention: RetentionChange }
  | { readonly op: 'deleteTopic'; readonly topic: number }
  | { readonly op: 'register'; readonly host: NodeId; readonly disk: string }

/** The current disk of a host. */
interface Registration {
  readonly disk: string
  /** An earlier disk may have voted in the topics with lower ids, so this one must not found their groups. */
  readonly foundsFrom: number
}

interface Saved {
  readonly topics: readonly Topic[]
  readonly hosts: readonly (readonly [NodeId, Registration])[]
}

export class Catalog implements StateMachine {
  readonly changed: Condition = new Condition()
  /** Counts the changes at this replica. */
  changes = 0
  /** By id, which is the log index of their creation. */
  topics: Map<number, Topic> = new Map()
  hosts: Map<NodeId, Registration> = new Map()

  named(name: string): Topic | undefined {
    return [...this.topics.values()].find((topic) => topic.name === name)
  }

  apply(commands: readonly Command[]): readonly Uint8Array[] {
    this.#notify()
    return commands.map(({ index, payload }) =>
      this.#apply(index, unpack<CatalogCommand>(payload).head),
    )
  }

  /** All topics, in order of name. */
  query(): Uint8Array {
    return pack({
      topics: [...this.topics.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1)),
    })
  }

  snapshot(): Iterable<Uint8Array> {
    return [pack({ topics: [...this.topics.values()], hosts: [...this.hosts] } satisfies Saved)]
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = []
    for await (const chunk of chunks) parts.push(chunk)
    const { topics, hosts } = unpack<Saved>(concat(parts)).head
    this.topics = new Map(topics.map((topic) => [topic.id, topic]))
    this.hosts = new Map(hosts)
    this.#notify()
  }

  #notify(): void {
    this.changes++
    this.changed.notify()
  }

  #apply(index: number, command: CatalogCommand): Uint8Array {
    switch (command.op) {
      case 'createTopic':
        return this.#create(index, command)
      case 'changeTopic':
        return this.#change(command.topic, command.retention)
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

  #change(id: number, change: RetentionChange): Uint8Array {
    const before = this.topics.get(id)
    if (before === undefined) return packFailure(missingTopic())
    const { bytes = before.retention.bytes, ms = before.retention.ms } = change
    const topic = { ...before, retention: { bytes: bytes ?? undefined, ms: ms ?? undefined } }
    this.topics.set(id, topic)
    return pack(topic)
  }

  #create(
    id: number,
    { name, settings, members }: Extract<CatalogCommand, { op: 'createTopic' }>,
  ): Uint8Array {
    const existing = this.named(name)
    if (existing !== undefined) {
      const keys = Object.keys(settings) as (keyof TopicSettings)[]
      const other = keys.find(
        (key) => JSON.stringify(existing[key]) !== JSON.stringify(settings[key]),
      )
      if (other === undefined) return pack(existing)
      return refusal(
        'CONFLICT',
        `topic "${name}" exists with ${other} ${JSON.stringify(existing[other])}; use the same settings or another name`,
      )
    }
    const used = [...this.topics.values()].reduce((sum, { partitions }) => sum + partitions, 0)
    if (used + settings.partitions > PARTITIONS_MAX) {
      return refusal(
        'LIMIT_EXCEEDED',
        `a log has at most ${PARTITIONS_MAX} partitions, and ${used} are in use`,
      )
    }
    const hosts = Array.from({ length: settings.partitions }, (_, partition) => {
      const first = (used + partition) % members.length
      return [...members, ...members].slice(first, first + settings.replicas)
    })
    const topic = { name, id, ...settings, hosts }
    this.topics.set(id, topic)
    return pack(topic)
  }
}
