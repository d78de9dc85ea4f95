// The features that the hosts of a store report. Replicas must apply the same commands alike, so a command that release
// 0.8.0 lacks may be proposed only once every host has confirmed that it knows it.
import { decodeUtf8 } from '@quorate/core'
import type { NodeId, Timer, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { encodeRequest } from '../protocol/admin.ts'
import type { Reply } from '../protocol/reply.ts'
import type { AdminMessage } from '../routing/peer-channel.ts'
import { SHORT_ANSWER_MS } from '../rpc/slow-line.ts'
import { VERSION } from '../version.ts'
import { VERSION_IS, versionIn } from './feature-level.ts'
import type { FeatureLevel } from './feature-level.ts'
import { OldPeers } from './old-peers.ts'

/** The features of the cluster layer. For `session-rows`, see ADR 118. Every supported host has the others, but 0.8.0 asks for them. */
const CLUSTER_FEATURES: readonly string[] = [
  'resizing',
  'sets',
  'zones',
  'store-callers',
  'kept-work',
  'session-rows',
]

/** No call waits for the request, so a distant host has time to answer it. */
const TIMEOUT_MS = SHORT_ANSWER_MS
const LOOK_EVERY_MS = 250
/** Between the features of a host and its name, where another one reports them. */
const OF = '@'
/** Begins the entry of a report that has the host's stored feature level. */
const LEVEL_IS = 'level='
/** After a start, hosts have this long to connect before the stored level stands in for them, unless a call needs it. */
const CONNECT_MS = 3_000

/** Where features are asked for before they are needed. */
export interface FeatureLook {
  readonly host: Pick<Host, 'clock' | 'logger' | 'on' | 'reachable'>
  /** The hosts of the store. */
  hosts(): readonly NodeId[]
}

/** What the features of hosts are learnt with. */
export interface HostFeaturesContext {
  /** The features that the store adds. */
  readonly own?: readonly string[] | undefined
  /** Stands in for hosts that have been down since this host started. */
  readonly level?: FeatureLevel | undefined
  /** Sends a request to a host. */
  ask(host: NodeId, request: AdminMessage): Promise<Reply>
}

/** The features of hosts, as they have reported them, or others that have asked them. */
export class HostFeatures {
  /** The peers that have reported a release that this host refuses. */
  readonly oldPeers: OldPeers = new OldPeers()
  readonly #context: HostFeaturesContext
  /** The last answer of each host; without one, what another host has reported of it. */
  readonly #known = new Map<NodeId, readonly string[]>()
  readonly #asking = new Map<NodeId, Promise<boolean>>()
  /** The feature levels that hosts have stored, with an entry for each host that has answered. */
  readonly #levels = new Map<NodeId, readonly string[] | undefined>()
  #look: FeatureLook | undefined

  constructor(context: HostFeaturesContext) {
    this.#context = context
  }

  /** What this host reports: its own features, and those that it knows of others. */
  report(): readonly string[] {
    const others = [...this.#known].flatMap(([host, features]) =>
      features.map((feature) => `${feature}${OF}${host}`),
    )
    const level = this.#context.level?.features
    const facts = [VERSION_IS + VERSION, ...(level ? [LEVEL_IS + level.join()] : [])]
    return [...CLUSTER_FEATURES, ...(this.#context.own ?? []), ...facts, ...others]
  }

  /** The last known version of a host. */
  versionOf(host: NodeId): string | undefined {
    const features = this.#known.get(host)
    return features ? versionIn(features) : this.#context.level?.versionOf(host)
  }

  /** Asks a peer for its release. Resolves with `false` if that is too old, or the peer cannot answer yet. */
  async isSupported(peer: NodeId): Promise<boolean> {
    return (await this.#read(peer)) && !this.oldPeers.has(peer)
  }

  /** Whether all of some hosts are known to have a feature; asks none. */
  allHave(feature: string, hosts: readonly NodeId[]): boolean {
    return hosts.every((host) => this.#known.get(host)?.includes(feature) === true)
  }

  /** Like {@link allHave}, but the stored level stands in for a host that has not answered since the start. */
  allHad(feature: string, hosts: readonly NodeId[]): boolean {
    const { level } = this.#context
    return hosts.every((host) => {
      const stored = level?.versionOf(host) === undefined ? undefined : level.features
      return (this.#known.get(host) ?? stored)?.includes(feature) === true
    })
  }

  /** Asks each host as soon as it can be reached, so that its features are known once it is down. */
  learnEarly({ host, hosts }: FeatureLook): Unsubscribe {
    this.#look = { host, hosts }
    const recallAtMs = host.clock.now() + CONNECT_MS
    const asked = new Set<NodeId>()
    // It can come back with another release, also on a connection that replaces its last one.
    const stop = host.on('peer', ({ peer }) => {
      asked.delete(peer)
      this.oldPeers.forget(peer)
    })
    let timer: Timer
    const look = (): void => {
      for (const id of hosts()) {
        if (asked.has(id) || !host.reachable(id)) continue
        asked.add(id)
        this.#read(id).then(
          (hasAnswered) => void (hasAnswered || asked.delete(id)),
          // An answer that cannot be read: it is asked again.
          () => void asked.delete(id),
        )
      }
      for (const left of this.#context.level?.update(hosts(), this.#known) ?? []) {
        // A host of another release may join under its name.
        for (const memory of [asked, this.#known, this.#levels]) memory.delete(left)
      }
      if (host.clock.now() >= recallAtMs) this.#recall()
      timer = host.clock.setTimer(LOOK_EVERY_MS, look)
    }
    timer = host.clock.setTimer(LOOK_EVERY_MS, look)
    return () => {
      stop()
      timer.cancel()
    }
  }

  /** Asks some hosts now, unless all are known to have a feature. Never rejects. */
  async learn(feature: string, hosts: readonly NodeId[]): Promise<void> {
    if (this.allHave(feature, hosts)) return
    // All of them: others may know the features of a host that does not answer.
    await Promise.allSettled(hosts.map((host) => this.#ask(host)))
    this.#recall()
  }

  /**
   * Assumes the stored level for unreachable hosts. All reachable hosts, and at least half of all, must have answered
   * first: they may have seen a downgrade while this host was down.
   */
  #recall(): void {
    const { level } = this.#context
    if (level?.features === undefined || this.#look === undefined) return
    const { host } = this.#look
    const hosts = this.#look.hosts()
    const silent = hosts.filter((id) => !this.#levels.has(id))
    if (silent.length * 2 > hosts.length || silent.some((id) => host.reachable(id))) return
    for (const id of silent) {
      const version = level.versionOf(id)
      if (version === undefined || this.#known.has(id)) continue
      const agreed = level.features.filter((feature) =>
        hosts.every((other) => this.#levels.get(other)?.includes(feature) !== false),
      )
      this.#known.set(id, [...agreed, VERSION_IS + version])
    }
  }

  /** Resolves with whether the host has answered. */
  #ask(host: NodeId): Promise<boolean> {
    const before = this.#asking.get(host)
    if (before !== undefined) return before
    const asking = this.#read(host).finally(() => this.#asking.delete(host))
    this.#asking.set(host, asking)
    return asking
  }

  async #read(host: NodeId): Promise<boolean> {
    const payload = encodeRequest({ op: 'features' })
    const reply = await this.#context.ask(host, { kind: 'admin', timeoutMs: TIMEOUT_MS, payload })
    if (!reply.ok) return false
    const entries = JSON.parse(decodeUtf8(reply.body)) as readonly string[]
    const level = entries.find((one) => one.startsWith(LEVEL_IS) && !one.includes(OF))
    this.#levels.set(host, level?.slice(LEVEL_IS.length).split(','))
    const reported = entries.filter((one) => !one.startsWith(LEVEL_IS))
    const features = reported.filter((feature) => !feature.includes(OF))
    this.#known.set(host, features)
    const refusal = this.oldPeers.onReport(host, versionIn(features))
    if (refusal !== undefined) this.#look?.host.logger.error({ peer: host }, refusal)
    for (const [other, features] of ofOthers(reported)) {
      if (!this.#known.has(other)) this.#known.set(other, features)
    }
    return true
  }
}

function ofOthers(reported: readonly string[]): ReadonlyMap<NodeId, readonly string[]> {
  const others = new Map<NodeId, string[]>()
  for (const [feature, host] of reported.map((one) => one.split(OF))) {
    if (feature === undefined || host === undefined) continue
    const features = others.get(host) ?? []
    others.set(host, features)
    features.push(feature)
  }
  return others
}
