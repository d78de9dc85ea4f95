// A cluster of processes on this machine: it chooses the ports, starts the hosts, and stops all of
// them. A host that ends is started again, to show that it recovers.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { QuorateError } from '@quorate/core'
import { checkPort } from '../../net/ports.ts'
import type { ClusterOptions } from '../../config/host-options.ts'
import { CommandEnd, exitOfCode } from '../../process/exit-codes.ts'
import { isWildcard, urlHost } from '../../net/address.ts'
import type { HostOrder, OrderReply } from './host-orders.ts'
import { sendOrder } from './host-orders.ts'
import { awaitMigrations } from './migrations.ts'

/** One host to be. */
export interface PlannedHost {
  readonly id: string
  readonly clientPort: number
  /** Its port for other hosts. */
  readonly peerPort: number
}

/** The hosts of a cluster of `count`: names from a on, client ports from `port`, peer ports 100 above. */
export function planHosts(count: number, port: number): readonly PlannedHost[] {
  return Array.from({ length: count }, (_, at) => ({
    id: String.fromCharCode(97 + at),
    clientPort: port + at,
    peerPort: port + 100 + at,
  }))
}

/**
 * Checks that all ports are free.
 *
 * @throws QuorateError `PORT_IN_USE`, naming the first that is not
 */
export async function checkPorts(hosts: readonly PlannedHost[], bind: string): Promise<void> {
  for (const port of hosts.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort])) {
    await checkPort(port, bind, 'stop the program that uses it, or choose others with --port')
  }
}

/** The report of a started host. */
export interface HostReady {
  readonly id: string
  /** Where clients connect. */
  readonly clientAddress: string
  readonly dashboard: string
}

/** Processes of a cluster. */
export interface LocalCluster {
  /** The reports of all hosts, in order. */
  readonly ready: readonly HostReady[]
  /**
   * Does something to the process of a host; resolves when it is done. With `staysDown`, a killed host waits for `restart`.
   *
   * @throws QuorateError `INVALID_ARGUMENT` for a host that this cluster has not started, `CONFLICT` for one that has ended,
   * `UNAVAILABLE` for one that does not start again
   */
  act(action: HostAction, id: string, options?: { readonly staysDown?: boolean }): Promise<void>
  /** The state of each host's process. */
  states(): Readonly<Record<string, ProcessState>>
  /** Starts a host that joins the cluster. */
  add(host: PlannedHost): Promise<void>
  /** Has a running host, by default the first, execute an order. */
  order(order: HostOrder, id?: string): Promise<OrderReply>
  /** Stops all processes; resolves when none is left. */
  stop(): Promise<void>
}

/** What can be done to a host: `restart` asks it to end in order, `kill` does not. */
export type HostAction = 'kill' | 'restart' | 'pause' | 'resume'

type ProcessState = 'running' | 'paused' | 'stopped'

const SIGNALS = { kill: 'SIGKILL', pause: 'SIGSTOP', resume: 'SIGCONT' } as const

const RESTART_MS = 2_000
const RESTART_MS_MAX = 30_000
const STOP_PATIENCE_MS = 2_000
const KILLED_AFTER_MS = 10_000

/** The options of all hosts, and what may differ between hosts and starts. */
export interface LocalClusterOptions extends ClusterOptions {
  /** Further arguments. */
  readonly flags?: (id: string) => readonly string[]
  /** Called before each start, while the host has no process. Returns the options that differ for this start. */
  readonly prepare?: (id: string) => Partial<ClusterOptions>
}

/** Starts all hosts and waits until each is ready; `report` is called for ends and restarts. */
export async function startLocalCluster(
  cli: string,
  initial: readonly PlannedHost[],
  options: LocalClusterOptions,
  report: (line: string) => void,
  restartMs: number = RESTART_MS,
): Promise<LocalCluster> {
  const hosts = [...initial]
  const ready: HostReady[] = []
  const states = new Map<string, ProcessState>()
  const children = new Map<string, ChildProcess>()
  /** By host: when it is started again. */
  const timers = new Map<string, NodeJS.Timeout>()
  /** Hosts that are being restarted on request, or wait for that request. */
  const restarting = new Set<string>()
  let stopping = false

  const start = async (host: PlannedHost, again = false): Promise<HostReady> => {
    if (stopping) throw new QuorateError('CLOSED', 'the cluster is being stopped')
    const own = { ...options, ...options.prepare?.(host.id) }
    // A host with its data in memory has lost its votes and acknowledgements.
    const rejoin = again && own.storage === 'memory' ? ['--rejoin'] : []
    const child = fork(
      cli,
      [...argumentsOf(host, initial, own), ...rejoin, ...(options.flags?.(host.id) ?? [])],
      {
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      },
    )
    children.set(host.id, child)
    return new Promise((resolve, reject) => {
      child.once('message', (message) => {
        states.set(host.id, 'running')
        child.once('exit', (code, signal) => restart(host, code, signal))
        resolve({ ...(message as HostReady), id: host.id })
      })
      child.once('exit', (code) =>
        reject(
          new CommandEnd(exitOfCode(code), `host ${host.id} did not start (exit code ${code})`),
        ),
      )
    })
  }
  const restart = (host: PlannedHost, code: number | null, signal: string | null): void => {
    states.delete(host.id)
    if (stopping || restarting.has(host.id)) return
    report(`host ${host.id} ended (${signal ?? `exit code ${code}`}); ${startedIn(restartMs)}`)
    startLater(host, restartMs)
  }
  const startLater = (host: PlannedHost, delayMs: number): void => {
    const timer = setTimeout(() => {
      timers.delete(host.id)
      start(host, true).then(
        () => report(`host ${host.id} is back`),
        (error: unknown) => {
          if (stopping || restarting.has(host.id)) return
          const longerMs = Math.min(delayMs * 2, RESTART_MS_MAX)
          report(`${(error as Error).message}; ${startedIn(longerMs)}`)
          startLater(host, longerMs)
        },
      )
    }, delayMs)
    timers.set(host.id, timer)
  }
  const restartNow = async (host: PlannedHost): Promise<void> => {
    restarting.add(host.id)
    clearTimeout(timers.get(host.id))
    timers.delete(host.id)
    try {
      const child = children.get(host.id)
      if (child !== undefined) await ended(child)
      await start(host, true)
    } catch (error) {
      if (!stopping) startLater(host, restartMs)
      const message = `${(error as Error).message}; ${startedIn(restartMs)}`
      throw new QuorateError('UNAVAILABLE', message, { cause: error })
    } finally {
      restarting.delete(host.id)
    }
  }
  const act: LocalCluster['act'] = async (action, id, { staysDown = false } = {}) => {
    const host = hosts.find((one) => one.id === id)
    const child = children.get(id)
    if (host === undefined || child === undefined) {
      const own = hosts.map((one) => one.id).join(', ')
      throw new QuorateError('INVALID_ARGUMENT', `the demo has not started host ${id}, but ${own}`)
    }
    if (action === 'restart') {
      await restartNow(host)
      const isWhole = hosts.every((one) => states.get(one.id) === 'running')
      const own = ready.find((one) => one.id === id)
      if (options.stores !== undefined && isWhole && own !== undefined) await awaitMigrations(own)
      return
    }
    if (hasEnded(child)) {
      const next = restarting.has(id) ? ': restart it first' : ', and is started again in a moment'
      throw new QuorateError('CONFLICT', `host ${id} has ended${next}`)
    }
    if (action === 'kill' && staysDown) restarting.add(id)
    child.kill(SIGNALS[action])
    if (action === 'kill') await once(child, 'exit')
    else if (states.has(id)) states.set(id, action === 'pause' ? 'paused' : 'running')
  }
  const add: LocalCluster['add'] = async (host) => {
    ready.push(await start(host))
    hosts.push(host)
  }
  const order: LocalCluster['order'] = async (given, id = hosts[0]?.id ?? '') => {
    const running = states.get(id) === 'running' ? children.get(id) : undefined
    if (running === undefined) throw new QuorateError('UNAVAILABLE', `host ${id} is not running`)
    return sendOrder(running, given)
  }
  const allStates: LocalCluster['states'] = () =>
    Object.fromEntries(hosts.map(({ id }) => [id, states.get(id) ?? 'stopped']))
  const stop = async (): Promise<void> => {
    stopping = true
    for (const timer of timers.values()) clearTimeout(timer)
    await stopInTurn([...children.values()].map((child) => () => ended(child)))
  }

  try {
    ready.push(...(await Promise.all(initial.map((host) => start(host)))))
    return { ready, act, add, order, states: allStates, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

/**
 * Stops hosts one after the other: if all stop at once, there is no host to transfer leadership to.
 * The next one stops after `patienceMs` at the latest.
 */
export async function stopInTurn(
  stops: readonly (() => Promise<void>)[],
  patienceMs: number = STOP_PATIENCE_MS,
): Promise<void> {
  const under: Promise<void>[] = []
  for (const stop of stops) {
    const one = stop()
    under.push(one)
    let timer: NodeJS.Timeout | undefined
    const late = new Promise((resolve) => (timer = setTimeout(resolve, patienceMs)))
    await Promise.race([one, late])
    clearTimeout(timer)
  }
  await Promise.all(under)
}

/** Whether a process has exited. */
export function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null
}

/** Asks a process to end, and waits until it has. */
async function ended(child: ChildProcess): Promise<void> {
  if (hasEnded(child)) return
  const exited = once(child, 'exit')
  if (process.platform === 'win32') {
    // Every signal kills at once there. A host also shuts down when its parent disconnects.
    if (child.connected) child.disconnect()
  } else {
    child.kill('SIGTERM')
    // One that is paused gets the request only then.
    child.kill('SIGCONT')
  }
  const late = setTimeout(() => child.kill('SIGKILL'), KILLED_AFTER_MS)
  await exited
  clearTimeout(late)
}

function startedIn(delayMs: number): string {
  return `it is started again in ${delayMs / 1_000} s`
}

/** The arguments that one host's process is started with. A host that is not among `hosts` joins them. */
export function argumentsOf(
  host: PlannedHost,
  hosts: readonly PlannedHost[],
  options: ClusterOptions,
): string[] {
  const peers = hosts
    .filter(({ id }) => id !== host.id)
    .map(({ id, peerPort }) => `${id}=ws://${urlHost(options.bind)}:${peerPort}`)
  const clients = hosts.map(
    ({ clientPort }) => `ws://${urlHost(options.bind)}:${clientPort}/client`,
  )
  const isInitial = hosts.some(({ id }) => id === host.id)
  const given: Record<string, string | number> = {
    id: host.id,
    'peer-port': host.peerPort,
    'client-port': host.clientPort,
    ...(isInitial
      ? { peers: peers.join(',') }
      : {
          join: clients.join(','),
          advertise: isWildcard(options.bind) ? urlHost(options.bind) : options.bind,
        }),
    cluster: options.cluster,
    consensus: options.consensus,
    storage: options.storage,
    shards: options.shards,
    replicas: options.replicas,
    data: options.data,
    bind: options.bind,
    log: options.log,
    'hibernate-after': options.hibernateAfter,
    'suspect-after': options.suspectAfter,
    'replace-after': options.replaceAfter,
    moves: options.moves,
    ...(options.state === undefined ? {} : { state: options.state }),
    ...(options.records === undefined ? {} : { records: options.records }),
    ...(options.moveRate === undefined ? {} : { 'move-rate': options.moveRate }),
    ...(options.onDamage === undefined ? {} : { 'on-damage': options.onDamage }),
  }
  return [
    'node',
    ...Object.entries(given).flatMap(([name, value]) => [`--${name}`, String(value)]),
    ...(options.leaderBalance ? [] : ['--no-leader-balance']),
    ...(options.insecure === true ? ['--insecure'] : []),
  ]
}
