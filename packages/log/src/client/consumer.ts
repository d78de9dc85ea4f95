// A member of a consumer group: one claim for each partition of the topic, and their common end.
import { inspect } from 'node:util'
import type { AbortOptions } from '@quorate/core'
import { checkId, QuorateError } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'
import { isMissingTopic, LEASE_MS_MAX, LEASE_MS_MIN } from '../checks.ts'
import type { BatchHandler, ConsumeOptions, Consumer } from '../log.ts'
import { Resource } from '../resource.ts'
import { ignore, Scope, until } from '../tasks.ts'
import type { Replies } from '../wire/requests.ts'
import type { ClaimContext } from './claim.ts'
import { BACKOFF_MS_MAX, Claim } from './claim.ts'
import type { LogCalls } from './log-calls.ts'
import { restoredTopic } from './restored-topic.ts'

const OPTIONS: readonly (keyof ConsumeOptions)[] = [
  'from',
  'batch',
  'leaseMs',
  'handlerTimeoutMs',
  'retries',
  'backoffMs',
  'onError',
]

export class GroupConsumer extends Resource implements Consumer {
  /** `done`, for use inside this package. */
  readonly ended: Promise<void>
  #isObserved = false
  readonly #stopping = new AbortController()
  readonly #killed = new AbortController()
  #claims: readonly Claim[] = []
  #failure: { readonly error: unknown } | undefined

  constructor(
    calls: LogCalls,
    topic: string,
    group: string,
    handler: BatchHandler,
    options: ConsumeOptions,
  ) {
    super()
    rejectUnknownOptions(options, OPTIONS, 'consume')
    checkId(group, 'the name of a group')
    if (typeof handler !== 'function') throw new TypeError('the handler of consume is a function')
    const { from = 'first', retries = 0, onError } = options
    if (onError !== undefined && typeof onError !== 'function')
      throw new QuorateError('INVALID_OPTIONS', 'onError of consume must be a function')
    if (from !== 'first' && from !== 'next')
      throw new QuorateError('INVALID_OPTIONS', "from must be 'first' or 'next'")
    this.ended = this.#run(topic, group, {
      calls,
      handler,
      fromNext: from === 'next',
      batch: checkInteger('batch', options.batch ?? 500, 1),
      leaseMs: checkInteger('leaseMs', options.leaseMs ?? 10_000, LEASE_MS_MIN, LEASE_MS_MAX),
      handlerTimeoutMs: checkInteger('handlerTimeoutMs', options.handlerTimeoutMs ?? 300_000, 1),
      retries: retries === Infinity ? retries : checkInteger('retries', retries, 0),
      backoffMs: checkInteger('backoffMs', options.backoffMs ?? 200, 1, BACKOFF_MS_MAX),
      onError: (failure) => {
        const { partition, attempt, error } = failure
        calls.context.logger.warn(
          { topic, group, partition, attempt, error },
          'a consumer handler failed',
        )
        return onError?.(failure)
      },
      owned: () => this.partitions,
      stopping: this.#stopping.signal,
      killed: this.#killed.signal,
      fail: (error) => this.fail(error),
    })
  }

  /** Stops the consumer, and rejects `done` with the first such error. */
  fail(error: unknown): void {
    this.#failure ??= { error }
    this.#stopping.abort()
  }

  get done(): Promise<void> {
    this.#isObserved = true
    return this.ended
  }

  get partitions(): readonly number[] {
    return this.#claims.flatMap(({ owns }, partition) => (owns ? [partition] : []))
  }

  protected async release({ signal }: AbortOptions): Promise<void> {
    this.#stopping.abort()
    const ended = this.ended.catch(ignore)
    if (signal !== undefined) await until(signal, ended).catch(() => this.#killed.abort())
    await ended
  }

  /** Resolves once the consumer has stopped, or with the topic that a restore has put in place of this topic. */
  async #consume(
    topic: Replies['topic'],
    group: string,
    context: ClaimContext,
  ): Promise<Replies['topic'] | undefined> {
    const { calls, stopping } = context
    const member = {
      topic: topic.id,
      topicName: topic.name,
      group,
      member: calls.context.newId(),
    }
    const round = new Scope(calls.context.clock, stopping)
    let missing: unknown
    const fail = (error: unknown): void => {
      if (isMissingTopic(error)) missing ??= error
      else context.fail(error)
      round.end()
    }
    this.#claims = topic.hosts.map(
      (_, partition) =>
        new Claim({ ...context, stopping: round.signal, fail }, { ...member, partition }),
    )
    await round.run(() => Promise.all(this.#claims.map((claim) => claim.run())))
    if (missing === undefined) return undefined
    const restored = stopping.aborted ? undefined : await restoredTopic(calls, topic, stopping)
    if (restored === undefined) context.fail(missing)
    return restored
  }

  async #run(name: string, group: string, context: ClaimContext): Promise<void> {
    const { calls, stopping } = context
    try {
      let topic: Replies['topic'] | undefined = (await calls.ask('topic', { name }, stopping)).head
      while (topic !== undefined) topic = await this.#consume(topic, group, context)
    } catch (error) {
      if (!stopping.aborted) context.fail(error)
    }
    this.status = 'closed'
    if (this.#failure === undefined) return
    const { error } = this.#failure
    calls.context.logger.error({ topic: name, group, error }, 'a consumer has stopped')
    // The logger may be silent.
    if (!this.#isObserved) {
      process.emitWarning(
        `a consumer of topic "${name}" in group "${group}" has stopped; await consumer.done, or set retries`,
        { code: 'QUORATE_CONSUMER_STOPPED', detail: inspect(error) },
      )
    }
    throw error
  }
}
