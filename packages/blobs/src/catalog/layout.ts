// Which hosts should hold a block: weighted rendezvous hashing, spread over zones. Locations are computed and not
// stored, so a reader tries the preferred hosts first and then all others.
import type { NodeId } from '@quorate/core'
import type { Placement } from '@quorate/ring'
import { rendezvous } from '@quorate/ring'

/** A registered host. */
export interface BlobHost {
  readonly id: NodeId
  readonly zone?: string | undefined
  readonly weight: number
  /** Its option of that name. A replication factor that follows the cluster's never falls below it. */
  readonly replicasMin?: number | undefined
  /** Whether the host was seen in the shard map. If it is missing there later, it has left. */
  readonly isMember?: true | undefined
  /** Its zones in the cluster; not stored. As for keys, they spread replicas and never refuse a write. */
  readonly zones?: readonly string[] | undefined
  /** Whether it is cordoned in the cluster; not stored. */
  readonly isCordoned?: boolean | undefined
}

/** The placement of blocks on one set of hosts. */
export class Layout {
  readonly hosts: readonly BlobHost[]
  readonly replicas: number
  readonly cordoned: readonly NodeId[]
  readonly #writable: readonly BlobHost[]
  readonly #placement: Placement | undefined

  constructor(hosts: readonly BlobHost[], replicas: number) {
    this.hosts = hosts
    this.replicas = replicas
    this.cordoned = hosts.filter(({ isCordoned }) => isCordoned).map(({ id }) => id)
    this.#writable = hosts.filter(({ weight }) => weight > 0)
    const levels = Math.max(1, ...hosts.map(({ zones = [] }) => zones.length))
    const members = this.#writable.map((host) => ({
      id: host.id,
      weight: host.weight,
      zone: Array.from({ length: levels }, (_, level) =>
        zoneOf({ ...host, zone: (host.zone === undefined ? host.zones : [host.zone])?.[level] }),
      ),
    }))
    this.#placement = members.length === 0 ? undefined : rendezvous({ members, zones: 'soft' })
  }

  /** The default of `replicasMin`. */
  get majority(): number {
    return Math.floor(this.replicas / 2) + 1
  }

  without(isExcluded: (id: NodeId) => boolean): Layout {
    const hosts = this.hosts.filter(({ id }) => !isExcluded(id))
    return hosts.length === this.hosts.length ? this : new Layout(hosts, this.replicas)
  }

  /** The hosts that should hold a block; fewer than `replicas` if there are no more. */
  owners(hash: string): readonly NodeId[] {
    return (
      this.#placement?.preferenceList(hash, Math.min(this.replicas, this.#writable.length)) ?? []
    )
  }

  /** Like `owners`, but with `avoided` hosts only if the others cannot provide all replicas. */
  ownersAvoiding(hash: string, avoided: readonly NodeId[]): readonly NodeId[] {
    const usual = this.owners(hash)
    if (!usual.some((id) => avoided.includes(id))) return usual
    const owners = [...this.without((id) => avoided.includes(id)).owners(hash)]
    for (const id of usual) if (!owners.includes(id) && !this.suffices(owners)) owners.push(id)
    return owners
  }

  /** All hosts in the order in which `reader` asks them for a block. */
  sources(hash: string, reader: NodeId): readonly NodeId[] {
    const owners = this.owners(hash)
    return [
      ...new Set([
        ...owners.filter((id) => id === reader),
        ...owners,
        ...this.hosts.map(({ id }) => id),
      ]),
    ]
  }

  /** Whether `holders` are at least `count` hosts, of two zones if the count and the cluster allow it. */
  suffices(holders: readonly NodeId[], count: number = this.replicas): boolean {
    const hosts = this.hosts.filter(({ id }) => holders.includes(id))
    return (
      hosts.length >= count && countZones(hosts) >= Math.min(2, count, countZones(this.#writable))
    )
  }
}

function zoneOf({ id, zone }: BlobHost): string {
  return zone === undefined ? `host-${id}` : `zone-${zone}`
}

function countZones(hosts: readonly BlobHost[]): number {
  return new Set(hosts.map(zoneOf)).size
}
