// Real hosts with in-memory storage and transport, on a manual clock.
import { createRandom, silentLogger } from '../../../../packages/core/src/index.ts'
import type { Clock, Transport } from '../../../../packages/core/src/index.ts'
import { createHost, prometheusMetrics } from '../../../../packages/runtime/src/index.ts'
import type {
  Host,
  HostOptions,
  PrometheusMetrics,
} from '../../../../packages/runtime/src/index.ts'
import { memoryStorage } from '../../../../packages/storage-memory/src/index.ts'
import { memoryNetwork } from '../../../../packages/transport-memory/src/index.ts'
import { ManualClock } from '../time/manual-clock.ts'
import { outcomeOf, pass } from '../time/outcome.ts'

/** Fully connected hosts. They have no real timers, so they need not be closed. */
export class ManualHosts {
  readonly clock = new ManualClock()
  readonly network = memoryNetwork()
  readonly hosts = new Map<string, Host>()
  readonly metrics = new Map<string, PrometheusMetrics>()
  /** The round trip between hosts; frames have no delay on hosts that were started while it was 0. */
  roundTripMs = 0
  /** Hosts whose disk refuses writes for lack of space. */
  readonly full = new Set<string>()
  /** Hosts whose disk takes an hour for each sync. */
  readonly hanging = new Set<string>()
  /** The wall clock error of each host, in milliseconds. */
  readonly wallOffsetsMs = new Map<string, number>()
  /** The accumulated drift of both clocks of each host, in whole milliseconds. */
  readonly gainsMs = new Map<string, number>()
  /** Hosts that run with `bootstrap: false`. An entry applies at once, in place of a restart. */
  readonly withoutBootstrap = new Set<string>()
  protected readonly ids: readonly string[]

  constructor(...ids: readonly string[]) {
    this.ids = ids
    this.clock.suspendedMs = 1_700_000_000_000
  }

  /** Advances the clock until a call settles. */
  async run<T>(call: Promise<T>): Promise<T> {
    const outcome = outcomeOf(call)
    for (let turn = 0; outcome.state === 'waits'; turn++) {
      if (turn === 5_000) throw new Error('the call does not end')
      await pass(this.clock, turn < 20 ? 0 : 10)
    }
    return call
  }

  async host(id: string): Promise<Host> {
    const known = this.hosts.get(id)
    if (known !== undefined) return known
    const metrics = prometheusMetrics()
    const storage = memoryStorage({
      fault: ({ type }) => (type.endsWith('write') && this.full.has(id) ? 'NO_SPACE' : undefined),
      syncMs: () => (this.hanging.has(id) ? 3_600_000 : 0),
    })
    const parts = { storage, transport: this.#transport(), metrics, logger: silentLogger }
    const random = createRandom(1).fork(id)
    const host = await this.run(this.createHost({ id, clock: this.#clockOf(id), random, ...parts }))
    for (const other of this.ids) if (other !== id) host.setPeer(other, `memory:${other}`)
    this.hosts.set(id, host)
    this.metrics.set(id, metrics)
    return host
  }

  /** Creates a host that follows {@link withoutBootstrap}. */
  protected createHost(options: HostOptions): Promise<Host> {
    const { withoutBootstrap } = this
    return createHost({
      ...options,
      get bootstrap() {
        return !withoutBootstrap.has(options.id)
      },
    })
  }

  #clockOf(id: string): Clock {
    const { clock } = this
    const gainMs = (): number => this.gainsMs.get(id) ?? 0
    return {
      now: () => clock.now() + gainMs(),
      wallNow: () => clock.wallNow() + gainMs() + (this.wallOffsetsMs.get(id) ?? 0),
      setTimer: (delayMs, run) => clock.setTimer(delayMs, run),
      defer: (run) => clock.defer(run),
    }
  }

  #transport(): Transport {
    const transport = this.network.transport()
    if (this.roundTripMs === 0) return transport
    const send = transport.send.bind(transport)
    transport.send = (to, frame, lane) => {
      const copy = frame.slice()
      this.clock.setTimer(this.roundTripMs / 2, () => void send(to, copy, lane))
      return 'queued'
    }
    return transport
  }
}
