// Three processes of Quorate on loopback, started by the command that users start, and the client
// that users use.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import type { ReadableStore } from './etcd.ts'
import { stopChildren } from './etcd.ts'

const HOSTS = ['a', 'b', 'c'] as const

/** How the hosts are set up. */
export interface QuorateSetup {
  /** The algorithm's name. */
  readonly consensus: string
  /** How many shards. */
  readonly shards: number | 'auto'
  /** Where keys are kept. Default `memory`. */
  readonly state?: string
  /** How many independent clients share the puts. Default 1. */
  readonly connections?: number
  /** Options for Node in each host. */
  readonly execArgv?: readonly string[]
  /** The `quorate` command of another build. Default: this checkout's. */
  readonly cli?: string
  /** The subcommand that runs a host. Default `node`. */
  readonly command?: string
  /** The Redis port of the first host. Default: none. */
  readonly redisPort?: number
}

/** The hosts' names, in order of their ports. */
export const quorateHosts: readonly string[] = HOSTS

/** Where clients connect. */
export function quorateAddresses(port: number): readonly string[] {
  return HOSTS.map((_, at) => `ws://127.0.0.1:${port + at}/client`)
}

/** Starts one host of three, or starts it again on its data; its first message says that it is up. */
export function forkQuorate(
  directory: string,
  port: number,
  at: number,
  { consensus, shards, state = 'memory', execArgv = [], cli, command, redisPort }: QuorateSetup,
): ChildProcess {
  const peers = HOSTS.map((host, of) => `${host}=ws://127.0.0.1:${port + 10 + of}`)
  const options = {
    id: HOSTS[at] as string,
    'client-port': String(port + at),
    'peer-port': String(port + 10 + at),
    peers: peers.filter((_, of) => of !== at).join(','),
    data: directory,
    consensus,
    shards: String(shards),
    state,
    cluster: 'bench',
    ...(redisPort !== undefined && { redis: String(redisPort + at) }),
  }
  return forkNode(options, execArgv, cli, command)
}

/** Runs `quorate node` with these flags. */
export function forkNode(
  options: Record<string, string>,
  execArgv: readonly string[] = [],
  cli: string = fileURLToPath(
    new URL('bin/quorate.mjs', import.meta.resolve('quorate/package.json')),
  ),
  command: string = 'node',
): ChildProcess {
  const set = Object.entries(options).flatMap(([name, value]) => [`--${name}`, value])
  return fork(cli, [command, ...set], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    execArgv: [...execArgv],
  })
}

/** A cluster, and the process of each host. */
export interface MeasuredHosts extends ReadableStore {
  /** Process ids, in the order of {@link quorateHosts}. */
  readonly pids: readonly number[]
  readonly client: KvClient
  /** All connections; `client` is the first. */
  readonly clients: readonly KvClient[]
}

/** The functions of a build that create a client. */
interface ClientLibrary {
  readonly connect: typeof connect
  readonly webSocketDialer: typeof webSocketDialer
}

/** Starts a cluster with the hosts and the client of another built checkout. */
export async function startBaseline(
  checkout: string,
  directory: string,
  port: number,
  options: QuorateSetup,
): Promise<MeasuredHosts> {
  const load = (name: string): Promise<object> =>
    import(pathToFileURL(resolve(checkout, 'packages', name, 'dist/index.js')).href)
  const library = { ...(await load('transport-ws')), ...(await load('kv')) } as ClientLibrary
  const cli = resolve(checkout, 'packages/quorate/bin/quorate.mjs')
  const hosts = await startQuorate(directory, port, { ...options, cli }, library)
  return { ...hosts, name: hosts.name.replace('quorate', 'baseline') }
}

/** Starts a cluster with its data below `directory`, ports from `port`. */
export async function startQuorate(
  directory: string,
  port: number,
  options: QuorateSetup,
  library: ClientLibrary = { connect, webSocketDialer },
): Promise<MeasuredHosts> {
  const children = HOSTS.map((_, at) => forkQuorate(directory, port, at, options))
  try {
    await Promise.all(children.map((child) => once(child, 'message')))
    const { connections = 1 } = options
    const clients: KvClient[] = []
    while (clients.length < connections)
      clients.push(
        await library.connect({
          addresses: quorateAddresses(port),
          dialer: library.webSocketDialer(),
        }),
      )
    const client = clients[0] as KvClient
    await client.put('bench/warm', 'up', { timeoutMs: 20_000 })
    return {
      name: `quorate (${options.consensus}, ${options.shards} shards)`,
      client,
      clients,
      pids: children.map(({ pid }) => pid as number),
      put: (key, value, at = 0) => (clients[at % connections] as KvClient).put(key, value),
      get: async (key, at = 0) => (await (clients[at % connections] as KvClient).get(key))?.value,
      async stop() {
        await Promise.all(clients.map((each) => each.close()))
        // A killed process writes no profile.
        await stopChildren(children, 'SIGTERM')
      },
    }
  } catch (error) {
    await stopChildren(children)
    throw error
  }
}
