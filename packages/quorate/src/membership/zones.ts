// Describes the zones of a cluster and their risks, for `status` and the console.
import type { KvStatus } from '@quorate/kv'
import { setName, someOf } from './sets.ts'

/** For each zone that the cluster cannot lose, what would be without a quorum. */
export function zoneRisks({ zones = [], shards }: KvStatus): readonly string[] {
  return zones.flatMap(({ name, shardsAtRisk, setsAtRisk, isMapAtRisk }) => {
    const groups = [
      ...(shardsAtRisk.length > 0 ? [`${shardsAtRisk.length} of ${shards.length} shards`] : []),
      ...(isMapAtRisk ? ['the shard map'] : []),
      ...setsAtRisk.map(setName),
    ]
    return groups.length === 0 ? [] : `zone ${name} would stop ${someOf(groups)}`
  })
}

/** The hosts of each zone, and the risks; nothing if the cluster has no zones. */
export function zoneLines(status: KvStatus): readonly string[] {
  const { zones } = status
  if (zones === undefined) return []
  const zoned = new Set(zones.flatMap(({ hosts }) => hosts))
  const without = status.hosts.map(({ id }) => id).filter((id) => !zoned.has(id))
  const warnings = [
    ...(without.length > 0 ? [`warning: no zone is set on ${someOf(without)}`] : []),
    ...zoneRisks(status).map((risk) => `warning: the loss of ${risk}`),
  ]
  return [
    `zones: ${zones.map(({ name, hosts }) => `${name} (${hosts.join(', ')})`).join(', ')}`,
    ...(warnings.length > 0 ? warnings : ['no zone holds a majority of any replica group']),
  ]
}

/** The leader zone in effect, if any. */
export function activeLeaderZone({
  leaderZone,
}: KvStatus): { readonly name: string; readonly hosts: readonly string[] } | undefined {
  return leaderZone?.requested.find(({ name }) => name === leaderZone.name)
}

/** The values of the option `leaderZone` that have no effect, and why. */
export function leaderZoneProblems({ leaderZone }: KvStatus): readonly string[] {
  return (leaderZone?.requested ?? []).flatMap(({ name, by, hosts }) => {
    if (name === leaderZone?.name) return []
    const cause = hosts.length === 0 ? 'no host is in that zone' : 'other hosts prefer another zone'
    return `leader zone ${name}, set on ${someOf(by)}, has no effect: ${cause}`
  })
}

/** The preferred zone for leaders, and how many shards of keys and sets it leads; nothing without the option. */
export function leaderZoneLines(status: KvStatus): readonly string[] {
  const { shards, sets = [] } = status
  const warnings = leaderZoneProblems(status).map((problem) => `warning: ${problem}`)
  const zone = activeLeaderZone(status)
  if (zone === undefined) return warnings
  let led = shards.filter(({ leader }) => zone.hosts.includes(leader ?? '')).length
  for (const { leaders } of sets)
    for (const [id, count] of Object.entries(leaders)) if (zone.hosts.includes(id)) led += count
  const total = sets.reduce((sum, set) => sum + set.shards, shards.length)
  return [`leader zone: ${zone.name}, which leads ${led} of ${total} shards`, ...warnings]
}
