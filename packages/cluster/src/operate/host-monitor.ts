// The gauges and the outage log of a host. All stores of a host share one monitor, which runs while any of them does.
import { membersOf, noMetrics } from '@quorate/core'
import type { Clock, NodeId, Timer } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { reachesQuorum } from '../hosts/availability.ts'
import { outageLog } from './outage-log.ts'
import { memoryGauges } from './process-gauges.ts'
import { QuorumCheck, isGroupUnavailable } from './quorum-check.ts'

const CHECK_MS = 1_000
/** Listing the peers and measuring cost more than a check, so a host without an outage does both less often. */
const CALM_CHECKS = 10

/** What the monitor asks a store. */
export interface MonitoredStore {
  /** The hosts that this host should reach for the store, besides the members of its groups. */
  hosts(): readonly NodeId[]
  isReady(): boolean
  /** Functions that update further gauges at each measurement. */
  readonly gauges: ReadonlySet<() => void>
}

/** The clock identifies the host, whose wrappers share it. */
function monitors(): WeakMap<Clock, HostMonitor> {
  return sharedState('cluster/host-monitors', () => new WeakMap())
}

/** The members of a host's groups, and `others`, without the host itself. */
export function groupPeers(host: Host, others: readonly NodeId[] = []): readonly NodeId[] {
  const members = host.replicas().flatMap((replica) => membersOf(replica.consensus().membership))
  return [...new Set([...members, ...others])].filter((id) => id !== host.id)
}

/** Observes one host. */
export class HostMonitor {
  /** Returns the peers that the host should reach. A host with an address table replaces it. */
  peers: () => readonly NodeId[] = () =>
    groupPeers(
      this.#host,
      [...this.#stores].flatMap((store) => store.hosts()),
    )
  readonly #host: Host
  readonly #stores = new Set<MonitoredStore>()
  readonly #quorums: QuorumCheck
  /** Empty if the host discards its metrics. */
  readonly #gauges: readonly (() => void)[]
  #timer: Timer

  /** Adds a store to the monitor of its host, which the first store starts. */
  static add(host: Host, store: MonitoredStore): HostMonitor {
    const monitor = monitors().get(host.clock) ?? new HostMonitor(host)
    monitors().set(host.clock, monitor)
    monitor.#stores.add(store)
    return monitor
  }

  private constructor(host: Host) {
    this.#host = host
    this.#quorums = new QuorumCheck(host)
    this.#gauges =
      host.metrics === noMetrics ? [] : [this.#storeGauges(), memoryGauges(host.metrics)]
    const logOutages = outageLog(host, this.#quorums)
    let peers: readonly NodeId[] = []
    let checksToSkip = 0
    const check = (): void => {
      if (host.status !== 'open') return
      this.#timer = host.clock.setTimer(CHECK_MS, check)
      const isDue = checksToSkip === 0
      if (isDue) peers = this.peers()
      const isCalm = logOutages(peers)
      if (isDue) this.measure()
      checksToSkip = isCalm ? (checksToSkip || CALM_CHECKS) - 1 : 0
    }
    this.#timer = host.clock.setTimer(CHECK_MS, check)
  }

  /** Updates the gauges now. */
  measure(): void {
    for (const update of this.#gauges) update()
  }

  /** Removes a store. After the last one, the monitor stops, and reports that the host is not ready. */
  remove(store: MonitoredStore): void {
    if (!this.#stores.delete(store) || this.#stores.size > 0) return
    monitors().delete(this.#host.clock)
    this.#timer.cancel()
    this.#quorums.close()
    this.measure()
  }

  #storeGauges(): () => void {
    const host = this.#host
    const quorum = host.metrics.gauge(
      'quorate_groups_without_quorum',
      'local replicas that do not reach a majority of their voters',
    )
    const unavailable = host.metrics.gauge(
      'quorate_groups_unavailable',
      'local replicas that have failed, or whose group has no leader or no quorum',
    )
    const unreachable = host.metrics.gauge(
      'quorate_peers_unreachable',
      'peers without a connection',
    )
    const ready = host.metrics.gauge('quorate_ready', '1 while /readyz returns 200')
    return () => {
      const [replicas, stores] = [host.replicas(), [...this.#stores]]
      quorum.set(replicas.filter((replica) => !reachesQuorum(host, replica)).length)
      unavailable.set(replicas.filter((replica) => isGroupUnavailable(host, replica)).length)
      unreachable.set(this.peers().filter((id) => !host.reachable(id)).length)
      ready.set(stores.length > 0 && stores.every((store) => store.isReady()) ? 1 : 0)
      for (const { gauges } of stores) for (const update of gauges) update()
    }
  }
}
