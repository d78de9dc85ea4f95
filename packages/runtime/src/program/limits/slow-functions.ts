// Runs the application's functions under the clock's watchdog, and tracks the slow functions of other hosts (ADR 100).
//
// A blocked host loses its leaderships, and retries and due timers would carry its function to each new leader. Its notices
// let the others wait instead. They protect only availability: safety rests on the revision check of `machine.ts`.
import type { GroupId, LogIndex, NodeId, WorkNotice } from '@quorate/core'
import type { Host } from '../../api/host.ts'
import { beginSeries, endSeries } from '../../json/built-ins.ts'
import { noticesOf } from '../../rpc/notices.ts'
import { ignore } from '../../time/waiting.ts'
import { GRACE_MS, runWithin } from './time-limits.ts'

/** A host that has sent no notice for this long is considered failed. */
const SILENCE_MS = 3_000
/** A function that runs this long may cost its host its leaderships. */
const BLOCKING_MS = 1_000
const MEMORY_MS = 300_000
/** The first notice of a function arrives within this time. */
const NOTICE_MS = 500
const KEPT_MAX = 16

/** One run of a function, as its notices describe it. */
export interface Run {
  /** Timers and the migrations of records count as commands. */
  readonly kind: 'command' | 'query' | 'migration'
  readonly store: string
  readonly group: GroupId
  readonly revision: LogIndex
  readonly name: string
  /** Identifies the work. It is the same for each attempt, on any host. */
  readonly id: string
  /** The call ID of a query, or empty. Equal queries share their `id`. */
  readonly call: string
  /** The key of the record that an `each` query is running on. Hosts of release 0.7.0 neither send nor read it. */
  readonly key?: string | undefined
}

/** Starts the time limit of a function. */
export type Begin = (run: Run, lowerLimitMs?: number) => void

interface RemoteRun extends Run, Omit<WorkNotice, 'label'> {
  readonly host: NodeId
  readonly heardAtMs: number
}

const instances = new WeakMap<object, SlowFunctions>()

/** All programs of a host share one instance. */
export function slowFunctionsOf(host: Host): SlowFunctions {
  if (!instances.has(host.clock)) instances.set(host.clock, new SlowFunctions(host))
  return instances.get(host.clock) as SlowFunctions
}

export class SlowFunctions {
  /** When a function last blocked this host. Its replica states and received notices were out of date at that time. */
  blockedAtMs: number = -Infinity
  /** Set while this host proposes the batch of a slow function. */
  committing: Promise<unknown> | undefined
  /** The current program of each store. After a hot reload has replaced the functions, a stopped function may run again. */
  readonly programs: Map<string, { readonly queries: object }> = new Map()
  #blockedFromMs = -Infinity
  #blocker: Run | undefined
  readonly #host: Host
  readonly #startedMs: number
  /** The last run of each host, group and kind. */
  readonly #remote = new Map<string, RemoteRun>()
  /** The functions that any host has stopped at their time limit, and when. */
  readonly #stops = new Map<
    string,
    { readonly run: Run; readonly atMs: number; readonly code: unknown }
  >()
  readonly #kept: (readonly string[])[] = []

  constructor(host: Host) {
    this.#host = host
    this.#startedMs = host.clock.now()
    noticesOf(host.clock).onNotice = (from, notice) => this.#receive(from, notice)
    this.#recall(noticesOf(host.clock).previous)
    // Starts the watchdog now, so that functions do not inherit the asynchronous context of the first caller.
    host.clock.watch?.({ limitMs: Infinity, run: ignore, end: ignore })
  }

  /**
   * Runs `work`, which calls `begin` before each function, and resolves with whether it has finished. A stop can land
   * between any two instructions, and skips `finally` blocks. Other code may run before `work`, but not before its `undo`.
   * If one of its functions has changed a built-in object, `work` runs again to find out which.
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
            // The time limit of the previous function can still strike inside `begin`, so `last` is updated afterwards.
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

  /** Runs one function, unless it was stopped before. Resolves with whether it has finished. */
  async runOne(run: Run, limitMs: number, work: () => unknown): Promise<boolean> {
    if (this.wasStopped(run)) return false
    return this.run(limitMs, (begin) => {
      begin(run)
      work()
    })
  }

  /** Whether a host has recently stopped this function. It must then fail without running. */
  wasStopped(run: Run): boolean {
    const stop = this.#stops.size > 0 ? this.#stops.get(stopKeyOf(run)) : undefined
    if (stop === undefined || stop.code !== this.programs.get(run.store)?.queries) return false
    return this.#host.clock.now() - stop.atMs < MEMORY_MS
  }

  /** The runs of a query of `each` on single records that may have been stopped or interrupted. */
  recordRunsOf({ id, store }: Run): Run[] {
    const runs = [...this.#stops.values()].map(({ run }) => run).concat([...this.#remote.values()])
    return runs.filter((run) => run.key !== undefined && run.id === id && run.store === store)
  }

  /** Keeps the group, request and response of a slow query for the retries of its call. */
  keep(lines: readonly string[]): void {
    if (this.#kept.push(lines) > KEPT_MAX) this.#kept.shift()
  }

  responseTo(group: GroupId, query: string): string | undefined {
    return this.#kept.find((lines) => lines[1] === query && lines[0] === group)?.[2]
  }

  /** How much longer a host that has just started must wait to receive the notice of a function that is blocking another host. */
  unawareForMs(): number {
    return Math.max(0, this.#startedMs + NOTICE_MS - this.#host.clock.now())
  }

  /** Whether a function of this name has just blocked this host, so that a new leader may be starting the calls that waited. */
  hasJustRun({ store, name }: Run): boolean {
    const isSame = this.#blocker?.name === name && this.#blocker.store === store
    return isSame && this.#host.clock.now() - this.blockedAtMs < NOTICE_MS
  }

  /** Whether another host has run this call, or is blocked by a function of this name, which would probably block this host too. */
  mustWait({ kind, store, group, name, call }: Run): boolean {
    const isSame = (run: RemoteRun): boolean =>
      run.kind === kind && run.store === store && run.name === name && run.state === 'running'
    const isLong = (run: RemoteRun): boolean =>
      run.ms >= BLOCKING_MS || run.group === group || kind === 'migration'
    const holds = (run: RemoteRun): boolean =>
      (isSame(run) && isLong(run)) || (call !== '' && run.call === call)
    return !!this.#find((run, silentMs) => holds(run) && silentMs < SILENCE_MS)
  }

  /** The function on another host whose work would be lost if the group left this revision. */
  holderOf(group: GroupId, revision: LogIndex): RemoteRun | undefined {
    const waitMs = { running: SILENCE_MS, returned: GRACE_MS, stopped: 0 }
    const needs = (run: Run): boolean =>
      run.kind !== 'query' && run.group === group && run.revision >= revision
    return this.#find((run, silentMs) => needs(run) && silentMs < waitMs[run.state])
  }

  /** A function whose host has failed while it was blocked. */
  interrupted(matches: (run: Run) => boolean): Run | undefined {
    const isBlocking = (run: RemoteRun): boolean => run.state === 'running' && run.ms >= BLOCKING_MS
    return this.#find((run, silentMs) => isBlocking(run) && silentMs >= SILENCE_MS && matches(run))
  }

  #find(matches: (run: RemoteRun, silentMs: number) => boolean): RemoteRun | undefined {
    for (const [key, run] of this.#remote) {
      const nowMs = this.#host.clock.now()
      // This host hears nothing while it is blocked itself.
      const sinceMs =
        this.#blockedFromMs - run.heardAtMs < SILENCE_MS ? this.blockedAtMs : -Infinity
      const silentMs = nowMs - Math.max(run.heardAtMs, sinceMs)
      if (silentMs > MEMORY_MS) this.#remote.delete(key)
      else if (matches(run, silentMs)) return run
    }
    return undefined
  }

  /** Treats a function that was running when this host's previous process ended like the function of a failed peer. */
  #recall(notice: string | undefined): void {
    try {
      const { label, state } = JSON.parse(notice ?? '{}') as Partial<WorkNotice>
      // Only a command's notice becomes obsolete when the revision changes. Any other notice would count again at every start.
      if (notice !== undefined && state === 'running' && label?.startsWith('command\0'))
        this.#receive(this.#host.id, notice, SILENCE_MS)
    } catch {
      // The crash has left an incomplete notice.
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

/** Stops of queries and migrations apply to the whole store. Otherwise an endless function would block a host once per shard. */
function stopKeyOf({ kind, store, group, id, key }: Run): string {
  return `${kind}/${kind === 'command' ? group : store}/${id}${key === undefined ? '' : `\0${key}`}`
}

/** Encodes a run for its notices. Every call needs a label, and JSON would take several times as long. */
function labelOf({ kind, revision, group, store, id, call, name, key }: Run): string {
  const label = `${kind}\0${revision}\0${group}\0${store}\0${id}\0${call}\0${name}`
  return key === undefined ? label : `${label}\0${key}`
}
