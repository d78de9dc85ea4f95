// The features that all hosts have had at the same time, and each host's last version. Both survive a restart (ADR 83).
import type { HostStorage, NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { StoredFact, readFact } from './stored-fact.ts'

/** Begins the entry of a feature list that has the host's version. */
export const VERSION_IS = 'version='
/** The version of a host that reports none. */
const UNREPORTED = 'unknown'

interface Stored {
  readonly features: readonly string[] | undefined
  readonly versions: readonly (readonly [NodeId, string])[]
}

/** The version in the feature list of a host. */
export function versionIn(features: readonly string[]): string {
  return features.find((one) => one.startsWith(VERSION_IS))?.slice(VERSION_IS.length) ?? UNREPORTED
}

/** The hosts of a store, as a stopped host has last seen them; `undefined` if it has recorded none. */
export async function recordedHosts(
  storage: HostStorage,
  store: string,
): Promise<readonly NodeId[] | undefined> {
  return (await readFact<Stored>(storage, store, 'level'))?.versions.map(([host]) => host)
}

/** The feature level of a store, as this host has seen it. */
export class FeatureLevel {
  readonly #host: Host
  readonly #store: string
  readonly #fact: StoredFact<Stored>
  /** The hosts that the level applies to. */
  readonly #versions = new Map<NodeId, string>()
  #features: readonly string[] | undefined
  /** Absent until the level is loaded. */
  #isMapConfirmed: (() => boolean) | undefined

  constructor(host: Host, store: string) {
    this.#host = host
    this.#store = store
    this.#fact = new StoredFact(host, store, 'level')
  }

  /** `undefined` until the features of all hosts have been known once. */
  get features(): readonly string[] | undefined {
    return this.#features
  }

  /** `undefined` for a host that the level does not apply to. */
  versionOf(host: NodeId): string | undefined {
    return this.#versions.get(host)
  }

  /** @param isMapConfirmed - whether the list of hosts is current; at a start it may have only the initial members */
  async load(isMapConfirmed: () => boolean): Promise<void> {
    const stored = await this.#fact.load(
      ({ features = [], versions }) =>
        Array.isArray(features) && versions?.every(Array.isArray) === true,
    )
    this.#features = stored?.features
    for (const [host, version] of stored?.versions ?? []) this.#setVersion(host, version)
    this.#isMapConfirmed = isMapConfirmed
  }

  /** One host lowers the level; only all hosts together raise it. Returns the hosts that have left. */
  update(hosts: readonly NodeId[], known: ReadonlyMap<NodeId, readonly string[]>): NodeId[] {
    if (this.#isMapConfirmed === undefined) return []
    const all = new Set(hosts)
    const unlisted = [...this.#versions.keys()].filter((host) => !all.has(host))
    const left = this.#isMapConfirmed() ? unlisted : []
    for (const host of left) this.#setVersion(host, undefined)
    for (const host of this.#versions.keys()) all.add(host)
    const lists: (readonly string[])[] = []
    for (const host of all) {
      const features = known.get(host)
      if (features === undefined) continue
      lists.push(features)
      this.#setVersion(host, versionIn(features))
    }
    const candidates = lists.length === all.size ? lists[0] : this.#features
    this.#features = candidates?.filter(
      (feature) => !feature.startsWith(VERSION_IS) && lists.every((list) => list.includes(feature)),
    )
    this.#fact.save({ features: this.#features, versions: [...this.#versions] })
    return left
  }

  close(): Promise<void> {
    return this.#fact.close()
  }

  #setVersion(host: NodeId, version: string | undefined): void {
    const before = this.#versions.get(host)
    if (version === before) return
    if (before !== undefined) this.#report(host, before, 0)
    if (version === undefined) return void this.#versions.delete(host)
    this.#versions.set(host, version)
    this.#report(host, version, 1)
  }

  #report(member: NodeId, version: string, value: number): void {
    const labels = { store: this.#store, member, version }
    this.#host.metrics
      .gauge(
        'kv_member_version',
        '1 for the last known version of each member, also while it is down',
        labels,
      )
      .set(value)
  }
}
