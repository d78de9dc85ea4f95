// The hosts that serve Redis clients, for those that connect to a whole cluster: each host tells the others where it
// does. Every host serves every key, so slots only say how clients share the hosts.
import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import { isLoopback } from '@quorate/core/internal'
import type { HostedKv, KvView } from '@quorate/kv'
import { hasSlotShards, slotsByShare, slotsOfLeaders } from './slot-ranges.ts'
import type { SlotRange } from './slot-ranges.ts'

const SERVICE = 'redis'
const WILDCARD = /^(0\.0\.0\.0|::)$/

/** Where a server is reached. */
export interface Endpoint {
  readonly host: string
  readonly port: number
}

/** A host in the answers to cluster clients. */
export interface SlotHost extends Endpoint {
  /** Its name for clients: 40 hexadecimal digits. */
  readonly id: string
  /** Its slots, in ascending order. */
  readonly ranges: readonly SlotRange[]
  /** Whether it is the host that answers. */
  readonly isOwn: boolean
}

/** The name of a host for clients. */
function nodeId({ host, port }: Endpoint): string {
  return createHash('sha1').update(`${host}:${port}`).digest('hex')
}

/** The hosts of a store that serve Redis clients. */
export class RedisHosts {
  readonly #kv: KvView & Partial<Pick<HostedKv, 'announce' | 'host' | 'shardOf'>>
  #announced: Endpoint | undefined

  constructor(kv: KvView) {
    this.#kv = kv
  }

  /** Tells the other hosts where this one serves clients; `undefined`: no more. */
  announce(endpoint: Endpoint | undefined): void {
    this.#announced = endpoint && !WILDCARD.test(endpoint.host) ? endpoint : undefined
    this.#kv.announce?.(SERVICE, this.#announced && textOf(this.#announced))
  }

  /** The name of this host for clients; `connected` is where the asking one has reached it. */
  id(connected: Endpoint): string {
    return nodeId(this.#announced ?? connected)
  }

  /** The hosts with their slots. */
  async slots(connected: Endpoint, timeoutMs: number): Promise<readonly SlotHost[]> {
    const kv = this.#kv
    const found = [{ name: kv.host, endpoint: this.#announced ?? connected }]
    // A remote client of the store knows no other server.
    const status = kv.host === undefined ? undefined : await kv.status({ timeoutMs })
    for (const { id, services, suspect } of status?.hosts ?? []) {
      const text = services?.[SERVICE]
      const endpoint = id === kv.host || suspect || !text ? undefined : endpointOf(text)
      if (endpoint !== undefined) found.push({ name: id, endpoint })
    }
    // The same order in the replies of all hosts.
    const hosts = found
      .map((host) => ({ ...host, id: nodeId(host.endpoint) }))
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    const shards = status?.shards ?? []
    const leaders = shards.map(({ leader }) => hosts.findIndex(({ name }) => name === leader))
    // After a reshard, the numbers of the shards do not begin at 0. During one, the shards differ in size.
    const positionOf = (key: string): number => (kv.shardOf?.(key) ?? NaN) - (shards[0]?.shard ?? 0)
    const isBySlot = shards.length > 0 && hasSlotShards(positionOf, shards.length)
    const ranges = (isBySlot ? slotsOfLeaders : slotsByShare)(hosts.length, leaders)
    return hosts.map(({ name, endpoint, id }, at) => ({
      ...endpoint,
      id,
      isOwn: name === kv.host,
      ranges: ranges[at] ?? [],
    }))
  }
}

/** An address of one machine alone is of use there alone, so it has the name of the machine. */
function textOf({ host, port }: Endpoint): string {
  return JSON.stringify({ host, port, machine: isLoopback(host) ? hostname() : undefined })
}

function endpointOf(text: string): Endpoint | undefined {
  const { host, port, machine } = JSON.parse(text) as Endpoint & { readonly machine?: string }
  return machine === undefined || machine === hostname() ? { host, port } : undefined
}
