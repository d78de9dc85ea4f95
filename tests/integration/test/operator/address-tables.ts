// The address tables of simulated hosts: the directories of `quorate serve`, with calls instead of HTTP and without files.
import type { NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import type { HostDirectory } from '../../../../packages/quorate/src/membership/host-directory.ts'
import {
  hostDirectory,
  placedHosts,
} from '../../../../packages/quorate/src/membership/host-directory.ts'
import type { HostEntry, HostFile } from '../../../../packages/quorate/src/membership/host-table.ts'
import {
  presentHosts,
  withAddresses,
} from '../../../../packages/quorate/src/membership/host-table.ts'
import type { Settings } from './driver.ts'

const JOIN_TIMEOUT_MS = 5_000

export class AddressTables {
  readonly #running = new Map<NodeId, HostDirectory>()
  /** The directory whose table is on a host's disk. */
  readonly #saved = new Map<NodeId, HostDirectory>()

  /** Gives a starting host its peers; `undefined` if it finds no host to join. */
  async load(
    host: Host,
    { peers, joins, consensus, shards, replicas }: Settings,
  ): Promise<{ readonly file: HostFile; readonly exists: boolean } | undefined> {
    const saved = this.#saved.get(host.id)?.hosts
    const named = withAddresses([], Object.fromEntries(peers.map((id) => [id, `ws://${id}`])))
    const hosts = saved ?? (joins ? await this.#join(host) : named)
    if (hosts === undefined) return undefined
    for (const { id, peer } of presentHosts(hosts)) if (id !== host.id) host.setPeer(id, peer)
    const plan = { consensus, shards, replicas, cluster: host.cluster, members: peers }
    return {
      file: { plan, hosts, peerPort: 0, clientPort: 0 },
      exists: joins || saved !== undefined,
    }
  }

  serve(host: Host, { admin, identity }: HostedKv, file: HostFile): void {
    const directory = hostDirectory({ host, file, placed: () => placedHosts(admin) })
    this.#running.set(host.id, directory)
    identity.decided.then(
      () => this.#saved.set(host.id, directory),
      () => {},
    )
  }

  stopped(host: NodeId): void {
    this.#running.delete(host)
  }

  wipe(host: NodeId): void {
    this.#saved.delete(host)
  }

  /** The second half of `members leave`. */
  forget(host: NodeId, through: readonly NodeId[]): Promise<void> {
    const [directory] = through.flatMap((id) => this.#running.get(id) ?? [])
    return (
      directory?.forget(host) ?? Promise.reject(new QuorateError('UNAVAILABLE', 'no host runs'))
    )
  }

  #join({ id, clock }: Host): Promise<readonly HostEntry[] | undefined> {
    const [directory] = this.#running.values()
    const request = { id, peer: `ws://${id}`, fresh: true, rejoin: false, expected: {} }
    return new Promise((resolve, reject) => {
      clock.setTimer(directory === undefined ? 0 : JOIN_TIMEOUT_MS, () => resolve(undefined))
      // Through the clock, which stops if the joining host is killed.
      directory?.join(request).then(({ hosts }) => clock.defer(() => resolve(hosts)), reject)
    })
  }
}
