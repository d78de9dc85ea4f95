// Finds the stores that a host runs. A task function gets one of them by calling `this.use`.
import { QuorateError } from '@quorate/core'
import type { Closeable } from '@quorate/core'
import { addHostedStore, hostedStores } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { specOf } from '../spec.ts'

const PREFIX = 'store '

export function addClient(host: Host, name: string, client: Pick<Closeable, 'close'>): void {
  addHostedStore(host, PREFIX + name, client)
}

/** The custom stores of a host. */
export function clientsOf(host: Host): object[] {
  return [...hostedStores(host)].flatMap(([name, store]) => (name.startsWith(PREFIX) ? store : []))
}

export function clientOf(host: Host, definition: unknown): object {
  const { name } = specOf(definition)
  const client = hostedStores(host).get(PREFIX + name)
  if (client !== undefined) return client
  const message = `host ${host.id} does not run the store "${name}": add it to the stores of every host`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
