// Real members of etcd for a test, with their data in memory where the system has a place for that.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Whether etcd is installed (Debian: etcd-server, etcd-client); where it must be and is not, the test fails. */
export function hasEtcd(): boolean {
  const works = [
    ['etcd', '--version'],
    ['etcdctl', 'version'],
  ].every(([name = '', option = '']) => spawnSync(name, [option]).status === 0)
  if (!works && process.env['QUORATE_REQUIRE_TOOLS'] === '1') throw new Error('no etcd here')
  if (!works) console.log('skipped: no etcd here')
  return works
}

/** How members are started. */
export interface EtcdOptions {
  /** How many. Default 1. */
  readonly members?: number
  /** More options of `etcd`. */
  readonly flags?: readonly string[]
  /** `https`, where `flags` have a certificate. Default `http`. */
  readonly scheme?: string
}

/** A cluster that runs. */
export interface Etcd extends AsyncDisposable {
  /** The members' client addresses. */
  readonly addresses: readonly string[]
  /** Runs `etcdctl` and returns what it prints. */
  ctl(...args: readonly string[]): string
  /** The process of a member. */
  process(member: number): ChildProcess
  /** Ends a member at once. */
  kill(member: number): Promise<void>
  /** Starts a member again on its data. */
  start(member: number): void
  /** Starts `etcd grpc-proxy` and returns its address. */
  proxy(): Promise<string>
}

/** Starts a cluster; its members may still be electing a leader. */
export async function startEtcd(options: EtcdOptions = {}): Promise<Etcd> {
  const { members = 1, flags = [], scheme = 'http' } = options
  const memory = '/dev/shm'
  const parent = existsSync(memory) ? memory : tmpdir()
  const directory = mkdtempSync(join(parent, 'quorate-etcd-'))
  const ports = await freePorts(members * 2)
  const addresses = ports.slice(0, members).map((port) => `${scheme}://127.0.0.1:${port}`)
  const peers = ports.slice(members).map((port) => `http://127.0.0.1:${port}`)
  const children: ChildProcess[] = []
  const start = (member: number): void => {
    const settings = {
      name: `m${member}`,
      'data-dir': join(directory, `m${member}`),
      'log-level': 'error',
      'listen-client-urls': addresses[member] as string,
      'advertise-client-urls': addresses[member] as string,
      'listen-peer-urls': peers[member] as string,
      'initial-advertise-peer-urls': peers[member] as string,
      'initial-cluster': peers.map((peer, at) => `m${at}=${peer}`).join(','),
      'heartbeat-interval': '50',
      'election-timeout': '500',
    }
    const set = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value])
    children[member] = spawn('etcd', [...set, ...flags], { stdio: 'ignore' })
  }
  const kill = async (member: number): Promise<void> => {
    const child = children[member] as ChildProcess
    if (child.exitCode !== null || child.signalCode !== null) return
    const ended = once(child, 'exit')
    child.kill('SIGKILL')
    await ended
  }
  for (let member = 0; member < members; member++) start(member)
  return {
    addresses,
    ctl(...args) {
      const env = { ...process.env, ETCDCTL_API: '3' }
      const endpoints = ['--endpoints', addresses.join(',')]
      return execFileSync('etcdctl', [...endpoints, ...args], { encoding: 'utf8', env })
    },
    process: (member) => children[member] as ChildProcess,
    kill,
    start,
    async proxy() {
      const address = `127.0.0.1:${(await freePorts(1))[0]}`
      const args = [
        '--endpoints',
        addresses.join(','),
        '--listen-addr',
        address,
        '--advertise-client-url',
        address,
      ]
      children.push(
        spawn('etcd', ['grpc-proxy', 'start', ...args], { stdio: 'ignore', cwd: directory }),
      )
      return `http://${address}`
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(children.map((_, member) => kill(member)))
      rmSync(directory, { recursive: true, force: true })
    },
  }
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}
