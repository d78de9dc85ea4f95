// Drives etcd with its own Go client, through the optional `etcd-load` program. Node's HTTP/2 takes more CPU time per
// call, which etcd's members then lack on a small machine.
import { spawnSync } from 'node:child_process'
import { startProgram } from '../json-program.ts'
import type { ReadableStore } from './etcd.ts'
import { etcdVersion, startEtcd } from './etcd.ts'
import { VALUE_BYTES } from './load.ts'

/** Whether `etcd-load` is on the PATH. */
export function hasEtcdLoad(): boolean {
  return spawnSync('etcd-load', ['-help']).status === 0
}

/** Starts a cluster and a load generator that is connected to its leader. */
export async function startEtcdWithGoClient(
  directory: string,
  port: number,
  connections: number,
): Promise<ReadableStore> {
  const etcd = await startEtcd(directory, port)
  const flags = [
    `-endpoint=${etcd.leader}`,
    `-connections=${connections}`,
    `-value-bytes=${VALUE_BYTES}`,
  ]
  try {
    const load = await startProgram('etcd-load', flags)
    return {
      ...etcd,
      name: `etcd ${etcdVersion()} (Go client ${load.version})`,
      generator: {
        loop: (call, clients, seconds) => load.send({ call, clients, seconds }),
        time: (call, key) => load.send({ call, key }),
      },
      async stop() {
        await load.stop()
        await etcd.stop()
      },
    }
  } catch (error) {
    await etcd.stop()
    throw error
  }
}
