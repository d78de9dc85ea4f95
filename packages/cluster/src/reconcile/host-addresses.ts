// Stores the addresses of the hosts that join, in the address book that `addMember` uses (ADR 95). Runs on the leader of
// the shard map.
import { QuorateError } from '@quorate/core'
import type { NodeId, Replica } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { checkAddress } from '@quorate/runtime/internal'
import type { MemberChanges } from '@quorate/runtime/internal'
import type { ShardMap } from '../protocol/shard-map.ts'

const withOwnTable = sharedState('cluster/own-address-tables', () => new WeakSet<Host>())

/** Declares that a service stores the addresses that it passes to this host's `setPeer`, so that `join` need not. */
export function keepsOwnAddresses(host: Host): void {
  withOwnTable.add(host)
}

/** Resolves once the host has responded at `address`, and a majority of the map's voters has stored that address. */
export async function storeAddress(
  map: Replica,
  host: NodeId,
  address: string,
  timeoutMs: number,
): Promise<void> {
  checkAddress(host, address)
  const changes = memberChangesOf(map)
  if (changes === undefined) {
    const message = `host ${map.id} cannot store addresses; call setPeer on every host, and join without an address`
    throw new QuorateError('NOT_SUPPORTED', message)
  }
  await changes.introduce(map, host, address, { timeoutMs })
}

/** Stores the address that the program has given `setPeer` for a host that joins. */
export async function keepAddress(
  host: Host,
  map: Replica,
  joining: NodeId,
  timeoutMs: number,
): Promise<void> {
  if (!withOwnTable.has(host)) await memberChangesOf(map)?.keepAddress(map, joining, { timeoutMs })
}

/** Gives up the stored address of a host that has left, or has failed to join. */
export async function retireAddress(
  map:
    | { readonly replica: Replica; readonly machine: { readonly placement: ShardMap } }
    | undefined,
  host: NodeId,
): Promise<void> {
  if (map === undefined || Object.hasOwn(map.machine.placement.hosts, host)) return
  await memberChangesOf(map.replica)?.retireAddress(map.replica, host)
}

/** The replicas of a custom host have none. */
function memberChangesOf(replica: Replica): MemberChanges | undefined {
  return (replica as { readonly memberChanges?: MemberChanges }).memberChanges
}
