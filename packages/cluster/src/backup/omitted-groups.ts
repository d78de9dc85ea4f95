// Finds the groups that an application runs outside any store, which backups and the status omit.
import { QuorateError, compareIds } from '@quorate/core'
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
  return host.serve(serviceOf(name), () => toJson(allLocalGroups(host)))
}

/** The first omitted groups of this host. */
export function localOmittedGroups(host: NamedStore['host']): readonly GroupId[] {
  return firstGroups(allLocalGroups(host))
}

function allLocalGroups(host: NamedStore['host']): readonly GroupId[] {
  const { opening, opened } = storeReplicas()
  const known = new Set([
    ...[...opening].map(({ group }) => group),
    // A section's name does not count: an application may call its group "topics".
    ...backupSections(host).flatMap(({ covers = [] }) => covers),
  ])
  const omitted = host.replicas().filter((each) => !opened.has(each) && !known.has(each.group))
  return omitted.map(({ group }) => group)
}

/** The omitted groups of this host and of `hosts`. Hosts that are down report none, and those of release 0.8.0 the first 11. */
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
  return [...new Set((await Promise.all(reachable.map(ask))).flat())].sort(compareIds)
}

/**
 * Lets a backup omit `groups`, with a warning, only if its `skip` names them.
 *
 * @throws QuorateError `NOT_SUPPORTED`
 */
export function checkOmittedGroups(job: BackupJob, groups: readonly GroupId[]): void {
  const isSkipped = (group: GroupId): boolean =>
    job.skip.some((name) =>
      name.endsWith('*') ? group.startsWith(name.slice(0, -1)) : group === name,
    )
  const unnamed = groups.filter((group) => !isSkipped(group))
  if (unnamed.length > 0) {
    const message = `the backup would omit groups created with replicate or createReplica (${listed(unnamed)}): name them in skip (--skip) and back them up separately, or use defineStore for state that needs backups`
    throw new QuorateError('NOT_SUPPORTED', message, { details: { groups: firstGroups(unnamed) } })
  }
  job.skippedGroups = groups
  if (groups.length > 0) job.warn(`the backup skipped the groups ${listed(groups)}, as requested`)
}

function listed(groups: readonly GroupId[]): string {
  return groups.slice(0, NAMES_MAX).join(', ') + (groups.length > NAMES_MAX ? ' and more' : '')
}

/** Keeps one name more than a message shows, to signal that there are more. */
export function firstGroups(groups: readonly GroupId[]): readonly GroupId[] {
  return [...new Set(groups)].sort(compareIds).slice(0, NAMES_MAX + 1)
}

function serviceOf(store: string): string {
  return `kvgroups-${store}`
}
