// Keeps a client for each store that a host runs. A task function gets one of these clients by
// calling `this.use`.
import { QuorateError } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { specOf } from '../spec.ts'

/**
 * The clients of each host, by store name. A closed client stays in the map, and rejects calls,
 * until a new client of that store replaces it.
 */
const clientsByHost = new WeakMap<Host, Map<string, object>>()

export function addClient(host: Host, name: string, client: object): void {
  clientsByHost.set(host, (clientsByHost.get(host) ?? new Map<string, object>()).set(name, client))
}

export function clientOf(host: Host, definition: unknown): object {
  const { name } = specOf(definition)
  const client = clientsByHost.get(host)?.get(name)
  if (client !== undefined) return client
  const message = `host ${host.id} does not run the store "${name}": add it to the stores of every host`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
