// The hosts of the suite `bulk`, with what they have used over all their starts, and the `quorate` command against them.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { HOSTS } from '../custom-store/processes.ts'
import { freePorts } from '../free-ports.ts'
import { settle } from '../records-on-disk/files.ts'
import { HostProcess, progress } from '../records-on-disk/process.ts'
import { cpuTicks, endedChildrenTicks } from '../watches/cpu.ts'
import type { HostSettings, Orders } from './host.ts'
import { US_PER_TICK } from './report.ts'

const HEAP_MIB = { disk: 256, memory: 4_096 }
const POLL_MS = 500

export interface ClusterPlan extends Omit<HostSettings, 'data' | 'storage'> {
  readonly hosts: number
  readonly heapMiB: number | undefined
}

export class Cluster {
  readonly hosts: readonly HostProcess<Orders>[]
  readonly addresses: readonly string[]
  /** The CPU time of all commands so far. */
  commandUs = 0
  readonly #plan: ClusterPlan
  readonly #ended = { cpuUs: 0, writtenBytes: 0 }

  static async start(plan: ClusterPlan, directory: string): Promise<Cluster> {
    const cluster = new Cluster(plan, directory, await freePorts(plan.hosts))
    await Promise.all(cluster.hosts.map((host) => cluster.startHost(host, 1)))
    return cluster
  }

  private constructor(plan: ClusterPlan, directory: string, ports: readonly [number, number][]) {
    const storage = plan.kind === 'records-memory' ? 'memory' : 'disk'
    const url = (port: number): string => `ws://127.0.0.1:${port}`
    const peers = Object.fromEntries(ports.map(([port], at) => [HOSTS[at]!, url(port)]))
    this.#plan = plan
    this.addresses = ports.map(([, port]) => url(port))
    this.hosts = ports.map(([, clients], at) => {
      const member = { id: HOSTS[at]!, peers, clients }
      const settings: HostSettings = { ...plan, storage, member, data: join(directory, member.id) }
      return new HostProcess<Orders>(settings, plan.heapMiB ?? HEAP_MIB[storage])
    })
  }

  async startHost(host: HostProcess<Orders>, version: number): Promise<void> {
    await host.start(version)
    await host.ask('ready')
  }

  async stopHost(host: HostProcess<Orders>): Promise<void> {
    await host.ask('close')
    Object.assign(this.#ended, this.#usageWith([host]))
    await host.kill()
  }

  /** Waits until no host writes or compacts, and returns what all hosts have used so far. */
  async settledUsage(): Promise<{ cpuUs: number; writtenBytes: number }> {
    const running = this.hosts.filter((host) => host.isRunning)
    await settle(running)
    return this.#usageWith(running)
  }

  /** Polls the first host. */
  async until(condition: 'isRebuilt' | 'isResharded' | 'isMigrated'): Promise<void> {
    const untilMs = performance.now() + this.#plan.timeoutMs
    // A poll can fail while a busy cluster changes its leaders.
    const log = (error: Error): void => progress(error.message)
    while ((await this.hosts[0]!.ask(condition).catch(log)) !== true) {
      for (const host of this.hosts) assert(host.isRunning, `host ${host.name} has died`)
      assert(performance.now() < untilMs, `${condition} is still false; see --timeout`)
      await sleep(POLL_MS)
    }
  }

  async command(...args: string[]): Promise<void> {
    const { checkout, timeoutMs } = this.#plan
    const program = join(checkout, 'packages/quorate/bin/quorate.mjs')
    const flags = ['--connect', this.addresses.join(), '--timeout', String(timeoutMs)]
    const before = endedChildrenTicks(process.pid)
    await promisify(execFile)(process.execPath, [program, ...args, ...flags])
    this.commandUs += US_PER_TICK * (endedChildrenTicks(process.pid) - before)
  }

  #usageWith(running: readonly HostProcess<Orders>[]): { cpuUs: number; writtenBytes: number } {
    const usage = { ...this.#ended }
    for (const host of running) {
      usage.cpuUs += US_PER_TICK * cpuTicks(host.pid)
      usage.writtenBytes += host.writtenBytes()
    }
    return usage
  }
}
