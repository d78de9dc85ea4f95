// Finds the groups that an application runs outside any store, so that backups and the status can say that they omit them.
import { compareIds } from '@quorate/core'
import type { CallOptions, GroupId, NodeId, Unsubscribe } from '@quorate/core'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { storeReplicas } from '../hosts/store-groups.ts'
import type { BackupJob } from './job.ts'
import { fromJson, toJson } from '../protocol/sections.ts'
import { backupSections } from './section.ts'

const NAMES_MAX = 10
const ASK_TIMEOUT_MS = 3_000

type NamedStore = Pick<PlacedStore, 'host' | 'name'>

/** Responds to {@link omittedGroups} until the returned function is called. */
export function serveOmittedGroups({ host, name }: NamedStore): Unsubscribe {
  return host.serve(serviceOf(name), () => toJson(localOmittedGroups(host)))
}

/** The first omitted groups of this host. */
export function localOmittedGroups(host: NamedStore['host']): readonly GroupId[] {
  const { opening, opened } = storeReplicas()
  const known = new Set([
    ...[...opening].map(({ group }) => group),
    // A section's name does not count: an application may call its group "topics".
    ...backupSections(host).flatMap(({ covers = [] }) => covers),
  ])
  const omitted = host.replicas().filter((each) => !opened.has(each) && !known.has(each.group))
  return firstGroups(omitted.map(({ group }) => group))
}

/** The first omitted groups of this host and of `hosts`. Hosts that are down or run 0.2.0 or earlier report none. */
export async function omittedGroups(
  { host, name }: NamedStore,
  hosts: readonly NodeId[],
  { signal, timeoutMs = ASK_TIMEOUT_MS }: CallOptions,
): Promise<readonly GroupId[]> {
  const options = { signal, timeoutMs: Math.min(timeoutMs, ASK_TIMEOUT_MS) }
  async function ask(id: NodeId): Promise<GroupId[]> {
    try {
      return fromJson(await host.call(id, serviceOf(name), new Uint8Array(0), options)) as GroupId[]
    } catch (error) {
      host.logger.debug({ peer: id, error }, 'a host did not list its groups for a backup')
      return []
    }
  }
  const reachable = [...new Set([host.id, ...hosts])].filter((id) => host.reachable(id))
  return firstGroups((await Promise.all(reachable.map(ask))).flat())
}

/** Adds one warning for all `groups`, if there are any. */
export function warnOfOmittedGroups(job: BackupJob, groups: readonly GroupId[]): void {
  if (groups.length === 0) return
  const names =
    groups.slice(0, NAMES_MAX).join(', ') + (groups.length > NAMES_MAX ? ' and more' : '')
  job.warn(
    `the backup omits groups created with replicate or createReplica (${names}): use defineStore for state that needs backups`,
  )
}

/** Keeps one name more than the warning shows, to signal that there are more. */
export function firstGroups(groups: readonly GroupId[]): readonly GroupId[] {
  return [...new Set(groups)].sort(compareIds).slice(0, NAMES_MAX + 1)
}

function serviceOf(store: string): string {
  return `kvgroups-${store}`
}
