// A member of a consumer group: one claim for each partition of the topic, and their common end.
import type { AbortOptions } from '@quorate/core'
import { checkId, QuorateError, rejectUnknownOptions } from '@quorate/core'
import { checkInteger, LEASE_MS_MAX, LEASE_MS_MIN } from '../checks.ts'
import type { BatchHandler, ConsumeOptions, Consumer } from '../log.ts'
import { Resource } from '../resource.ts'
import { ignore, until } from '../tasks.ts'
import type { ClaimContext } from './claim.ts'
import { Claim } from './claim.ts'
import type { Requester } from './requester.ts'

export class GroupConsumer extends Resource implements Consumer {
  readonly done: Promise<void>
  readonly #stopping = new AbortController()
  readonly #killed = new AbortController()
  #claims: readonly Claim[] = []
  #failure: { readonly error: unknown } | undefined

  constructor(
    requester: Requester,
    topic: string,
    group: string,
    handler: BatchHandler,
    options: ConsumeOptions,
  ) {
    super()
    rejectUnknownOptions(options, ['from', 'batch', 'leaseMs', 'handlerTimeoutMs'], 'consume')
    checkId(group, 'the name of a group')
    if (typeof handler !== 'function') throw new TypeError('the handler of consume is a function')
    const { from = 'first' } = options
    if (from !== 'first' && from !== 'next')
      throw new QuorateError('INVALID_OPTIONS', "from must be 'first' or 'next'")
    this.done = this.#run(topic, group, {
      requester,
      handler,
      fromNext: from === 'next',
      batch: checkInteger('batch', options.batch ?? 500, 1),
      leaseMs: checkInteger('leaseMs', options.leaseMs ?? 10_000, LEASE_MS_MIN, LEASE_MS_MAX),
      handlerTimeoutMs: checkInteger('handlerTimeoutMs', options.handlerTimeoutMs ?? 300_000, 1),
      stopping: this.#stopping.signal,
      killed: this.#killed.signal,
      fail: (error) => {
        this.#failure ??= { error }
        this.#stopping.abort()
      },
    })
  }

  get partitions(): readonly number[] {
    return this.#claims.flatMap(({ owns }, partition) => (owns ? [partition] : []))
  }

  protected async release({ signal }: AbortOptions): Promise<void> {
    this.#stopping.abort()
    const ended = this.done.catch(ignore)
    if (signal !== undefined) await until(signal, ended).catch(() => this.#killed.abort())
    await ended
  }

  async #run(name: string, group: string, context: ClaimContext): Promise<void> {
    const { requester, stopping } = context
    const member = requester.context.newId()
    try {
      const { id, hosts } = (await requester.ask('topic', { name }, stopping)).head
      this.#claims = hosts.map(
        (_, partition) => new Claim(context, { topic: id, partition, group, member }),
      )
      await Promise.all(this.#claims.map((claim) => claim.run()))
    } catch (error) {
      if (!stopping.aborted) context.fail(error)
    }
    this.status = 'closed'
    if (this.#failure !== undefined) throw this.#failure.error
  }
}
