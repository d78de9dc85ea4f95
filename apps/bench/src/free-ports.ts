// Finds unused ports on loopback, so that several runs can share a machine.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'

/** A peer port and a client port for each host. */
export async function freePorts(hosts: number): Promise<[number, number][]> {
  const servers = Array.from({ length: 2 * hosts }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return Array.from({ length: hosts }, (_, at) => [ports[at]!, ports[hosts + at]!])
}
