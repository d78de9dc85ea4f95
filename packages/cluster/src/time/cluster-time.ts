// The time that most hosts of a store agree on. Log time follows it, so that the clock of one host can
// neither end keys and sessions early nor keep them.
import { ByteReader, ByteWriter, compareIds, isQuorateError } from '@quorate/core'
import type { Gauge, NodeId, Timer, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { medianBounds } from './median.ts'

/** The errors of a clock that runs a twelfth too slow and of one as much too fast add up to less than a second. */
const ASK_EVERY_MS = 5_000
/** Listeners hear of a greater correction: each reading gives one to a clock that is a twelfth off. */
const CHANGE_MS = 250
const ASK_TIMEOUT_MS = 1_000
/** Older readings are ignored. */
const READING_MAX_MS = 35_000
/**
 * After this time a starting host uses the clocks that have answered, unless others may still
 * answer.
 */
const START_MS = 1_000
/** So often it waits once more for hosts that are there and have not answered. */
const STARTS_MAX = 5
/** The wall clock and the monotonic clock never differ by this much without an external change. */
const STEP_MS = 500
/** A clock that is further off is reported. */
const DEVIATION_MS = 1_000
/** How much less certain a reading becomes with time: far more than clocks drift. */
const AGEING = 0.001
/** While the clocks leave the time open, it may fall behind at the first rate. It then catches up at the second. */
const LAG_RATE = { falling: 1 / 10, catchingUp: 1 / 200 }
/** Most hosts whose clocks are read. */
const HOSTS_MAX = 25
const READING_VERSION = 1
const NO_BYTES = new Uint8Array(0)

/** What the time is found out with. */
export interface ClusterTimeContext {
  readonly host: Host
  readonly store: string
  /** The name of the service that returns a host's time. */
  readonly service: string
  /** The hosts of the store. */
  hosts(): readonly NodeId[]
}

/** A clock as it was read: by how much it is ahead of this host's monotonic clock. */
interface Reading {
  readonly wall: number
  /** The same for the host's agreed time; `undefined` until it is known. */
  readonly agreed: number | undefined
  /** How far that time may be behind. */
  readonly lagMs: number
  /** The possible error of both at the time of the reading. */
  readonly errorMs: number
  readonly atMs: number
}

/** The most that a host's agreed time can be. With less, hosts would set each other back by their errors and rounding. */
function latestAgreed({ agreed = Infinity, errorMs }: Reading): number {
  return agreed + errorMs + 1
}

/** The time that most hosts of a store agree on, in milliseconds since 1970. */
export class ClusterTime {
  readonly #context: ClusterTimeContext
  readonly #gauge: Gauge
  readonly #readings = new Map<NodeId, Reading>()
  /** The hosts with a pending request. */
  #asking = new Set<NodeId>()
  /** The hosts whose last answer did not come in time. */
  readonly #late = new Set<NodeId>()
  readonly #cleanup: Unsubscribe[] = []
  /** How far the time is ahead of the monotonic clock; kept while it is determined again. */
  #offset: number | undefined
  /** How far the time may stay behind the clocks. Catching up at once would end TTLs and locks early. */
  #lag = { ms: 0, atMs: Infinity }
  /** How far it is behind them, which is no fault of this host's clock. */
  #behindMs = 0
  #isKnown = false
  /** Whether the time is unknown only until a newly reachable host has returned its own, or refused to. */
  #awaitsNew = false
  /**
   * Whether the time is based on a majority of clocks, here or at the host that returned it; only
   * then it is sent to others.
   */
  #isAgreed = false
  /** By how much the wall clock was ahead of the monotonic clock when it was looked at last. */
  #wallOffset: number
  #waiting: (() => void)[] = []
  readonly #listeners = new Set<(laterMs: number) => void>()
  #timer: Timer | undefined
  #limit: Timer | undefined
  #isDeviating = false
  #closed = false

  constructor(context: ClusterTimeContext) {
    this.#context = context
    const { host, service, store } = context
    this.#gauge = host.metrics.gauge(
      'kv_clock_offset_seconds',
      'how far this clock is ahead of the median clock of the hosts',
      { store },
    )
    this.#wallOffset = this.#readWall()
    this.#cleanup.push(
      host.serve(service, (_, { from }) => {
        // Its store may have started after the request. Hosts whose answers are always late would keep each other waiting.
        if (this.#late.has(from)) this.#ask(from)
        else if (!this.#readings.has(from)) this.#askNew(from)
        return Promise.resolve(this.#tell())
      }),
      host.on('peer', ({ peer, state }) => {
        if (state === 'reachable') this.#askNew(peer)
      }),
    )
    this.#findOut()
    this.#again()
  }

  /** The current time, a whole number; `undefined` until it is known, see {@link whenKnown}. */
  now(): number | undefined {
    this.#noticeStep()
    if (!this.#isKnown) return undefined
    return Math.max(0, Math.floor(this.#context.host.clock.now() + (this.#offset as number)))
  }

  /** Whether the time is that of a majority of the clocks; otherwise it may be that of a slow one. */
  get isAgreed(): boolean {
    return this.now() !== undefined && this.#isAgreed
  }

  /** Calls `go` once the time is known, five seconds after a start at the latest, or once this is closed. */
  whenKnown(go: () => void): void {
    if (this.#isKnown || this.#closed) go()
    else this.#waiting.push(go)
  }

  /**
   * Calls `listener` each time that the time was determined again or has changed, until the
   * returned function is called. Its argument is how much later the time is: infinity if it was unknown, or has just
   * been agreed.
   */
  onFound(listener: (laterMs: number) => void): Unsubscribe {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** How far this host's clock is ahead, in milliseconds; `undefined` until that is known. */
  get deviationMs(): number | undefined {
    return this.#isKnown
      ? Math.round(this.#readWall() - (this.#offset as number) - this.#behindMs)
      : undefined
  }

  close(): void {
    this.#closed = true
    for (const cleanup of this.#cleanup.splice(0)) cleanup()
    this.#timer?.cancel()
    this.#limit?.cancel()
    this.#proceed()
  }

  #readWall(): number {
    const { clock } = this.#context.host
    return clock.wallNow() - clock.now()
  }

  #hasParted(wallOffset: number): boolean {
    return Math.abs(this.#readWall() - wallOffset) > STEP_MS
  }

  /** Starts again after a step of the wall clock; returns whether there was one. */
  #noticeStep(): boolean {
    // The wall clock was set, or the machine was suspended, and with it the monotonic clock. A process that
    // is held up between the two clocks sees the same, but not twice.
    if (this.#hasParted(this.#wallOffset) && this.#hasParted(this.#wallOffset)) {
      this.#wallOffset = this.#readWall()
      this.#findOut()
      return true
    }
    return false
  }

  /** The hosts whose clocks count. */
  #clocks(): readonly NodeId[] {
    const hosts = this.#context.hosts().toSorted(compareIds).slice(0, HOSTS_MAX)
    return hosts.length === 0 ? [this.#context.host.id] : hosts
  }

  #again(): void {
    this.#timer = this.#context.host.clock.setTimer(ASK_EVERY_MS, () => {
      this.now()
      this.#askAll()
      this.#again()
    })
  }

  /** Starts again: earlier readings of other clocks are not reliable. */
  #findOut(): void {
    this.#isKnown = false
    this.#awaitsNew = false
    this.#isAgreed = false
    this.#readings.clear()
    this.#asking = new Set()
    this.#waitForMost(STARTS_MAX)
    this.#askAll()
    this.#settle(false)
  }

  #waitForMost(times: number): void {
    this.#limit?.cancel()
    this.#limit = this.#context.host.clock.setTimer(START_MS, () => {
      if (this.#asking.size === 0 || times <= 1) return this.#settle(true)
      this.#waitForMost(times - 1)
    })
  }

  #askAll(): void {
    const clocks = this.#clocks()
    for (const known of this.#readings.keys()) {
      if (!clocks.includes(known)) this.#readings.delete(known)
    }
    for (const id of this.#late) if (!clocks.includes(id)) this.#late.delete(id)
    for (const id of clocks) this.#ask(id)
  }

  /**
   * Requests the time of a newly reachable host. If the time is based on fewer than half of the
   * clocks, commands wait for this one: with this host, a group may have regained its quorum.
   */
  #askNew(id: NodeId): void {
    const isOther = id !== this.#context.host.id && this.#clocks().includes(id)
    if (isOther && this.#isKnown && !this.#isAgreed && !this.#readings.has(id)) {
      this.#isKnown = false
      this.#awaitsNew = true
      this.#waitForMost(STARTS_MAX)
    }
    this.#ask(id)
  }

  #ask(id: NodeId): void {
    const { host } = this.#context
    const asking = this.#asking
    if (id === host.id || asking.has(id) || !host.reachable(id)) return
    if (!this.#clocks().includes(id)) return
    asking.add(id)
    this.#read(id)
      .catch((error: unknown) => {
        host.logger.debug({ host: id, error }, 'a host did not report its time')
        return !isQuorateError(error, 'OUTCOME_UNKNOWN')
      })
      .then(
        (isDone) => {
          asking.delete(id)
          if (isDone) this.#late.delete(id)
          else this.#late.add(id)
          if (this.#isKnown || this.#closed) return
          if (!isDone) this.#ask(id)
          // One that refuses has no store yet, which will ask for the time itself.
          else if (this.#awaitsNew && this.#asking.size === 0) this.#settle(true)
        },
        () => {},
      )
  }

  /** Reads a clock; resolves with whether that is done, or has to be repeated. */
  async #read(id: NodeId): Promise<boolean> {
    const { host, service } = this.#context
    const { clock } = host
    const beganMs = clock.now()
    const beganWall = this.#readWall()
    const bytes = await host.call(id, service, NO_BYTES, { timeoutMs: ASK_TIMEOUT_MS })
    if (this.#closed) return true
    if (this.#hasParted(beganWall)) {
      // The duration of the request is unknown.
      this.now()
      return false
    }
    const reader = new ByteReader(bytes)
    reader.uint8()
    const [wall, agreed] = [reader.uint53(), reader.uint53()]
    const lagMs = reader.remaining > 0 ? reader.uint53() : 0
    const errorMs = (clock.now() - beganMs) / 2
    const atMs = beganMs + errorMs
    const told = agreed === 0 ? undefined : agreed - atMs
    this.#take(id, { wall: wall - atMs, agreed: told, lagMs, errorMs, atMs })
    this.#settle(false)
    return true
  }

  /** Keeps the better of two readings, unless they show that the clock was set between them. */
  #take(id: NodeId, reading: Reading): void {
    const before = this.#readings.get(id)
    if (before !== undefined) {
      const errorMs = before.errorMs + (reading.atMs - before.atMs) * AGEING
      const isSame = Math.abs(before.wall - reading.wall) <= errorMs + reading.errorMs
      const isAgreed =
        before.agreed === undefined || reading.agreed === undefined
          ? before.agreed === reading.agreed
          : Math.abs(before.agreed - reading.agreed) <= errorMs + reading.errorMs
      if (isSame && isAgreed && errorMs < reading.errorMs) {
        this.#readings.set(id, { ...before, lagMs: reading.lagMs, errorMs, atMs: reading.atMs })
        return
      }
    }
    this.#readings.set(id, reading)
  }

  /** Determines the time from the known clocks. */
  #settle(isLate: boolean): void {
    // Readings from before a step would seem fresh, and outvote the new ones.
    if (this.#noticeStep()) return
    const { host } = this.#context
    const all = this.#clocks()
    const oldest = host.clock.now() - READING_MAX_MS
    // The last reading of a silent host advances with this host's clock, and would give that clock a second vote.
    const fresh = all
      .filter((id) => !this.#isAgreed || (host.reachable(id) && !this.#late.has(id)))
      .flatMap((id) => this.#readings.get(id) ?? [])
      .filter(({ atMs }) => atMs > oldest)
    const walls = fresh.map(({ wall }) => wall)
    if (all.includes(host.id) || walls.length === 0) walls.push(this.#readWall())
    const isMost = walls.length * 2 > all.length
    const agreed = fresh.flatMap((reading) => reading.agreed ?? [])
    const told = agreed.length === 0 ? undefined : medianBounds(agreed, agreed.length).low
    const before = this.#isAgreed ? this.#offset : told
    // Without a majority of the clocks an agreed time is kept; without one, the known clocks are
    // used, and without any, the last result.
    const count = isMost || before !== undefined ? all.length : walls.length
    const { low, high } = medianBounds(walls, count)
    const isClear = isMost && (before !== undefined || high - low <= STEP_MS)
    const goesOn = this.#isAgreed || (this.#isKnown && fresh.length > 0)
    if (!goesOn && !isClear && !isLate) return
    const isAgreed = isClear || before !== undefined
    const isNew = !this.#isKnown || (isAgreed && !this.#isAgreed)
    const last = isNew ? Number.NEGATIVE_INFINITY : (this.#offset as number)
    // Within the bounds no clock is outvoted, and this host's may run fast: the earliest agreed time counts.
    const limitMs = isMost ? Math.min(...fresh.map(latestAgreed)) : Infinity
    const kept = Math.min(before ?? low, limitMs)
    this.#updateLag(fresh, isMost && high - low > STEP_MS, high - kept)
    this.#offset = Math.min(high, Math.max(low - this.#lag.ms, kept))
    this.#behindMs = Math.max(0, low - this.#offset)
    this.#isKnown = true
    this.#awaitsNew = false
    this.#isAgreed = isAgreed
    this.#limit?.cancel()
    this.#wallOffset = this.#readWall()
    this.#report()
    const laterMs = this.#offset - last
    // Listeners first: they correct what the waiting commands are stamped with.
    if (Math.abs(laterMs) > CHANGE_MS) for (const listener of this.#listeners) listener(laterMs)
    this.#proceed()
  }

  /** A host that returns takes over the lag that all others have. */
  #updateLag(fresh: readonly Reading[], isOpen: boolean, maxMs: number): void {
    const nowMs = this.#context.host.clock.now()
    const own =
      this.#lag.ms +
      Math.max(0, nowMs - this.#lag.atMs) * (isOpen ? LAG_RATE.falling : -LAG_RATE.catchingUp)
    const told = fresh.map(({ lagMs, atMs }) => lagMs - (nowMs - atMs) * LAG_RATE.catchingUp)
    const ms = Math.max(own, told.length === 0 ? 0 : Math.min(...told))
    this.#lag = { ms: Math.max(0, Math.min(ms, maxMs)), atMs: nowMs }
  }

  #report(): void {
    const { host, store } = this.#context
    const deviationMs = this.deviationMs as number
    this.#gauge.set(deviationMs / 1_000)
    const isDeviating = Math.abs(deviationMs) > DEVIATION_MS
    if (isDeviating === this.#isDeviating) return
    this.#isDeviating = isDeviating
    const fields = { store, deviationMs }
    if (isDeviating) {
      host.logger.warn(fields, 'the clock of this host differs from the majority; synchronize it')
    } else {
      host.logger.info(fields, 'the clock of this host agrees with the majority again')
    }
  }

  #proceed(): void {
    for (const go of this.#waiting.splice(0)) go()
  }

  #tell(): Uint8Array {
    const writer = new ByteWriter(25)
    writer.uint8(READING_VERSION)
    writer.uint53(Math.max(0, Math.floor(this.#context.host.clock.wallNow())))
    const timeMs = this.now() ?? 0
    writer.uint53(this.#isAgreed ? timeMs : 0)
    const ageMs = Math.max(0, this.#context.host.clock.now() - this.#lag.atMs)
    const lagMs = Math.floor(this.#lag.ms - ageMs * LAG_RATE.catchingUp)
    if (lagMs > 0) writer.uint53(lagMs)
    return writer.finish()
  }
}
