// The changing cluster of a demo: it gains hosts and services, and a swap replaces it with a new one on the same ports.
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { QuorateError } from '@quorate/core'
import type { ClusterOptions } from '../../config/host-options.ts'
import { hostFilePath } from '../../membership/host-table.ts'
import type { History } from '../../server/console/view.ts'
import type { HostReady, LocalCluster, PlannedHost } from '../supervisor/local-cluster.ts'
import { checkPorts, planHosts, startLocalCluster } from '../supervisor/local-cluster.ts'
import type { DemoFile } from './demo-file.ts'
import { HOSTS_MAX, demoFilePath, directoryOf, readDemoFile, writeDemoFile } from './demo-file.ts'
import type { Parts, SwapResult } from './demo-view.ts'
import { withSwap } from './swap-history.ts'

const BACKUP = 'previous.backup'
/** For a demo that was started with `--shards auto`. */
const HASH_SHARDS = 16
const SERVICES = ['topics', 'blobs']

/** What a demo is started with. */
export interface DemoContext {
  /** The program of a host. */
  readonly cli: string
  readonly options: ClusterOptions & { readonly nodes: number; readonly port: number }
  readonly layout: string
  report(line: string): void
}

/** The caller runs one change at a time; only `stop` may overlap with one. */
export class DemoCluster {
  file: DemoFile
  readonly #context: DemoContext
  readonly #path: string
  #processes: LocalCluster | undefined
  #isGateOpen = true
  #isStopped = false

  constructor(context: DemoContext) {
    const { layout, options } = context
    const { consensus, storage, nodes, port } = options
    const initial = planHosts(nodes, port).map(({ id }) => id)
    this.file = {
      layout,
      consensus,
      storage,
      generation: 0,
      initial,
      added: [],
      hasServices: false,
    }
    this.#context = context
    this.#path = demoFilePath(options.data)
  }

  get processes(): LocalCluster {
    if (this.#processes === undefined) throw new QuorateError('CLOSED', 'the demo has not started')
    return this.#processes
  }

  /** The hosts that are neither paused nor stopped. */
  get running(): readonly HostReady[] {
    const states = this.processes.states()
    return this.processes.ready.filter(({ id }) => states[id] === 'running')
  }

  /** Where the current hosts keep their data. */
  get directory(): string {
    return directoryOf(this.#context.options.data, this.file.generation)
  }

  get parts(): Parts {
    const { consensus, storage } = this.file
    return {
      consensus,
      storage,
      partitioner: this.shardsOf(this.file) === 'auto' ? 'ranges' : 'hash',
    }
  }

  get hashShards(): number {
    const { shards } = this.#context.options
    return shards === 'auto' ? HASH_SHARDS : shards
  }

  /** The value of `--shards` for the hosts of a cluster. */
  shardsOf({ partitioner }: DemoFile): ClusterOptions['shards'] {
    if (partitioner === undefined) return this.#context.options.shards
    return partitioner === 'ranges' ? 'auto' : this.hashShards
  }

  /** Starts the cluster that the previous run ended with, or a new one. */
  async start(): Promise<void> {
    const { layout, report } = this.#context
    const saved = await readDemoFile(this.#path)
    if (saved?.layout === layout) this.file = saved
    if (this.file.generation > 0)
      report(
        this.file.storage === 'memory'
          ? `the cluster was swapped to memory storage and starts empty; ${join(this.directory, BACKUP)} has the data from before the swap`
          : `continuing with the cluster that was swapped in from the console, in ${this.directory}`,
      )
    await this.#launch(this.file)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#processes?.stop()
  }

  /** Starts one more host, with a name that is not in `taken`. */
  async add(taken: readonly string[]): Promise<void> {
    const { port, bind } = this.#context.options
    const host = planHosts(HOSTS_MAX, port).find(
      ({ id }) =>
        !taken.includes(id) &&
        !(id in this.processes.states()) &&
        !existsSync(join(this.directory, id)),
    )
    if (host === undefined)
      throw new QuorateError('CONFLICT', `a demo has at most ${HOSTS_MAX} hosts`)
    await checkPorts([host], bind)
    // Recorded first: the host may get replicas before it reports that it is ready.
    await this.#save({ ...this.file, added: [...new Set([...this.file.added, host.id])] })
    await this.processes.add(host)
  }

  /** Turns on topics and blobs with a rolling restart. */
  async enableServices(): Promise<void> {
    await this.#save({ ...this.file, hasServices: true })
    for (const id of Object.keys(this.processes.states())) await this.processes.act('restart', id)
  }

  /**
   * Carries the data over to a new cluster. Clients are refused from before the backup until after the commit, so no
   * acknowledged write is left behind. After a failure the previous cluster serves again.
   *
   * @param member - the host that takes the backup, by default the first; it must not have left the cluster
   */
  async swap(to: Parts, onStep: (step: string) => void, member?: string): Promise<SwapResult> {
    const { data } = this.#context.options
    const [old, oldDirectory, from] = [this.file, this.directory, this.parts]
    let generation = old.generation + 1
    while (existsSync(directoryOf(data, generation))) generation++
    const directory = directoryOf(data, generation)
    const backup = join(directory, BACKUP)
    const hasServices = old.hasServices && to.storage !== 'memory'
    const next = {
      ...old,
      ...to,
      generation,
      initial: Object.keys(this.processes.states()),
      added: [],
      hasServices,
    }
    await mkdir(directory, { recursive: true, mode: 0o700 })
    await writeDemoFile(join(directory, 'previous-demo.json'), old)
    try {
      onStep('Backing up the data')
      await this.#setGate(false)
      const { history } = await this.processes.order({ type: 'backup', file: backup }, member)
      try {
        onStep('Starting the new cluster')
        await this.#launch(next)
        onStep('Restoring the data')
        await this.processes.order({
          type: 'restore',
          file: backup,
          skip: old.hasServices && !hasServices ? SERVICES : [],
        })
        await this.#save(next)
        await this.#passOn(history && withSwap(history, from, to))
      } catch (cause) {
        onStep('Returning to the previous cluster')
        const outcome = await this.#rollBack(old, backup)
        await this.#passOn(history)
        throw new QuorateError(
          'UNAVAILABLE',
          `the swap failed (${(cause as Error).message}); ${outcome}`,
          { cause },
        )
      }
    } finally {
      await this.#setGate(true)
    }
    const oldDirectories = next.initial
      .flatMap((id) => [join(oldDirectory, id), join(oldDirectory, `${id}.topics`)])
      .filter((path) => existsSync(path))
    return { from, to, oldDirectories, newDirectory: directory, backup }
  }

  /** A host that fails here copies the history from a peer when it restarts. */
  async #passOn(history: History | undefined): Promise<void> {
    if (history === undefined) return
    const hosts = Object.keys(this.processes.states())
    await Promise.allSettled(
      hosts.map((id) => this.processes.order({ type: 'inherit', history }, id)),
    )
  }

  async #rollBack(old: DemoFile, backup: string): Promise<string> {
    try {
      // A commit can fail after its rename. The next start would then drop all writes from now on.
      const saved = await readDemoFile(this.#path)
      if (saved !== undefined && saved.generation !== old.generation) await this.#save(old)
      await this.#launch(old)
      if (old.storage === 'memory')
        await this.processes.order({ type: 'restore', file: backup, skip: [] })
      return 'the previous cluster is running again'
    } catch {
      await this.processes.stop()
      return `restart the demo; ${backup} has all data`
    }
  }

  /** Replaces the running processes with those of a cluster. */
  async #launch(file: DemoFile): Promise<void> {
    const { cli, options, report } = this.#context
    await this.#processes?.stop()
    if (this.#isStopped) throw new QuorateError('CLOSED', 'the demo is stopping')
    const { consensus, storage } = file
    const data = directoryOf(options.data, file.generation)
    const planned = (ids: readonly string[]): PlannedHost[] =>
      planHosts(HOSTS_MAX, options.port).filter(({ id }) => ids.includes(id))
    const all = planned([...file.initial, ...file.added])
    await checkPorts(all, options.bind)
    const isVolatile = storage === 'memory'
    // A cluster in memory starts empty, with all of its hosts as initial members.
    if (isVolatile)
      await Promise.all(all.map(({ id }) => rm(hostFilePath(data, id), { force: true })))
    const flags = (): string[] => [
      `--demo-gate=${this.#isGateOpen ? 'open' : 'closed'}`,
      ...(options.stores ?? []).map((path) => `--stores=${path}`),
      ...(options.storeOrigins ? [`--store-origins=${options.storeOrigins.join(',')}`] : []),
      ...(this.file.hasServices && !isVolatile ? SERVICES.map((name) => `--${name}`) : []),
    ]
    const state = isVolatile && file.generation > 0 ? { state: 'memory' as const } : {}
    const shards = this.shardsOf(file)
    const damage = storage === 'sqlite' && file.generation > 0 && { onDamage: 'halt' as const }
    const settings = { ...options, ...state, ...damage, consensus, storage, shards, data, flags }
    this.#processes = await startLocalCluster(
      cli,
      isVolatile ? all : planned(file.initial),
      settings,
      report,
    )
    if (this.#isStopped) return this.stop()
    const joining = planned(isVolatile ? [] : file.added).map((host) =>
      this.processes.add(host).catch((error: unknown) => report((error as Error).message)),
    )
    await Promise.all(joining)
  }

  async #setGate(isOpen: boolean): Promise<void> {
    this.#isGateOpen = isOpen
    await Promise.all(
      Object.keys(this.processes.states()).map((id) =>
        this.processes.order({ type: 'gate', isOpen }, id).catch(async (error: unknown) => {
          if (!isOpen) throw error
          // The host may be starting with a closed gate. The supervisor retries a failed restart.
          await this.processes.act('restart', id).catch(() => {})
        }),
      ),
    )
  }

  async #save(file: DemoFile): Promise<void> {
    await writeDemoFile(this.#path, file)
    this.file = file
  }
}
