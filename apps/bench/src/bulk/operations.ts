// Runs the operations in order on one new cluster, times each, and checks the records in between.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { sampleMemory, startWrites } from '../records-on-disk/observe.ts'
import { progress } from '../records-on-disk/process.ts'
import { Writer, connectTo } from './client.ts'
import type { Access } from './client.ts'
import { Cluster } from './cluster.ts'
import type { ClusterPlan } from './cluster.ts'
import { ownCpuUs } from './report.ts'
import type { Figures, Slice } from './report.ts'
import { writeLines } from './tickets.ts'

export const OPERATIONS = [
  'import',
  'export',
  'each',
  'verify',
  'backup',
  'restore',
  'rebuild',
  'reshard',
  'migration',
] as const
type Operation = (typeof OPERATIONS)[number]

const WRITING: readonly string[] = ['import', 'restore', 'rebuild', 'reshard', 'migration']
const ON_ONE_REPLICA: readonly string[] = ['export', 'each', 'backup', 'rebuild']
const STEADY_MS = 4_000
/** Hosts begin to delete the rows that a restore or reshard has replaced within this time. */
const CLEANUP_MS = 4_000

interface Plan extends ClusterPlan {
  readonly operations: readonly Operation[]
  /** Writes per second. */
  readonly rate: number
  /** Whether the records are checked only after the last operation. */
  readonly isQuick: boolean
}

class Run {
  readonly #plan: Plan
  readonly #cluster: Cluster
  readonly #access: Access
  readonly #writer: Writer
  readonly #lines: string
  readonly #backup: string
  #version = 1
  #eachUs = 0

  constructor(plan: Plan, cluster: Cluster, access: Access, directory: string) {
    this.#plan = plan
    this.#cluster = cluster
    this.#access = access
    this.#writer = new Writer(access, plan)
    this.#lines = join(directory, 'tickets.ndjson')
    this.#backup = join(directory, 'backup.qbk')
  }

  async measure(): Promise<Slice> {
    const { operations, hosts, kind, rate, isQuick } = this.#plan
    const selected = OPERATIONS.filter((name) => operations.includes(name))
      .filter((name) => name !== 'rebuild' || hosts > 1)
      .filter((name) => name !== 'migration' || kind !== 'keys-disk')
    const slice: Slice = {}
    writeLines(this.#plan, this.#lines, this.#access.lineOf)
    // The first write creates the shards, which would otherwise decide the p99 of a short import.
    if (rate > 0) await this.#writer.write(true)
    if (!selected.includes('import')) await this.import()
    for (const name of selected) {
      if (name === 'restore' && !selected.includes('backup')) await this.backup()
      if (name === 'rebuild') await this.#wipeLastHost()
      slice[name] = await this.#timed(name)
      // A restore discards the writes since its backup.
      if (name === 'restore') this.#writer.edits.clear()
      if (name === selected.at(-1) || (!isQuick && WRITING.includes(name))) await this.#check()
    }
    if (rate > 0) slice['steady'] = await this.#timed('steady')
    return slice
  }

  steady(): Promise<void> {
    return sleep(STEADY_MS)
  }

  import(): Promise<void> {
    return this.#cluster.command(...this.#access.command('import'), this.#lines)
  }

  export(): Promise<void> {
    return this.#cluster.command(...this.#access.command('export'), this.#lines, '--yes')
  }

  async each(): Promise<void> {
    const [beganUs, results] = [ownCpuUs(), this.#access.each()[Symbol.asyncIterator]()]
    let count = 0
    while ((await results.next()).done !== true) count++
    this.#eachUs += ownCpuUs() - beganUs
    assert(count >= this.#plan.records, `each has visited only ${count} records`)
  }

  verify(): Promise<void> {
    return this.#cluster.command('verify', '--no-restore')
  }

  backup(): Promise<void> {
    return this.#cluster.command('backup', this.#backup)
  }

  async restore(): Promise<void> {
    await this.#cluster.command('restore', this.#backup, '--overwrite', '--yes')
    for (const host of this.#cluster.hosts) await host.ask('ready')
  }

  async rebuild(): Promise<void> {
    await this.#cluster.startHost(this.#cluster.hosts.at(-1)!, this.#version)
    await this.#cluster.until('isRebuilt')
  }

  async reshard(): Promise<void> {
    await this.#cluster.hosts[0]!.ask('reshard')
    await this.#cluster.until('isResharded')
  }

  async migration(): Promise<void> {
    this.#version = 2
    for (const host of this.#cluster.hosts) {
      await this.#cluster.stopHost(host)
      await this.#cluster.startHost(host, this.#version)
    }
    await this.#cluster.until('isMigrated')
  }

  async #wipeLastHost(): Promise<void> {
    const host = this.#cluster.hosts.at(-1)!
    await this.#cluster.stopHost(host)
    rmSync(host.settings.data, { recursive: true })
  }

  async #check(): Promise<void> {
    await this.export()
    await this.#writer.checkExport(this.#lines, this.#version)
    if (this.#plan.hosts > 1) await this.verify()
  }

  async #timed(name: Operation | 'steady'): Promise<Figures> {
    const { records, rate, hosts } = this.#plan
    const clientUs = (): number => this.#cluster.commandUs + this.#eachUs
    const before = { ...(await this.#cluster.settledUsage()), clientUs: clientUs() }
    const [memory, beganMs] = [sampleMemory(this.#cluster.hosts), performance.now()]
    const write = (): Promise<void> => this.#writer.write(name === 'import')
    const endWrites = rate > 0 ? startWrites(rate, write) : undefined
    let seconds, writes
    try {
      await this[name]()
      seconds = (performance.now() - beganMs) / 1_000
    } finally {
      writes = await endWrites?.()
      memory.stop()
    }
    if (name === 'restore' || name === 'reshard') await sleep(CLEANUP_MS)
    const after = await this.#cluster.settledUsage()
    const costs = writes ?? {
      hostUs: (after.cpuUs - before.cpuUs) / records,
      clientUs: (clientUs() - before.clientUs) / records,
      writtenKB: (after.writtenBytes - before.writtenBytes) / records / 1_000,
      replicas: ON_ONE_REPLICA.includes(name) ? 1 : hosts,
    }
    const figures = { seconds, ...costs, heapMiB: memory.peaks.heapMiB }
    progress(`${name}: ${JSON.stringify(figures)}`)
    return figures
  }
}

/** The caller must end the hosts. */
export async function measureQuorate(plan: Plan, directory: string): Promise<Slice> {
  const cluster = await Cluster.start(plan, directory)
  const access = await connectTo(cluster.addresses, plan)
  try {
    return await new Run(plan, cluster, access, directory).measure()
  } finally {
    await access.close()
  }
}
