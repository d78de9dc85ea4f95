// `Clock.watch` of the system clock (ADR 100). The caller writes each function's label to shared memory. One thread reads
// it, announces a slow function through a beacon, and stops the function at its limit. Nothing runs on the caller's thread
// in the middle of a function.
//
// Only Node's main thread can be stopped through the inspector. Elsewhere `runWithin` sets the limit.
import { runWithin } from './run-within.ts'
import { sharedState } from './shared.ts'
import { IDLE, SLOTS, STOPPING, THREAD_SOURCE } from './watchdog-thread.ts'
import type { Beacon, WatchedWork } from './watched-work.ts'

const LABEL_BYTES_MAX = 2_048
/** `runWithin` limits all functions of a job together. The last of them starts within this time. */
const JOB_SLACK_MS = 50

interface Port {
  on(event: string, listener: () => void): void
  postMessage(message: unknown): void
  ref(): void
  unref(): void
}

interface Threads {
  readonly isMainThread: boolean
  readonly Worker: new (source: string, options: object) => Port
  readonly MessageChannel: new () => { readonly port1: Port; readonly port2: Port }
}

interface Inspector {
  url(): string | undefined
}

interface Process {
  readonly versions: Readonly<Record<string, string>>
  readonly features: { readonly inspector?: boolean }
  readonly permission?: unknown
  nextTick(callback: () => void): void
  getBuiltinModule(name: string): unknown
}

class Watchdog {
  readonly #slots = new Int32Array(new SharedArrayBuffer(4 * Object.keys(SLOTS).length))
  readonly #label = new Uint8Array(new SharedArrayBuffer(LABEL_BYTES_MAX))
  readonly #encoder = new TextEncoder()
  readonly #thread: Port
  readonly #tasks: InstanceType<Threads['MessageChannel']>
  readonly #queue: WatchedWork[] = []
  readonly #beacons = new WeakMap<Beacon, number>()
  readonly #unused = new FinalizationRegistry((id) => this.#thread.postMessage({ id }))
  /** Set if the thread can stop this one. */
  #inspector: Inspector | undefined
  #current: WatchedWork | undefined
  #lastNumber = 0

  constructor(node: Process) {
    const threads = node.getBuiltinModule('worker_threads') as Threads
    const isNode = !('bun' in node.versions || 'deno' in node.versions)
    if (isNode && threads.isMainThread && node.features.inspector && node.permission === undefined)
      this.#inspector = node.getBuiltinModule('inspector') as Inspector
    // Node serves ports in the order of their creation. The message of a stop is thus the first callback after the stopped
    // task, and no other code sees what that task has left behind.
    this.#tasks = new threads.MessageChannel()
    const { port1: stopped, port2: stops } = new threads.MessageChannel()
    this.#thread = new threads.Worker(THREAD_SOURCE, {
      eval: true,
      workerData: { slots: this.#slots, label: this.#label, stops, SLOTS, STOPPING },
      transferList: [stops],
      // The application's preloaded modules must not run again.
      execArgv: [],
      env: {},
    })
    this.#thread.on('error', () => (this.#inspector = undefined))
    const endIfStopped = (): void => this.#end(false)
    const nextTick = node.nextTick.bind(node)
    this.#tasks.port2.on('message', () => {
      endIfStopped()
      // A port that is created during a task gets between the two. Its listener then precedes the end, but no promise does.
      nextTick(endIfStopped)
      this.#run(this.#queue.shift() as WatchedWork)
    })
    stopped.on('message', endIfStopped)
    for (const port of [this.#thread, this.#tasks.port2, stopped]) port.unref()
  }

  watch(work: WatchedWork): void {
    if (this.#inspector === undefined) return this.#run(work)
    // A stop unwinds the whole stack and discards pending microtasks, so the work needs a task of its own.
    if (this.#queue.push(work) === 1) this.#tasks.port2.ref()
    this.#tasks.port1.postMessage(0)
  }

  #run(work: WatchedWork): void {
    const [slots, inspector] = [this.#slots, this.#inspector]
    slots[SLOTS.isDebugged] = inspector?.url() === undefined ? 0 : 1
    slots[SLOTS.beacon] = work.beacon === undefined ? 0 : this.#idOf(work.beacon)
    this.#current = work
    if (inspector === undefined) return this.#end(runLimited(work, this.#begin))
    work.run(this.#begin)
    this.#leave()
    this.#end(true)
  }

  readonly #begin = (label: string, limitMs = this.#current?.limitMs ?? 0): void => {
    this.#leave()
    this.#slots[SLOTS.limitMs] = this.#inspector === undefined || limitMs === Infinity ? 0 : limitMs
    this.#slots[SLOTS.labelBytes] = this.#encoder.encodeInto(label, this.#label).written
    Atomics.store(this.#slots, SLOTS.run, this.#nextNumber())
  }

  /** If the thread has just decided to stop the function, the stop must land here and not in unrelated code. */
  #leave(): void {
    if (Atomics.exchange(this.#slots, SLOTS.run, IDLE) === STOPPING) for (;;);
  }

  #end(hasFinished: boolean): void {
    const work = this.#current
    if (work === undefined) return
    this.#current = undefined
    if (!hasFinished) Atomics.store(this.#slots, SLOTS.stopped, this.#lastNumber)
    Atomics.store(this.#slots, SLOTS.run, IDLE)
    if (this.#queue.length === 0) this.#tasks.port2.unref()
    work.end(hasFinished)
  }

  #nextNumber(): number {
    return (this.#lastNumber = (this.#lastNumber % 2 ** 30) + 1)
  }

  #idOf(beacon: Beacon): number {
    const known = this.#beacons.get(beacon)
    if (known !== undefined) return known
    const id = this.#nextNumber()
    this.#beacons.set(beacon, id)
    this.#unused.register(beacon, id)
    try {
      this.#thread.postMessage({ id, source: beacon.source, data: beacon.data })
    } catch {
      // Data that cannot be cloned costs only the notices.
    }
    return id
  }
}

function runLimited(work: WatchedWork, begin: (label: string) => void): boolean {
  if (work.limitMs !== Infinity)
    return runWithin(work.limitMs + JOB_SLACK_MS, () => work.run(begin))
  work.run(begin)
  return true
}

function start(): Pick<Watchdog, 'watch'> {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    return new Watchdog(Reflect.get(globalThis, 'process') as Process)
  } catch {
    // A browser, or a process that may not start threads.
    return { watch: (work) => work.end(runLimited(work, () => {})) }
  }
}

let watchdog: Pick<Watchdog, 'watch'> | undefined

/** The first call starts the thread, which does not keep the process alive. */
export function watch(work: WatchedWork): void {
  watchdog ??= sharedState('watchdog-1', start)
  watchdog.watch(work)
}
