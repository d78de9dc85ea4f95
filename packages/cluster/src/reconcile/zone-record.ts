// Records the zone of this host in the shard map, and on the map's leader accepts the zones of other hosts.
import type { NodeId } from '@quorate/core'
import { encodeChange } from '../map/map-machine.ts'
import { encodeAnswerJson } from '../protocol/admin.ts'
import type { ReconcilerContext } from './context.ts'
import { notLeader } from './group-leader.ts'
import type { MapFollower } from './map-follower.ts'
import type { MapReplica } from './map-replica.ts'

const TIMEOUT_MS = 5_000

/** Keeps the zone of one host in the map. A host without the option keeps its recorded zone. */
export class ZoneRecord {
  readonly #context: ReconcilerContext
  readonly #follower: MapFollower
  #isUpdating = false

  constructor(context: ReconcilerContext, follower: MapFollower) {
    this.#context = context
    this.#follower = follower
  }

  /** Records a new or changed zone in the background. The next call retries a failure. */
  update(): void {
    const { zone, store } = this.#context
    if (zone === undefined || this.#isUpdating) return
    this.#isUpdating = true
    this.#update()
      .finally(() => (this.#isUpdating = false))
      .catch((error: unknown) => {
        store.host.logger.debug({ zone, error }, 'the zone of this host is not recorded yet')
      })
  }

  async #update(): Promise<void> {
    const { zone, store } = this.#context
    const { hosts, zones } = this.#follower.placement
    const host = store.host.id
    if (zone !== undefined && hosts[host] !== undefined && zones?.[host] !== zone)
      await this.#follower.askLeader({ op: 'set-zone', host, zone }, { timeoutMs: TIMEOUT_MS })
  }
}

/** Proposes the zone of a host, on the leader of the map. */
export async function proposeZone(
  { store }: ReconcilerContext,
  mapReplica: MapReplica,
  { host, zone }: { readonly host: NodeId; readonly zone: string },
  timeoutMs: number,
): Promise<Uint8Array> {
  const { replica, machine } = mapReplica.require()
  const { role, leader } = replica.consensus()
  if (role !== 'leader') throw notLeader(store.host.id, 'the shard map', leader)
  await replica.readBarrier('quorum', { timeoutMs })
  const { zones, version } = machine.placement
  if (zones?.[host] === zone) return encodeAnswerJson({ ok: true, version })
  return replica.propose(encodeChange({ type: 'zone', id: host, zone }), { timeoutMs })
}
