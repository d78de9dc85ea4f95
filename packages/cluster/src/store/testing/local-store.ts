// Implements one store for the test helper `testStore`. The shards are kept in memory, and the
// clients call them directly instead of over a network.
import { QuorateError, defaultLimits } from '@quorate/core'
import type { ShardId, Unsubscribe } from '@quorate/core'
import { AGAIN, LocalProgram, refuseInternal, sizeOver } from '@quorate/runtime/internal'
import { memoized } from '../../memoized.ts'
import { keyAt, planOf } from '../keys/each-plan.ts'
import type { EachPlan } from '../keys/each-plan.ts'
import type { EachRange, StoreKeysPage } from '../keys/key-range.ts'
import { merged } from '../keys/merged-pages.ts'
import { ShardKeys } from '../keys/shard-keys.ts'
import { eachPageOf } from '../keys/store-each.ts'
import type { Subscriber } from '../queries/watch-results.ts'
import { checkSize } from '../remote/protocol.ts'
import { checkedCommands, checkedQuery } from '../remote/untrusted.ts'
import type { StoreSpec } from '../spec.ts'
import { ShardCalls } from '../store-client.ts'
import type { LocalContext } from '@quorate/runtime/internal'

/** The clock, random generator and failure handler that all stores of one test share. */
export type TestContext = Pick<LocalContext, 'clock' | 'random' | 'onFailure'>

export class LocalStore {
  /** Returns the sorted keys of a shard. */
  readonly keysOf: (local: LocalProgram) => ShardKeys
  spec: StoreSpec
  /** The shards that exist so far. A shard is created when it is first used. */
  shards: Map<ShardId, LocalProgram> = new Map()
  readonly #context: TestContext
  readonly #listeners = new Set<() => void>()
  readonly #clients = new Map<string | undefined, ShardCalls>()

  constructor(spec: StoreSpec, context: TestContext) {
    this.spec = spec
    this.#context = context
    this.keysOf = memoized(({ machine }) => new ShardKeys(machine, context.clock))
  }

  /**
   * Returns a client that behaves like the remote client of `user`. Without `user`, the client
   * behaves like a host's own client, which may call internal commands and queries.
   */
  clientOf(user?: string): ShardCalls {
    const { clock, random } = this.#context
    const client =
      this.#clients.get(user) ??
      new ShardCalls(this.spec, {
        clock,
        random: random.fork(`client/${random.uint32()}`),
        commandBytesMax: defaultLimits.commandBytesMax,
        isFromHost: user === undefined,
        commands: async (shard, requests) => this.#run(user, shard, sized(requests)),
        query: async (shard, query) => this.#query(user, shard, sized([query])[0]),
        subscribe: (shard, query, subscriber) =>
          this.#subscribe(() => this.#query(user, shard, query), subscriber),
        listKeys: (range) => this.#list(planOf(range)),
        queryEach: async (range, query) => this.#each(user, range, sized([query])[0]),
      })
    this.#clients.set(user, client)
    return client
  }

  programOf(shard: ShardId): LocalProgram {
    const { program, partitioner } = this.spec
    const local =
      this.shards.get(shard) ??
      new LocalProgram(program, {
        ...this.#context,
        placement: { shard, shardOf: (key) => partitioner.shardOf(key) },
        onChange: () => this.#notify(),
      })
    this.shards.set(shard, local)
    return local
  }

  onChange(listener: () => void): Unsubscribe {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /**
   * Upgrades all shards to a new definition. A task function of the old definition is kept unless
   * the new definition has a function of the same name.
   */
  async upgrade(next: StoreSpec): Promise<void> {
    const { program, partitioner, tasks } = this.spec
    if (
      next.program.version < program.version ||
      next.program.form !== program.form ||
      next.partitioner.shards !== partitioner.shards
    ) {
      const message = `upgrade: the definition must have ${program.form}, ${partitioner.shards} shards, and version ${program.version} or later`
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    const shards = new Map<ShardId, LocalProgram>()
    for (const [shard, local] of this.shards) shards.set(shard, await local.upgraded(next.program))
    const functions = { ...tasks?.functions, ...next.tasks?.functions }
    const settings = next.tasks ?? tasks
    this.spec = settings === undefined ? next : { ...next, tasks: { ...settings, functions } }
    this.shards = shards
    this.#clients.clear()
    this.#notify()
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }

  #run(user: string | undefined, shard: ShardId, lines: readonly string[]): string[] {
    const requests =
      user === undefined
        ? lines
        : checkedCommands(lines, user).map((each) => each && JSON.stringify(each))
    return requests.map((each) =>
      each === undefined ? AGAIN.notRun : this.programOf(shard).run(each),
    )
  }

  #query(user: string | undefined, shard: ShardId, query: string): string {
    const checked =
      user === undefined ? `${query.slice(0, -1)},"isFromHost":true}` : checkedQuery(query, user)[0]
    return this.programOf(shard).machine.answer(JSON.parse(checked) as never)
  }

  async #each(user: string | undefined, range: EachRange, query: string): Promise<string> {
    const { program, partitioner } = this.spec
    const [checked, target] = user === undefined ? [query] : checkedQuery(query, user)
    if (target !== undefined) refuseInternal(program, target.name ?? '')
    const plan = planOf(range)
    const listed = await this.#list(plan)
    const answer = (key: string): string =>
      this.programOf(partitioner.shardOf(key)).machine.answer({
        ...JSON.parse(checked),
        key,
        each: range.prefix,
        within: plan.within,
      } as never)
    const keys = listed.keys.map((position) => keyAt(plan, position))
    return eachPageOf(listed, keys.map(answer), plan, keys)
  }

  async #list(plan: EachPlan): Promise<StoreKeysPage> {
    const { within } = plan
    let page: StoreKeysPage = { keys: [] }
    for (const local of this.shards.values()) {
      const own = within ? local.listEntries({ ...plan, within }) : this.keysOf(local).list(plan)
      page = merged(page, await own, plan)
    }
    return page
  }

  #subscribe(run: () => string, subscriber: Subscriber): Unsubscribe {
    const update = (): void => subscriber.onResponse(run())
    // Run the query once now and discard the result, so that an invalid query throws here. The
    // first response is deferred, because it must arrive after this method has returned.
    run()
    this.#context.clock.defer(() => this.#listeners.has(update) && update())
    return this.onChange(update)
  }
}

function sized<const Lines extends readonly string[]>(lines: Lines): Lines {
  const { commandBytesMax } = defaultLimits
  checkSize(sizeOver(lines, commandBytesMax) ?? 0, commandBytesMax)
  return lines
}
