// Three hosts of a log with default settings, each a process that runs the suite's own bundle.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Log } from '@quorate/log'
import { connectLog, createLog, serveLog } from '@quorate/log'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSocketDialer, webSocketListener, webSockets } from '@quorate/transport-ws'
import { peakResidentMiB } from '../peak-memory.ts'

export const members: readonly string[] = ['a', 'b', 'c']
export const patient = { timeoutMs: 300_000 }
const PEER_PORT_OFFSET = 10

const address = (port: number): string => `ws://127.0.0.1:${port}`

export interface HostSetup {
  readonly id: string
  readonly directory: string
  /** The first port of the cluster. */
  readonly port: number
  readonly rejoin: boolean
}

/** Runs a host. It answers a number with its peak memory in MiB, once that many of its replicas are up to date. */
export async function runHost({ id, directory, port, rejoin }: HostSetup): Promise<void> {
  const place = members.indexOf(id)
  const peers = members.flatMap((peer, at) =>
    peer === id ? [] : [[peer, address(port + PEER_PORT_OFFSET + at)] as const],
  )
  const transport = webSockets({
    listen: { host: '127.0.0.1', port: port + PEER_PORT_OFFSET + place },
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
    listener: webSocketListener({ host: '127.0.0.1', port: port + place }),
  })
  process.on('disconnect', () => process.exit())
  process.send?.(0)
  for (;;) {
    const [groups] = await once(process, 'message')
    for (;;) {
      const reads = await Promise.allSettled(
        host.replicas().map((replica) => replica.readBarrier('quorum')),
      )
      // A rebuilt replica can read before it votes. Wiping the next host then would leave no majority.
      const votes = host.replicas().every((replica) => replica.consensus().isJoining !== true)
      if (votes && reads.filter(({ status }) => status === 'fulfilled').length === groups) break
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
    process.send?.(peakResidentMiB())
  }
}

/** A running host. */
interface HostProcess {
  /** Waits until it is up to date in so many groups; resolves with its peak memory in MiB. */
  caughtUp(groups: number): Promise<number>
  kill(): Promise<void>
}

/** The three hosts and their client. */
export interface TopicHosts {
  readonly log: Log
  /** Waits until all hosts are up to date; resolves with the highest peak memory in MiB. */
  readonly caughtUp: () => Promise<number>
  /** Kills a host and starts it again, with `rejoin` on an empty directory. */
  readonly restart: (id: string, rejoin: boolean) => Promise<void>
  readonly stop: () => Promise<void>
}

/** Starts the hosts, and creates one topic. */
export async function startHosts(
  root: string,
  port: number,
  topic: string,
  partitions: number,
): Promise<TopicHosts> {
  const hosts = new Map<string, HostProcess>()
  let log: Log | undefined
  const restart = async (id: string, rejoin: boolean): Promise<void> => {
    const directory = join(root, id)
    await hosts.get(id)?.kill()
    if (rejoin) await rm(directory, { recursive: true })
    hosts.set(id, await startHost({ id, directory, port, rejoin }))
  }
  // The list of topics is a group too.
  const caughtUp = async (): Promise<number> =>
    Math.max(
      ...(await Promise.all([...hosts.values()].map((host) => host.caughtUp(partitions + 1)))),
    )
  const stop = async (): Promise<void> => {
    await log?.close()
    for (const host of hosts.values()) await host.kill()
  }
  try {
    for (const id of members) await restart(id, false)
    const addresses = members.map((_, at) => address(port + at))
    log = await connectLog({ addresses, dialer: webSocketDialer(), ...patient })
    await log.createTopic(topic, { partitions, ...patient })
    await caughtUp()
    return { log, caughtUp, restart, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

async function startHost(setup: HostSetup): Promise<HostProcess> {
  const child: ChildProcess = fork(process.argv[1] as string, ['--host', JSON.stringify(setup)], {
    execArgv: [],
  })
  const exited = once(child, 'exit')
  const answer = async (): Promise<number> => {
    const message = await Promise.race([once(child, 'message'), exited.then(() => undefined)])
    if (message === undefined) throw new Error(`host ${setup.id} has ended`)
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
