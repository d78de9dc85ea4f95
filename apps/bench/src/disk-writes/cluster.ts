// Runs a job against three host processes in a temporary directory.
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from '@quorate/kv'
import type { KvClient } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { addresses, members, startHost } from './hosts.ts'
import type { HostProcess, HostSetup } from './hosts.ts'

/** The options of a call that may take long. */
export const patient: { readonly timeoutMs: number } = { timeoutMs: 600_000 }

/** The hosts and a client. */
export interface Cluster {
  readonly kv: KvClient
  readonly hosts: Map<string, HostProcess>
}

/** Starts the hosts below `setup.directory`, and deletes their data after the job. */
export async function withCluster<T>(
  setup: Omit<HostSetup, 'id'>,
  job: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const root = await mkdtemp(join(setup.directory, 'quorate-bench-'))
  const hosts = new Map<string, HostProcess>()
  const start = async (id: string): Promise<void> => {
    hosts.set(id, await startHost({ ...setup, id, directory: join(root, id) }))
  }
  try {
    await Promise.all(members.map((id) => start(id)))
    await using kv = await connect({ addresses, dialer: webSocketDialer(), ...patient })
    await Promise.all([...hosts.values()].map((host) => host.caughtUp()))
    return await job({ kv, hosts })
  } finally {
    await Promise.all([...hosts.values()].map((host) => host.kill()))
    await rm(root, { recursive: true, force: true })
  }
}
