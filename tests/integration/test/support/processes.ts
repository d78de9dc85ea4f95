// Clusters of real processes for tests: each host is the built command, on free ports, killed with
// SIGKILL and started again on the same data.
import type { ChildProcess, ChildProcessByStdio } from 'node:child_process'
import { execFile, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { freePort, freePorts } from '@quorate/test-support/system/free-port'
import { sharedDirectory } from '@quorate/test-support/system/temporary-directory'
import { untilHostsKnown } from './known-hosts.ts'

export { freePort, freePorts }

/** The built command; `QUORATE_CLI` names another build of it. */
export const CLI: string =
  process.env['QUORATE_CLI'] ??
  fileURLToPath(new URL('../../../../packages/quorate/dist/cli.js', import.meta.url))

/**
 * Flags of Node for a host that lives for seconds. A host tunes V8 to optimize early, which then costs more than it saves.
 * The hosts of a demo inherit its flags.
 */
export const SHORT_LIVED: readonly string[] = process.versions.v8.startsWith('11.3.')
  ? ['--no-opt', '--interrupt-budget=1000000']
  : []

/** What the hosts are started with. */
export interface ProcessClusterOptions {
  /** The hosts' names. */
  readonly ids: readonly string[]
  /** The algorithm. */
  readonly consensus: string
  /** The storage. Default `fs`. */
  readonly storage?: string
  /** How many shards. Default 8. */
  readonly shards?: number
  /** Options that every host is started with. */
  readonly options?: readonly string[]
  /** Flags of Node for a host, such as its heap limit. */
  readonly nodeFlags?: (id: string) => string[]
  /** The build of the command that a host is started with. Default: {@link CLI}. */
  readonly build?: (id: string) => string
}

/** A cluster of processes. */
export interface ProcessCluster {
  /** The data directory. */
  readonly data: string
  /** Where clients connect. */
  readonly addresses: readonly string[]
  /** What says who and where a host is, in the options of the command. */
  arguments(id: string): readonly string[]
  /** Starts a host; resolves when it takes clients, and all running hosts reach each other. */
  start(id: string, extra?: readonly string[]): Promise<void>
  /** Starts a host that the others will not reach; resolves when it takes clients. */
  startApart(id: string, extra?: readonly string[]): Promise<void>
  /** Starts a host that comes into the running cluster, or comes again; resolves as `start` does. */
  join(id: string, extra?: readonly string[]): Promise<void>
  /** Ends a host by SIGKILL; resolves when it is gone. */
  kill(id: string): Promise<void>
  /** Ends a host by SIGTERM; resolves with its exit code. */
  stop(id: string): Promise<number | null>
  /** The end of what a host has written to standard error since it was started last. */
  log(id: string): string
  /** The process of a host. */
  pid(id: string): number | undefined
  /** A client of all hosts. */
  client(): Promise<KvClient>
  /** Runs the command to its end. */
  run(...args: string[]): Promise<CommandResult>
  /** Kills everything and removes the data. */
  remove(): Promise<void>
}

/** How a command ended. */
export interface CommandResult {
  /** The exit code. */
  readonly code: number
  /** Standard output. */
  readonly out: string
  /** Standard error. */
  readonly err: string
}

/** Runs the built command to its end. */
export function runCommand(...args: string[]): Promise<CommandResult> {
  return runWithInput('', ...args)
}

/** Runs the built command to its end, with something on standard input. */
export async function runWithInput(input: string, ...args: string[]): Promise<CommandResult> {
  checkBuilt()
  const running = promisify(execFile)(process.execPath, [CLI, ...args], { maxBuffer: 1 << 28 })
  // A command that does not read its input may be gone before it is there.
  running.child.stdin?.on('error', () => {}).end(input)
  try {
    const { stdout, stderr } = await running
    return { code: 0, out: stdout, err: stderr }
  } catch (error) {
    const { code, stdout, stderr } = error as { code?: unknown; stdout?: string; stderr?: string }
    if (typeof code !== 'number') throw error
    return { code, out: stdout ?? '', err: stderr ?? '' }
  }
}

/** Starts the built command, which goes on until it is asked to end. */
export function startCommand(...args: string[]): ChildProcessByStdio<null, Readable, Readable> {
  checkBuilt()
  return spawn(process.execPath, [CLI, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
}

/** Starts the command as npx does: through a shell, which gets the signals. */
export function startWithNpx(...args: string[]): ChildProcessByStdio<null, Readable, Readable> {
  checkBuilt()
  return spawn('sh', ['-c', '"$0" "$@"; :', process.execPath, CLI, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, npm_lifecycle_event: 'npx' },
  })
}

/** Plans a cluster; nothing runs yet. */
export async function processCluster(options: ProcessClusterOptions): Promise<ProcessCluster> {
  checkBuilt()
  const { ids } = options
  const directory = sharedDirectory()
  const data = directory.path
  const ports = await freePorts(ids.length * 2)
  const clientPort = (id: string): number => ports[ids.indexOf(id)] as number
  const peerPort = (id: string): number => ports[ids.length + ids.indexOf(id)] as number
  const children = new Map<string, ChildProcess>()
  const running = new Map<string, string>()
  const complaints = new Map<string, string>()
  const addresses = ids.map((id) => `ws://127.0.0.1:${clientPort(id)}/client`)

  const launch = async (id: string, args: readonly string[], isApart = false): Promise<void> => {
    const child = fork(
      options.build?.(id) ?? CLI,
      ['node', '--id', id, '--data', data, '--log', 'error', ...args, ...(options.options ?? [])],
      { stdio: ['ignore', 'ignore', 'pipe', 'ipc'], execArgv: options.nodeFlags?.(id) ?? [] },
    )
    children.set(id, directory.own(child))
    complaints.set(id, '')
    child.stderr?.on('data', (chunk: Buffer) =>
      complaints.set(id, (complaints.get(id) + chunk.toString()).slice(-8_000)),
    )
    await new Promise<void>((resolve, reject) => {
      child.once('message', ({ clientAddress }: { clientAddress: string }) => {
        if (!isApart) running.set(id, clientAddress)
        child.once('exit', () => running.delete(id))
        resolve()
      })
      // Unlike `exit`, `close` comes after the last output.
      child.once('close', (code, signal) =>
        reject(
          new Error(
            `host ${id} ended (${signal ?? code}) before it was ready: ${complaints.get(id)}`,
          ),
        ),
      )
    })
    await untilHostsKnown(running)
  }
  const argumentsOf = (id: string): readonly string[] => {
    const peers = ids
      .filter((other) => other !== id)
      .map((other) => `${other}=ws://127.0.0.1:${peerPort(other)}`)
    const ports = ['--client-port', String(clientPort(id)), '--peer-port', String(peerPort(id))]
    const { consensus, storage = 'fs', shards = 8 } = options
    const parts = ['--consensus', consensus, '--storage', storage, '--shards', String(shards)]
    return ['--peers', peers.join(','), ...ports, ...parts]
  }
  const start = (id: string, extra: readonly string[] = []): Promise<void> =>
    launch(id, [...argumentsOf(id), ...extra])
  const end = async (id: string, signal: NodeJS.Signals): Promise<number | null> => {
    const child = children.get(id)
    if (child === undefined || child.exitCode !== null || child.signalCode !== null)
      return child?.exitCode ?? null
    const exited = once(child, 'exit')
    child.kill(signal)
    await exited
    return child.exitCode
  }

  return {
    data,
    addresses,
    arguments: argumentsOf,
    start,
    startApart: (id, extra = []) => launch(id, [...argumentsOf(id), ...extra], true),
    join: (id, extra = []) =>
      launch(id, ['--join', addresses.join(','), '--storage', options.storage ?? 'fs', ...extra]),
    kill: async (id) => void (await end(id, 'SIGKILL')),
    stop: (id) => end(id, 'SIGTERM'),
    log: (id) => complaints.get(id) ?? '',
    pid: (id) => children.get(id)?.pid,
    client: () => connect({ addresses, dialer: webSocketDialer() }),
    run: (...args) => runCommand(...args, '--connect', addresses.join(',')),
    remove: () => directory.remove(),
  }
}

function checkBuilt(): void {
  if (!existsSync(CLI))
    throw new Error('the command is not built: run "npm run build" first; "npm test" does')
}
