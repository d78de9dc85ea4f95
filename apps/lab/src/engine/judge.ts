// The live verdict: what the clients saw, checked while they go on. Each key is used for a while only,
// so that every history is judged completely, and judging does not take longer as time goes by.
import { check, kv, renderSvg } from '@quorate/linearizability'
import type { CheckResult, KvInput, Operation, Value } from '@quorate/linearizability'
import { JUDGED } from './commands.ts'
import { lettersAt } from './store.ts'

/** What a client did to one key. */
export type KeyOperation = Operation<KvInput, Value>

/** The checker's opinion. */
export interface Verdict {
  /**
   * `linearizable`: some order of all operations explains every answer. `violated`: none does.
   * `undecided`: the search was given up, which lossy networks can bring about. `stopped`: a broken
   * invariant of the simulator, or a bug, has ended the run.
   */
  readonly state: 'linearizable' | 'violated' | 'undecided' | 'stopped'
  /** How many operations were judged. */
  readonly operations: number
  /** What is wrong, in words; `undefined` where nothing is. */
  readonly why: string | undefined
  /** The operations that contradict each other, as SVG in which all text is escaped. */
  readonly picture: string | undefined
}

/** So long a set of keys is used. */
const KEYS_USED_MS = 10_000
/** A verdict costs at most so many steps of the search. */
const STEPS_MAX = 200_000

/** The keys of one period, and everything that was done to them. */
interface Period {
  readonly keys: readonly string[]
  readonly endsMs: number
  readonly operations: KeyOperation[]
  /** Operations that have not ended. */
  readonly open: Set<KeyOperation>
}

/** Judges the operations of a run. */
export class Judge {
  readonly #keysPerPeriod: number
  readonly #now: () => number
  #periods: Period[] = []
  #began = 0
  /** Operations of periods that were judged for good. */
  #settled = 0
  #undecided = false
  #broken: Verdict | undefined
  /** The last verdict, as long as nothing has begun or ended since. */
  #last: Verdict | undefined

  constructor(keysPerPeriod: number, now: () => number) {
    this.#keysPerPeriod = keysPerPeriod
    this.#now = now
  }

  /** The keys to use now. */
  get keys(): readonly string[] {
    return this.#period().keys
  }

  /** Records an operation that a client begins; what is returned ends it. */
  begin(
    client: string,
    input: KvInput,
  ): (outcome: Pick<KeyOperation, 'output' | 'outcome'>) => void {
    const period = this.#periods.find(({ keys }) => keys.includes(input.key)) ?? this.#period()
    const call = this.#now()
    const begun: KeyOperation = { client, input, call }
    this.#last = undefined
    period.open.add(begun)
    return (outcome) => {
      this.#last = undefined
      period.open.delete(begun)
      // An operation of unknown outcome has no end: it may still take effect.
      const end = outcome.outcome === 'unknown' ? {} : { return: this.#now() }
      period.operations.push({ ...begun, ...end, ...outcome })
    }
  }

  /** The verdict on everything until now. */
  verdict(): Verdict {
    if (this.#broken !== undefined) return this.#broken
    this.#last ??= this.#judge()
    return this.#last
  }

  #judge(): Verdict {
    let operations = this.#settled
    let undecided = this.#undecided
    const left: Period[] = []
    for (const period of this.#periods) {
      const history = [...period.operations, ...period.open]
      const result = check(kv(), history, { maxSteps: STEPS_MAX })
      if (result.verdict === 'Illegal') {
        this.#broken = broken(result, operations + history.length)
        return this.#broken
      }
      operations += history.length
      if (result.verdict === 'Unknown') undecided = true
      if (period.endsMs > this.#now() || period.open.size > 0) left.push(period)
      else {
        this.#settled += history.length
        this.#undecided ||= result.verdict === 'Unknown'
      }
    }
    this.#periods = left
    const state = undecided ? 'undecided' : 'linearizable'
    return { state, operations, why: undefined, picture: undefined }
  }

  #period(): Period {
    const last = this.#periods.at(-1)
    const nowMs = this.#now()
    if (last !== undefined && last.endsMs > nowMs) return last
    const began = this.#began++
    const length = this.#keysPerPeriod
    // Spread over the alphabet, so that they are in different shards with key ranges too.
    const keys = Array.from(
      { length },
      (_, at) => `${lettersAt((at + 0.5) / length)}${JUDGED}${began}`,
    )
    const period = {
      keys,
      endsMs: nowMs + KEYS_USED_MS,
      operations: [],
      open: new Set<KeyOperation>(),
    }
    this.#periods.push(period)
    return period
  }
}

function broken(result: CheckResult<KvInput, Value>, operations: number): Verdict {
  const { illegal } = result
  const refused = illegal?.impossible?.operation
  const operation = refused === undefined ? undefined : illegal?.operations[refused]
  const { client = '', input, output } = operation ?? {}
  const did = input === undefined ? 'An answer' : `${client}: ${words(input, output)}`
  return {
    state: 'violated',
    operations,
    why: `${did}. No order of the operations on this key explains that.`,
    picture: illegal && renderSvg(kv(), illegal, { maxOperations: 12 }),
  }
}

function words(input: KvInput, output: Value | undefined): string {
  const answer = output === null ? 'nothing' : String(output)
  switch (input.op) {
    case 'get':
      return `a read of ${input.key} answered ${answer}`
    case 'cas':
      return `a comparison of ${input.key} with ${String(input.from)} answered ${answer}`
    default:
      return `${input.op} of ${input.key} answered ${answer}`
  }
}
