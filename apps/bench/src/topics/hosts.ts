// Three hosts of a log with default settings, each a process that runs the suite's own bundle.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { createLog, serveLog } from '@quorate/log'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSocketListener, webSockets } from '@quorate/transport-ws'

export const members: readonly string[] = ['a', 'b', 'c']
const PEER_PORT = 25_100
const CLIENT_PORT = 25_110

const address = (port: number): string => `ws://127.0.0.1:${port}`
export const addresses: readonly string[] = members.map((_, at) => address(CLIENT_PORT + at))

/** Runs a host. It answers a number with its peak memory in MiB, once that many of its replicas are up to date. */
export async function runHost(id: string, directory: string, rejoin: boolean): Promise<void> {
  const place = members.indexOf(id)
  const peers = members.flatMap((peer, at) =>
    peer === id ? [] : [[peer, address(PEER_PORT + at)] as const],
  )
  const transport = webSockets({
    listen: { host: '127.0.0.1', port: PEER_PORT + place },
    peers: Object.fromEntries(peers),
  })
  const host = await createHost({
    id,
    storage: fsStorage(`${directory}/consensus`),
    transport,
    rejoin,
  })
  const log = await createLog({
    host,
    consensus: raft(),
    members,
    rejoin,
    directory: `${directory}/records`,
  })
  await serveLog({
    log,
    listener: webSocketListener({ host: '127.0.0.1', port: CLIENT_PORT + place }),
  })
  process.on('disconnect', () => process.exit())
  process.send?.(0)
  for (;;) {
    const [groups] = await once(process, 'message')
    for (;;) {
      const reads = await Promise.allSettled(
        host.replicas().map((replica) => replica.readBarrier('quorum')),
      )
      if (reads.filter(({ status }) => status === 'fulfilled').length === groups) break
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
    process.send?.(Math.round(process.resourceUsage().maxRSS / 1_024))
  }
}

/** A running host. */
export interface HostProcess {
  /** Waits until it is up to date in so many groups; resolves with its peak memory in MiB. */
  caughtUp(groups: number): Promise<number>
  kill(): Promise<void>
}

export async function startHost(
  id: string,
  directory: string,
  rejoin = false,
): Promise<HostProcess> {
  const child: ChildProcess = fork(
    process.argv[1] as string,
    ['host', id, directory, String(rejoin)],
    { execArgv: [] },
  )
  const exited = once(child, 'exit')
  const answer = async (): Promise<number> => {
    const message = await Promise.race([once(child, 'message'), exited.then(() => undefined)])
    if (message === undefined) throw new Error(`host ${id} has ended`)
    return message[0] as number
  }
  await answer()
  return {
    caughtUp(groups) {
      child.send(groups)
      return answer()
    },
    async kill() {
      child.kill('SIGKILL')
      await exited
    },
  }
}
