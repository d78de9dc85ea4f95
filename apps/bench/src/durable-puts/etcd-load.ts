// Drives etcd with its own Go client, through the optional `etcd-load` program. Node's HTTP/2 takes more CPU time per
// call, which etcd's members then lack on a small machine.
import { spawn, spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { ReadableStore } from './etcd.ts'
import { etcdVersion, startEtcd, stopChildren } from './etcd.ts'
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
  const child = spawn('etcd-load', flags, { stdio: ['pipe', 'pipe', 'inherit'] })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const read = async <Response>(): Promise<Response> => {
    const line = await lines.next()
    if (line.done === true) throw new Error('etcd-load has ended; see its error above')
    return JSON.parse(line.value) as Response
  }
  const send = <Response>(request: object): Promise<Response> => {
    child.stdin.write(`${JSON.stringify(request)}\n`)
    return read()
  }
  const stop = async (): Promise<void> => {
    await stopChildren([child])
    await etcd.stop()
  }
  try {
    return {
      ...etcd,
      name: `etcd ${etcdVersion()} (Go client ${await read<string>()})`,
      generator: {
        loop: (call, clients, seconds) => send({ call, clients, seconds }),
        time: (call, key) => send({ call, key }),
      },
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
