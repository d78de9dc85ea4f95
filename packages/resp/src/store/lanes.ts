// Merges the runs of different connections into batches (ADR 67). There is a queue for each user, shard and kind of
// command, and runs over several shards have queues of their own. Each queue has one batch in flight.
import { Executor } from './executor.ts'
import { kindOf, shardOfRun } from './work.ts'
import type { Run, WorkContext } from './work.ts'

/** Most keys and bytes of a batch, unless one run has more. */
const KEYS_MAX = 1_024
const BYTES_MAX = 524_288

interface Waiting {
  readonly run: Run
  readonly done: () => void
}

/** The queues of a server. */
export class Lanes {
  readonly context: WorkContext
  readonly #executor: Executor
  readonly #queues = new Map<string, Waiting[]>()

  constructor(context: WorkContext) {
    this.context = context
    this.#executor = new Executor(context)
  }

  /** Executes a run, and calls `done` once its units have settled. */
  enqueue(run: Run, done: () => void): void {
    const lane = `${kindOf(run)} ${shardOfRun(this.context, run)} ${run[0]?.user ?? ''}`
    const queue = this.#queues.get(lane)
    if (queue !== undefined) return void queue.push({ run, done })
    this.#queues.set(lane, [{ run, done }])
    this.#schedule(lane)
  }

  /** Continues after the other sockets of this turn were read. */
  #schedule(lane: string): void {
    this.context.clock.defer(() => {
      const queue = this.#queues.get(lane) as Waiting[]
      if (queue.length > 0 && !this.#executor.hasTimedOut) {
        // The replies leave in the next turn. Clients that respond at once join the next batch.
        return this.#start(queue.splice(0, batchLength(queue)), () =>
          this.context.clock.defer(() => this.#schedule(lane)),
        )
      }
      // An unavailable shard or key must not fail the connections that do not use it.
      this.#queues.delete(lane)
      for (const waiting of queue) this.#start([waiting])
    })
  }

  #start(batch: readonly Waiting[], next?: () => void): void {
    this.#executor
      .execute(batch.map(({ run }) => run))
      .finally(() => {
        for (const { done } of batch) done()
        next?.()
      })
      .catch((error: unknown) =>
        this.context.logger.error({ error }, 'internal error in a Redis command'),
      )
  }
}

function batchLength(queue: readonly Waiting[]): number {
  let [keys, bytes] = [0, 0]
  for (const [at, { run }] of queue.entries()) {
    for (const { calls } of run) {
      for (const call of calls) {
        keys += call.keys.length || 1
        for (const { length } of call.args) bytes += length
      }
    }
    if (at > 0 && (keys > KEYS_MAX || bytes > BYTES_MAX)) return at
  }
  return queue.length
}
