// Idempotency keys and the bytes of users are stored in tables that release 0.4.0 cannot read, and its executor would
// ignore a key. The host that sends a command to its shard therefore checks first that all hosts are upgraded.
import { QuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { retry } from '@quorate/runtime/internal'
import type { Cluster } from '../api/cluster.ts'
import type { HostWithout } from '../hosts/features.ts'
import type { LocalSets } from '../sets/local-sets.ts'

export class CallerSupport {
  readonly #cluster: Cluster & { readonly localSets: LocalSets }

  constructor(cluster: Cluster) {
    this.#cluster = cluster as Cluster & { readonly localSets: LocalSets }
  }

  /** @throws QuorateError `NOT_SUPPORTED` if a host is too old, and `UNAVAILABLE` while that is unknown */
  readonly check = (): void => {
    const without = this.#without()
    if (without !== undefined) throw refusalFor(without)
  }

  /** Like `check`, but waits for the hosts. */
  confirm(options: CallOptions): Promise<void> {
    return retry(this.#cluster.host.clock, 'asking the hosts', options, async () => this.check())
  }

  /** Whether limits can be applied. Throws `UNAVAILABLE` only in the moment before a connected host has said so. */
  isAvailable(): boolean {
    const without = this.#without()
    if (without?.isSilent && this.#cluster.host.reachable(without.host)) throw refusalFor(without)
    return without === undefined
  }

  #without(): HostWithout | undefined {
    return this.#cluster.localSets.hostWithout('store-callers')
  }
}

function refusalFor({ host, isSilent }: HostWithout): QuorateError {
  if (isSilent) {
    const message = `the release of host ${host} is not known yet: start the host, or remove it`
    return new QuorateError('UNAVAILABLE', message)
  }
  const message = `host ${host} runs a release that cannot store idempotency keys or the bytes of users: upgrade all hosts`
  return new QuorateError('NOT_SUPPORTED', message, { details: { reason: 'old-host' } })
}
