// A section is one kind of data in a backup, such as topics or blobs. Each service registers its section on its host,
// and a backup includes every section of every host.
import { QuorateError } from '@quorate/core'
import type { CallOptions, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { Discarded } from './api.ts'

/** What an exported section contains. At most 1 MiB as JSON. */
export interface SectionSummary {
  /** Totals by plural noun, such as `{ topics: 2, records: 900 }`. A section whose totals are all 0 is not restored. */
  readonly counts: Readonly<Record<string, number>>
  /** JSON data for {@link BackupSection.check}, such as names and shard counts. */
  readonly manifest?: unknown
}

/** Options of the restore of one section. `timeoutMs` applies to each request, not to the whole restore. */
export interface SectionRestoreOptions extends CallOptions {
  /** Whether items of the backup replace existing items of the same name. */
  readonly overwrite: boolean
  /**
   * Identifies the restore, once it has closed the store.
   *
   * @internal
   */
  readonly pass?: number | undefined
}

/** The keys in which a service keeps its metadata. */
export interface SectionKeys {
  /** The name of the key-value store. Without it, the prefix applies to every store of the host. */
  readonly store?: string | undefined
  /** The prefix of the keys. */
  readonly prefix: string
}

/** Exports and imports the data of a service for the whole cluster, from any one host that runs the service. */
export interface BackupSection {
  /** Identifies the section in the file, in listings and in `skip`, such as `topics` or `store-counters`. */
  readonly name: string
  /**
   * The shard kinds or services whose data the section exports.
   *
   * A backup fails if a kind or service has no section. Also list any exported groups of
   * `replicate` or `createReplica`, so that backups do not fail for those groups.
   *
   * @defaultValue `name`
   */
  readonly covers?: string | readonly string[] | undefined
  /** Keys that `import` recreates. Backups omit them, and a restore never overwrites them. */
  readonly keys?: SectionKeys | undefined
  /**
   * Yields records of at most 64 MiB, preferably about 256 KiB, and returns the summary.
   *
   * It must throw if it cannot read everything; after `UNAVAILABLE` it is called again, possibly on
   * another host. `timeoutMs` applies to each request.
   */
  export(options: CallOptions): AsyncGenerator<Uint8Array, SectionSummary>
  /**
   * Compares the exported records with the existing data, and returns what `import` would discard.
   *
   * It runs before `check`, may stop reading early, and must not change anything. If it throws, the
   * restore is refused. Without it, or if it returns `undefined`, existing data is reported with
   * the kind `unknown`.
   */
  previewImport?(
    records: AsyncIterable<Uint8Array>,
    options: SectionRestoreOptions,
  ): Promise<readonly Discarded[] | undefined>
  /**
   * Checks that `import` would be accepted. Must not change anything.
   *
   * @throws `CONFLICT` if data exists and `overwrite` is not set.
   */
  check(summary: SectionSummary, options: SectionRestoreOptions): Promise<void>
  /**
   * Imports the exported records, with their order and boundaries.
   *
   * After `UNAVAILABLE` it is called again with the same options, possibly on another host.
   */
  import(records: AsyncIterable<Uint8Array>, options: SectionRestoreOptions): Promise<void>
}

/** Sections are kept on the host: `quorate` bundles its own copy of this module, and a program may load both. */
const SECTIONS = Symbol.for('@quorate/backup-sections')

function sectionsOf(host: Host): Map<string, BackupSection> {
  if (!(SECTIONS in host)) Object.defineProperty(host, SECTIONS, { value: new Map() })
  return Reflect.get(host, SECTIONS) as Map<string, BackupSection>
}

/**
 * Includes a service's data in the cluster's backups and restores.
 *
 * @returns A function that unregisters the section.
 * @throws `CONFLICT` if the name is in use on this host, or is `keys`, `users` or `versions`.
 *
 * @example
 * ```ts
 * import { QuorateError } from '@quorate/core'
 * import { registerBackupSection } from '@quorate/cluster'
 * import type { Host } from '@quorate/runtime'
 *
 * declare const host: Host
 * declare function load(): Promise<Uint8Array[]>
 * declare function replace(jobs: AsyncIterable<Uint8Array>): Promise<void>
 *
 * const unregister = registerBackupSection(host, {
 *   name: 'queues',
 *   async *export() {
 *     const jobs = await load()
 *     yield* jobs
 *     return { counts: { jobs: jobs.length } }
 *   },
 *   async check(_summary, { overwrite }) {
 *     if (overwrite || (await load()).length === 0) return
 *     throw new QuorateError('CONFLICT', 'the queues are not empty')
 *   },
 *   import: (records) => replace(records),
 * })
 * ```
 */
export function registerBackupSection(host: Host, section: BackupSection): Unsubscribe {
  const { name } = section
  const sections = sectionsOf(host)
  if (sections.has(name) || ['keys', 'users', 'versions'].includes(name)) {
    const message = `the backup section name ${JSON.stringify(name)} is in use on host ${host.id}: choose another name`
    throw new QuorateError('CONFLICT', message)
  }
  sections.set(name, section)
  return () => {
    if (sections.get(name) === section) sections.delete(name)
  }
}

/** Returns the backup sections that are registered on a host. */
export function backupSections(host: Host): readonly BackupSection[] {
  return [...sectionsOf(host).values()]
}

/** Removes the sections named after the kinds of a closed cluster, whose stores need not be closed one by one. */
export function unregisterSections(host: Host, kinds: Iterable<string>): void {
  for (const kind of kinds) sectionsOf(host).delete(kind)
}
