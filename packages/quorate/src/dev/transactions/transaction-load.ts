// Runs the transaction workloads, and kills or freezes their callers at each step of the commit protocol.
import type { Clock, ErrorCode, Random } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { AtomicallyOptions, Consistency, KvBackups, KvView } from '@quorate/kv'
import { backupValues } from './backup-values.ts'
import { Bank, auditProblem } from './bank.ts'
import { ListAppend } from './list-append.ts'
import type { Call, Evidence, TransactionWorkload, Values } from './workload.ts'
import { WriteSkew } from './write-skew.ts'

const STEPS = ['reserve', 'prepare', 'next prepare', 'decide', 'resolve', 'next resolve']
/** Each way to interrupt a caller. Before a `next` step, only some shards have received the phase. */
export const interruptions: readonly string[] = STEPS.flatMap((step) => [
  `killed before ${step}`,
  `frozen before ${step}`,
])

/** Three for the lists, and two for each other workload. */
export const CALLERS = 7
/** Long enough for hosts to abort the transaction and then forget the abort. */
const FREEZE_MS_MAX = 3_000
/** Requests that were sent before a kill may or may not arrive. */
const KILL_DELAY_MS_MAX = 20
const DEADLINES_MS = [100, 1_000, 5_000, 5_000]
/** Faults explain these errors; any other ends the run. */
const EXPECTED: ReadonlySet<ErrorCode> = new Set([
  'TIMEOUT',
  'UNAVAILABLE',
  'OUTCOME_UNKNOWN',
  'SESSION_EXPIRED',
])

/** A client with one call at a time. */
export interface Caller {
  /** From 0; selects the workload. */
  readonly index: number
  readonly store: KvView
  readonly clock: Clock
}

export interface LoadOptions {
  readonly random: Random
  /** Callers start together at multiples of this time, so that few calls cause many conflicts. */
  readonly intervalMs: number
  /** The least time between two interruptions. */
  readonly interruptEveryMs: number
  readonly stop: AbortSignal
  /** Milliseconds since the start. */
  readonly now: () => number
  /** The consistency of plain reads. Default: every linearizable level. */
  readonly levels?: readonly Consistency[] | undefined
}

/** The transactions of all callers. */
export class TransactionLoad {
  /** Interruptions, errors by code, and completed calls. */
  readonly counts: Record<string, number> = {}
  readonly lists: ListAppend
  readonly #workloads: readonly TransactionWorkload[]
  readonly #options: LoadOptions
  readonly #backups: Evidence = {
    guarantee: 'backups contain whole transactions',
    checked: 0,
    violations: [],
  }
  /** The interruptions that remain of this round. */
  #pending: string[] = []
  #interruptedMs = 0

  constructor(options: LoadOptions) {
    const { random, now } = options
    this.#options = options
    this.lists = new ListAppend(random.fork('lists'), now, options.levels)
    this.#workloads = [
      this.lists,
      new Bank(random.fork('bank')),
      new WriteSkew(random.fork('skew')),
    ]
  }

  /** Makes calls until `stop`, or until the caller is killed: its owner must then end its connections or its process. */
  async run(caller: Caller): Promise<'stopped' | 'killed'> {
    const { intervalMs, stop, now } = this.#options
    const workload = this.#workloads[caller.index % this.#workloads.length] as TransactionWorkload
    for (;;) {
      await sleep(caller.clock, Math.ceil(intervalMs - (now() % intervalMs)))
      if (stop.aborted) return 'stopped'
      if (!(await this.#survives(caller, workload.next()))) return 'killed'
    }
  }

  /** Takes, checks and returns a backup, unless a fault prevents it. */
  async backUp(store: KvBackups): Promise<Values | undefined> {
    const values = await backupValues(store).catch((error: unknown) =>
      this.#failed('backups', error),
    )
    if (values === undefined) return undefined
    this.#backups.checked++
    const problem = auditProblem(values) ?? this.lists.backupProblem(values)
    if (problem !== undefined) this.#backups.violations.push(problem)
    return values
  }

  /** A key in the middle of each workload. */
  splitKeys(): string[] {
    return this.#workloads.map(({ prefix }) => `${prefix}3`)
  }

  /** The calls that must succeed once all faults have healed. */
  finalCalls(): Call[] {
    return this.#workloads.flatMap((workload) => workload.finalCalls())
  }

  evidence(): Evidence[] {
    return [...this.#workloads.map((workload) => workload.evidence()), this.#backups]
  }

  async #survives({ index, store, clock }: Caller, call: Call): Promise<boolean> {
    const { random } = this.#options
    let [isKilled, hasEnded, isAcrossShards] = [false, false, false]
    let previous: string | undefined
    let held: Promise<void> | undefined
    let die: () => void
    const death = new Promise<void>((resolve) => (die = resolve))
    const onPhase: AtomicallyOptions['onPhase'] = (phase) => {
      const step = phase === previous ? `next ${phase}` : phase
      if (phase !== 'resolve') isAcrossShards = phase === 'decide' && previous === 'prepare'
      previous = phase
      // Leaves out the decide of a single shard, and resolves that follow no decision.
      const isStep = isAcrossShards || phase === 'reserve' || phase === 'prepare'
      if (held !== undefined || hasEnded || !isStep) return held
      isKilled = this.#isDue(`killed before ${step}`)
      if (isKilled)
        held = new Promise(() => void clock.setTimer(random.below(KILL_DELAY_MS_MAX), die))
      else if (this.#isDue(`frozen before ${step}`))
        held = sleep(clock, random.below(FREEZE_MS_MAX))
      return held
    }
    const timeoutMs = DEADLINES_MS[random.below(DEADLINES_MS.length)]
    // Without `onPhase`, a host coordinates the commit.
    const options = random.below(2) === 0 ? { timeoutMs } : { timeoutMs, onPhase }
    const calling = call(store, options, `caller-${index}`).then(
      () => this.count(isAcrossShards ? 'calls decided across shards' : 'other calls'),
      (error: unknown) => this.#failed('calls', error),
    )
    await Promise.race([calling, death])
    hasEnded = true
    if (isKilled) await death
    return !isKilled
  }

  /** Interruptions take turns in random order. Each interval without one makes a further one eligible. */
  #isDue(interruption: string): boolean {
    const { random, now, interruptEveryMs, stop } = this.#options
    const intervals = Math.floor((now() - this.#interruptedMs) / interruptEveryMs)
    if (intervals === 0 || stop.aborted) return false
    if (this.#pending.length === 0) {
      for (const one of interruptions)
        this.#pending.splice(random.below(this.#pending.length + 1), 0, one)
    }
    const place = this.#pending.indexOf(interruption)
    if ((place < 0 ? this.#pending.length + 2 : place) >= intervals) return false
    this.#pending = this.#pending.filter((one) => one !== interruption)
    this.#interruptedMs = now()
    this.count(interruption)
    return true
  }

  #failed(what: string, error: unknown): undefined {
    if (!isQuorateError(error) || !EXPECTED.has(error.code)) throw error
    this.count(`${what} failed with ${error.code}`)
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }
}
