// The store of a cluster without keys. It has no shards of its own, and only connects the hosts.
import { QuorateError } from '@quorate/core'
import type { NodeId, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { serveOmittedGroups } from '../backup/omitted-groups.ts'
import type { Administration } from '../hosts/administration.ts'
import { FeatureLevel } from '../hosts/feature-level.ts'
import { HostFeatures } from '../hosts/features.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { Suspicion } from '../hosts/suspicion.ts'
import { withMapHosts } from '../map/map-group.ts'
import { encodeChange } from '../map/map-machine.ts'
import type { Reply } from '../protocol/reply.ts'
import type { ReconcilerHooks } from '../reconcile/context.ts'
import type { ReconcilerTools } from '../reconcile/reconciler.ts'
import { PeerChannel } from '../routing/peer-channel.ts'
import { ClusterTime } from '../time/cluster-time.ts'

/** What a bare store is made of. */
export interface BareStoreContext {
  readonly host: Host
  readonly name: string
  readonly members: readonly NodeId[]
  readonly replicas: number
  readonly suspectAfterMs: number | undefined
  readonly administration: Administration
  rejects(peer: NodeId): boolean
}

/** The owner of the shard map in `createCluster`. */
export class BareStore implements PlacedStore {
  readonly host: Host
  readonly name: string
  readonly service: string
  readonly partitioner: PlacedStore['partitioner']
  readonly router: PeerChannel
  readonly features: HostFeatures
  readonly level: FeatureLevel
  routes: PlacedStore['routes'] = { version: 1, ranged: false, route: noShard }
  /** The current hosts. */
  hosts: readonly NodeId[]
  readonly group: PlacedStore['group'] = noShard
  readonly replica: PlacedStore['replica'] = noShard
  readonly hasFailed: PlacedStore['hasFailed'] = noShard
  readonly remove: PlacedStore['remove'] = noShard
  readonly dropped: PlacedStore['dropped'] = noShard
  readonly #suspicion: Suspicion
  readonly #time: ClusterTime
  readonly #stopServing: Unsubscribe
  readonly #stopLearning: Unsubscribe

  constructor({
    host,
    name,
    members,
    replicas,
    suspectAfterMs,
    administration,
    rejects,
  }: BareStoreContext) {
    const hosts = (): readonly NodeId[] => this.hosts
    this.host = host
    this.name = name
    this.service = `cluster-${name}`
    this.hosts = members
    this.partitioner = { shards: 0, replicas }
    // This comes first, since it fails if a store or cluster has the name.
    this.#time = new ClusterTime({ host, store: name, service: `kvtime-${name}`, hosts })
    this.router = new PeerChannel({
      host,
      service: this.service,
      mapVersion: () => this.routes.version,
      refresh: () => administration.refresh(),
      rejects,
      answer: (payload, timeoutMs) => administration.answer(payload, timeoutMs),
    })
    this.#suspicion = new Suspicion({ host, store: name, suspectAfterMs, hosts })
    this.level = new FeatureLevel(host, name)
    this.features = new HostFeatures({
      level: this.level,
      ask: this.ask.bind(this),
    })
    this.#stopServing = serveOmittedGroups({ host, name })
    this.#stopLearning = this.features.learnEarly({ host, hosts })
  }

  ask(to: NodeId, request: Parameters<PlacedStore['ask']>[1]): Promise<Reply> {
    return this.router.ask(to, request)
  }

  suspects(): ReadonlySet<NodeId> {
    return this.#suspicion.suspects()
  }

  awayFor(ms: number): ReadonlySet<NodeId> {
    return this.#suspicion.awayFor(ms)
  }

  timeMs(): number {
    return this.#time.now() ?? 0
  }

  isTimeAgreed(): boolean {
    return this.#time.isAgreed
  }

  get clockOffsetMs(): number | undefined {
    return this.#time.deviationMs
  }

  hooks({ mapReplica }: ReconcilerTools): ReconcilerHooks {
    return {
      installed: ({ version, hosts }) => {
        this.routes = { ...this.routes, version }
        this.hosts = Object.keys(hosts)
      },
      async propose({ command, operation }, timeoutMs) {
        const { replica, machine } = mapReplica.require()
        await replica.readBarrier('quorum', { timeoutMs })
        // The drain of an unknown host adds none.
        const isUnknown =
          command.type === 'host' &&
          command.state === 'draining' &&
          !withMapHosts(machine.placement).includes(command.id)
        return replica.propose(
          encodeChange(isUnknown ? { ...command, state: 'gone' } : command, operation),
          { timeoutMs },
        )
      },
      answer: noShard,
    }
  }

  close(reason: QuorateError): void {
    this.router.close(reason)
    this.#stopServing()
    this.#stopLearning()
    this.#suspicion.close()
    this.#time.close()
  }
}

/** Stands for everything that concerns a store's own shards. */
export function noShard(): never {
  throw new QuorateError('INVALID_ARGUMENT', 'this cluster has only the shards of its sets')
}
