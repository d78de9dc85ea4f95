// Checks that all hosts support two features: idempotency keys, and counting the bytes that each
// user stores. A host makes this check before it sends a command that uses either feature.
//
// Hosts of release 0.4.0 support neither feature. They cannot read the tables that hold the keys
// and byte counts, and they would run a command without looking at its idempotency key.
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

  /**
   * @throws QuorateError `NOT_SUPPORTED` if a host runs a release that is too old, and
   *   `UNAVAILABLE` if the release of a host is not known yet
   */
  readonly check = (): void => {
    const without = this.#without()
    if (without !== undefined) throw refusalFor(without)
  }

  /** Like `check`, but retries while the release of a host is unknown. */
  confirm(options: CallOptions): Promise<void> {
    return retry(this.#cluster.host.clock, 'asking the hosts', options, async () => this.check())
  }

  /**
   * Whether all hosts can count the bytes that each user stores. Throws `UNAVAILABLE` if a
   * reachable host has not reported its release yet.
   */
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
