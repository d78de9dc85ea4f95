// Runs the application's functions under a time limit, and tracks the slow functions of other hosts
// (ADR 100). A watchdog thread stops a function at its limit. While a slow function blocks the main
// thread, the watchdog also sends notices to the other hosts. A notice is a message that says which
// function is running.
//
// A blocked host loses the leadership of its consensus groups. Without notices, each new leader
// would start the same function, because the client retries its call or because the timer is still
// due. That leader would then be blocked too. With notices, the other hosts wait instead.
//
// Notices only keep hosts available. They are not needed to prevent a command from taking effect
// twice, because `machine.ts` applies a command's changes only if the state still has the revision
// that the command has read. The revision is the log index of the state's last change.
import type { GroupId, LogIndex, NodeId, WorkNotice } from '@quorate/core'
import { memoryLimits, spareBytes } from '@quorate/core/internal'
import type { Host } from '../../api/host.ts'
import { beginSeries, endSeries } from '../../json/built-ins.ts'
import { noticesOf } from '../../rpc/notices.ts'
import { ignore } from '../../time/waiting.ts'
import { GRACE_MS, runWithin } from './time-limits.ts'

/** A host that has sent no notice for this long is considered failed. */
const SILENCE_MS = 3_000
/**
 * A function that runs this long counts as blocking its host. A blocked host may lose the
 * leadership of its groups.
 */
const BLOCKING_MS = 1_000
/**
 * How long a host remembers the notices of other hosts, and the functions that were stopped at
 * their time limit.
 */
const MEMORY_MS = 300_000
/** The other hosts receive the first notice within this time after a slow function starts. */
const NOTICE_MS = 500
/** The maximum number of slow queries whose responses are kept for retries. */
const KEPT_MAX = 16
/** The fraction of the heap that those responses may take. The newest response is always kept. */
const KEPT_HEAP_SHARE = 1 / 16

/** One run of a function, as its notices describe it. */
export interface Run {
  /** Timers and the migrations of single records have the kind `command`. */
  readonly kind: 'command' | 'query' | 'migration'
  readonly store: string
  readonly group: GroupId
  readonly revision: LogIndex
  readonly name: string
  /** Identifies the work to be done. Every attempt at that work has the same id, on any host. */
  readonly id: string
  /**
   * For a query, the id of the client's call, and otherwise empty. Separate calls of the same query
   * with the same arguments have the same `id`, but differ in `call`.
   */
  readonly call: string
  /**
   * For an `each` query, which runs on many records, the key or index entry of the current record.
   */
  readonly key?: string | undefined
}

/**
 * Tells the watchdog that a function is about to run. The function's time limit counts from this
 * call.
 */
export type Begin = (run: Run, lowerLimitMs?: number) => void

interface RemoteRun extends Run, Omit<WorkNotice, 'label'> {
  readonly host: NodeId
  readonly heardAtMs: number
}

const instances = new WeakMap<object, SlowFunctions>()

/** Returns the host's `SlowFunctions`. All programs on a host share one instance. */
export function slowFunctionsOf(host: Host): SlowFunctions {
  if (!instances.has(host.clock)) instances.set(host.clock, new SlowFunctions(host))
  return instances.get(host.clock) as SlowFunctions
}

export class SlowFunctions {
  /**
   * The time at which this host last resumed after a slow function had blocked it. A blocked host
   * processes no messages, so its replicas and its knowledge of other hosts were out of date when
   * it resumed.
   */
  blockedAtMs: number = -Infinity
  /**
   * The pending proposal that writes the changes of a slow command to the log. It is `undefined` if
   * this host has no such proposal.
   */
  committing: Promise<unknown> | undefined
  /**
   * The current code of each store, by store name. A new `queries` object shows that the code was
   * reloaded. After a reload, a function that was stopped at its time limit may run again.
   */
  readonly programs: Map<string, { readonly queries: object }> = new Map()
  #blockedFromMs = -Infinity
  #blocker: Run | undefined
  readonly #host: Host
  readonly #startedMs: number
  /** The latest run that each host has reported, for each group and kind of function. */
  readonly #remote = new Map<string, RemoteRun>()
  /** The functions that any host has stopped at their time limit, and when. */
  readonly #stops = new Map<
    string,
    { readonly run: Run; readonly atMs: number; readonly code: unknown }
  >()
  readonly #kept: (readonly string[])[] = []
  readonly #keptBytesMax = spareBytes(memoryLimits()) * KEPT_HEAP_SHARE

  constructor(host: Host) {
    this.#host = host
    this.#startedMs = host.clock.now()
    noticesOf(host.clock).onNotice = (from, notice) => this.#receive(from, notice)
    this.#recall(noticesOf(host.clock).previous)
    // Start the watchdog now, with an empty job. If the application's first call started the
    // watchdog, later functions would inherit the asynchronous context (`AsyncLocalStorage`) of
    // that call.
    host.clock.watch?.({ limitMs: Infinity, run: ignore, end: ignore })
  }

  /**
   * Runs `work`, which must call `begin` before each function of the application. Resolves with
   * true if `work` has finished, and with false if the time limit has stopped it. A stop can happen
   * between any two instructions, and skips `finally` blocks.
   *
   * `work` may start in a later turn of the event loop. `undo` is called directly after `work` has
   * ended, before any other code runs.
   *
   * If a function has changed one of JavaScript's built-in objects, `undo` is called and `work`
   * runs a second time. The second run checks the built-in objects after each function, to find the
   * function that changes them.
   */
  run(
    limitMs: number,
    work: (begin: Begin) => void,
    undo: (hasFinished: boolean) => void = ignore,
    isRepeat: boolean = false,
  ): Promise<boolean> {
    const { clock, logger } = this.#host
    let [last, beganMs] = [undefined as Run | undefined, 0]
    return new Promise((resolve, reject) => {
      let settle = (): void => resolve(true)
      const run = (begin: (label: string, limitMs?: number) => void): void => {
        beganMs = clock.now()
        if (!isRepeat) beginSeries()
        try {
          work((next, lowerMs) => {
            // Update `last` only after `begin` has returned. Until then, the previous function's
            // time limit still applies, and a stop must be attributed to that function.
            begin(labelOf(next), lowerMs)
            last = next
          })
        } catch (error) {
          settle = () => reject(error as Error)
        }
      }
      const end = (hasFinished: boolean): void => {
        const mustRepeat = endSeries(!hasFinished) && hasFinished
        if (!hasFinished && last !== undefined) this.#noteStop(last)
        try {
          undo(hasFinished && !mustRepeat)
        } catch (error) {
          reject(error as Error)
        }
        if (mustRepeat) resolve(this.run(limitMs, work, undo, true))
        else if (hasFinished) settle()
        else resolve(false)
        const ms = Math.round(clock.now() - beganMs)
        if (last === undefined || (hasFinished && ms < BLOCKING_MS)) return
        this.#blockedFromMs = beganMs
        this.#blocker = last
        this.blockedAtMs = clock.now()
        const fields = { store: last.store, group: last.group, [last.kind]: last.name, ms, limitMs }
        if (hasFinished)
          return logger.warn(
            { alarm: 'slow', ...fields },
            `a slow ${last.kind} has blocked this host`,
          )
        logger.error(fields, `a ${last.kind} was stopped at its time limit`)
      }
      if (clock.watch === undefined) end(runWithin(clock, limitMs, () => run(ignore)))
      else clock.watch({ limitMs, beacon: noticesOf(clock).beacon?.(), run, end })
    })
  }

  /**
   * Runs one function under a time limit, and resolves with whether it has finished. If the
   * function was stopped recently, resolves with false without running it.
   */
  async runOne(run: Run, limitMs: number, work: () => unknown): Promise<boolean> {
    if (this.wasStopped(run)) return false
    return this.run(limitMs, (begin) => {
      begin(run)
      work()
    })
  }

  /**
   * Whether any host has recently stopped this function at its time limit. If so, the caller must
   * fail the function without running it.
   */
  wasStopped(run: Run): boolean {
    const stop = this.#stops.size > 0 ? this.#stops.get(stopKeyOf(run)) : undefined
    if (stop === undefined || stop.code !== this.programs.get(run.store)?.queries) return false
    return this.#host.clock.now() - stop.atMs < MEMORY_MS
  }

  /**
   * Returns the known runs of an `each` query, which runs once per record. A run is known if it was
   * stopped at its time limit, or if another host has reported it.
   */
  recordRunsOf({ id, store }: Run): Run[] {
    const runs = [...this.#stops.values()].map(({ run }) => run).concat([...this.#remote.values()])
    return runs.filter((run) => run.key !== undefined && run.id === id && run.store === store)
  }

  /**
   * Keeps the response of a slow query, so that a retry of the call need not run the query again.
   * `lines` holds the group, the request and the response.
   */
  keep(lines: readonly string[]): void {
    const kept = this.#kept
    if (kept.push(lines) > KEPT_MAX) kept.shift()
    // A character takes up to two bytes.
    const bytes = (): number => kept.flat().reduce((sum, line) => sum + 2 * line.length, 0)
    while (kept.length > 1 && bytes() > this.#keptBytesMax) kept.shift()
  }

  responseTo(group: GroupId, query: string): string | undefined {
    return this.#kept.find((lines) => lines[1] === query && lines[0] === group)?.[2]
  }

  /**
   * Returns how much longer this host may be unaware of slow functions on other hosts. The result
   * is above 0 only just after startup, when notices may not have arrived yet.
   */
  unawareForMs(): number {
    return Math.max(0, this.#startedMs + NOTICE_MS - this.#host.clock.now())
  }

  /**
   * Whether a function of this name has just blocked this host. If so, the calls that queued up
   * behind the function may be stale: their clients may have retried them at a new leader.
   */
  hasJustRun({ store, name }: Run): boolean {
    const isSame = this.#blocker?.name === name && this.#blocker.store === store
    return isSame && this.#host.clock.now() - this.blockedAtMs < NOTICE_MS
  }

  /**
   * Whether this host must postpone a function. There are two cases:
   *
   * - The function is a query, and another host has recently reported a run with the same `call`.
   * - Another host is running a function of the same name, so the function would probably block
   *   this host too. That run counts only if it has lasted `BLOCKING_MS`, belongs to the same
   *   group, or is a migration.
   */
  mustWait({ kind, store, group, name, call }: Run): boolean {
    const isSame = (run: RemoteRun): boolean =>
      run.kind === kind && run.store === store && run.name === name && run.state === 'running'
    const isLong = (run: RemoteRun): boolean =>
      run.ms >= BLOCKING_MS || run.group === group || kind === 'migration'
    const holds = (run: RemoteRun): boolean =>
      (isSame(run) && isLong(run)) || (call !== '' && run.call === call)
    return !!this.#find((run, silentMs) => holds(run) && silentMs < SILENCE_MS)
  }

  /**
   * Returns another host's slow command or migration that needs the group's state to stay at
   * `revision`. If the state changed, the work of that function would be lost.
   *
   * A stopped function holds the state briefly too. Its host is about to log the failure, and that
   * entry would discard the work of the next slow function.
   */
  holderOf(group: GroupId, revision: LogIndex): RemoteRun | undefined {
    const waitMs = { running: SILENCE_MS, returned: GRACE_MS, stopped: SILENCE_MS }
    const needs = (run: Run): boolean =>
      run.kind !== 'query' && run.group === group && run.revision >= revision
    return this.#find((run, silentMs) => needs(run) && silentMs < waitMs[run.state])
  }

  /**
   * Returns an interrupted run for which `matches` returns true. A run is interrupted if it was
   * blocking its host, and that host has since stopped sending notices.
   */
  interrupted(matches: (run: Run) => boolean): Run | undefined {
    const isBlocking = (run: RemoteRun): boolean => run.state === 'running' && run.ms >= BLOCKING_MS
    return this.#find((run, silentMs) => isBlocking(run) && silentMs >= SILENCE_MS && matches(run))
  }

  #find(matches: (run: RemoteRun, silentMs: number) => boolean): RemoteRun | undefined {
    for (const [key, run] of this.#remote) {
      const nowMs = this.#host.clock.now()
      // This host receives no notices while it is blocked itself. If the other host still counted
      // as alive when this host became blocked, measure the other host's silence from the time at
      // which this host resumed.
      const sinceMs =
        this.#blockedFromMs - run.heardAtMs < SILENCE_MS ? this.blockedAtMs : -Infinity
      const silentMs = nowMs - Math.max(run.heardAtMs, sinceMs)
      if (silentMs > MEMORY_MS) this.#remote.delete(key)
      else if (matches(run, silentMs)) return run
    }
    return undefined
  }

  /**
   * Reads this host's own last notice, which was saved to disk before the restart. If a command was
   * running when the process ended, the notice is treated as if it came from another host that has
   * failed.
   */
  #recall(notice: string | undefined): void {
    try {
      const { label, state } = JSON.parse(notice ?? '{}') as Partial<WorkNotice>
      // Use the notice only if it describes a command. A command's notice becomes obsolete once the
      // state's revision changes. A notice of a query or migration would never become obsolete, and
      // would count as a new interrupted run at every restart.
      if (notice !== undefined && state === 'running' && label?.startsWith('command\0'))
        this.#receive(this.#host.id, notice, SILENCE_MS)
    } catch {
      // The process crashed while it was writing the notice. Ignore the incomplete notice.
    }
  }

  #receive(host: NodeId, notice: string, ageMs: number = 0): void {
    const { label, ms, state } = JSON.parse(notice) as WorkNotice
    const [kind, revision, group, store, id, call, name, ...rest] = label.split('\0')
    const key = rest.length > 0 ? rest.join('\0') : undefined
    const heard = { host, ms, state, call, key, heardAtMs: this.#host.clock.now() - ageMs }
    const run = { kind, revision: Number(revision), group, store, id, name, ...heard } as RemoteRun
    this.#remote.set(`${host}/${run.group}/${run.kind}`, run)
    if (state === 'stopped') this.#noteStop(run)
  }

  #noteStop(run: Run): void {
    const nowMs = this.#host.clock.now()
    for (const [key, { atMs }] of this.#stops) if (nowMs - atMs > MEMORY_MS) this.#stops.delete(key)
    this.#stops.set(stopKeyOf(run), {
      run,
      atMs: nowMs,
      code: this.programs.get(run.store)?.queries,
    })
  }
}

/**
 * Returns the key of a run in `#stops`. For a query or migration, the key names the store instead
 * of the group. If the key named the group, an endless function would run again on every shard, and
 * block a host each time.
 */
function stopKeyOf({ kind, store, group, id, key }: Run): string {
  return `${kind}/${kind === 'command' ? group : store}/${id}${key === undefined ? '' : `\0${key}`}`
}

/**
 * Encodes a run as the label that its notices carry. A label is built for every call, so speed
 * matters, and JSON would be several times slower.
 */
function labelOf({ kind, revision, group, store, id, call, name, key }: Run): string {
  const label = `${kind}\0${revision}\0${group}\0${store}\0${id}\0${call}\0${name}`
  return key === undefined ? label : `${label}\0${key}`
}
