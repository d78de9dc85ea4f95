// The changing cluster of a demo: it gains hosts and services, and swaps its algorithm or storage while it serves.
// Any other swap replaces it with a new cluster on the same ports.
import { existsSync, rmSync } from 'node:fs'
import { copyFile, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { isOneOfFew } from '@quorate/runtime/internal'
import type { ClusterOptions } from '../../config/host-options.ts'
import { isUsed } from '../../host/storage-pairing.ts'
import { namesToSetAside } from '../../host/storage-swap.ts'
import { hostFilePath } from '../../membership/host-table.ts'
import type { History } from '../../server/console/view.ts'
import type { HostReady, LocalCluster, PlannedHost } from '../supervisor/local-cluster.ts'
import { checkPorts, planHosts, startLocalCluster } from '../supervisor/local-cluster.ts'
import type { DemoFile, HostPlace } from './demo-file.ts'
import {
  HOSTS_MAX,
  afterStop,
  demoFilePath,
  directoryOf,
  placeOf,
  readDemoFile,
  writeDemoFile,
} from './demo-file.ts'
import type { Parts, SwapResult } from './demo-view.ts'
import { untilConsensus } from './swap-consensus.ts'
import { withSwap } from './swap-history.ts'

const BACKUP = 'previous.backup'
/** For a demo that was started with `--shards auto`. */
const HASH_SHARDS = 16
/** Time for the requests that the console's proxy has already routed to a host. */
const DRAIN_MS = 300
const SERVICES = ['topics', 'blobs']

/** What a demo is started with. */
export interface DemoContext {
  /** The program of a host. */
  readonly cli: string
  readonly options: ClusterOptions & { readonly nodes: number; readonly port: number }
  readonly layout: string
  report(line: string): void
}

/** The calls that reach ports, processes and the demo's file. */
export interface DemoSystem {
  readonly checkPorts: typeof checkPorts
  readonly startLocalCluster: typeof startLocalCluster
  readonly writeDemoFile: typeof writeDemoFile
}

/** The caller runs one change at a time; only `stop` may overlap with one. */
export class DemoCluster {
  file: DemoFile
  readonly #context: DemoContext
  readonly #system: DemoSystem
  readonly #path: string
  #processes: LocalCluster | undefined
  /** What hosts start with. It is ahead of `file` until a new cluster is committed. */
  #launched: DemoFile
  /** The host that a rolling restart has taken out of service. */
  #restarting: string | undefined
  #isGateOpen = true
  #isStopped = false

  constructor(
    context: DemoContext,
    system: DemoSystem = { checkPorts, startLocalCluster, writeDemoFile },
  ) {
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
    this.#launched = this.file
    this.#context = context
    this.#system = system
    this.#path = demoFilePath(options.data)
  }

  get processes(): LocalCluster {
    if (this.#processes === undefined) throw new QuorateError('CLOSED', 'the demo has not started')
    return this.#processes
  }

  /** The hosts that are not paused, stopped or restarting. */
  get running(): readonly HostReady[] {
    const states = this.processes.states()
    return this.processes.ready.filter(
      ({ id }) => states[id] === 'running' && id !== this.#restarting,
    )
  }

  /** Where the current hosts keep their data. */
  get directory(): string {
    return directoryOf(this.#context.options.data, this.file.generation)
  }

  get parts(): Parts {
    const { consensus, algorithm, storage } = this.file
    return {
      consensus: algorithm ?? consensus,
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
    if (saved?.layout === layout) this.file = afterStop(saved)
    if (this.file.swapped !== undefined)
      report('a storage swap was interrupted: repeat it in the console')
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
    await this.#system.checkPorts([host], bind)
    // Recorded first: the host may get replicas before it reports that it is ready.
    await this.#save({ ...this.file, added: [...new Set([...this.file.added, host.id])] })
    await this.processes.add(host)
  }

  /** Turns on topics and blobs with a rolling restart. */
  async enableServices(): Promise<void> {
    if (this.file.storage === 'memory') await this.#untilReady()
    await this.#save({ ...this.file, hasServices: true })
    for (const id of this.#ids) {
      await this.processes.act('restart', id)
      if (placeOf(this.file, id).storage === 'memory') await this.#untilReady()
    }
  }

  /** Records the algorithm that the running cluster has been told to use. */
  async recordAlgorithm(algorithm: string): Promise<void> {
    if (algorithm !== this.parts.consensus) await this.#save({ ...this.file, algorithm })
  }

  /** Changes the algorithm of every group, while clients keep working. No host restarts. */
  async swapConsensus(
    kv: KvClient,
    name: string,
    onStep: (step: string) => void,
  ): Promise<SwapResult> {
    const from = this.parts
    await kv.admin.setConsensus(name)
    await this.recordAlgorithm(name)
    await untilConsensus(kv, name, onStep)
    return { ...(await this.#markLiveSwap(from)), oldDirectories: [], newDirectory: this.directory }
  }

  /**
   * Restarts one host at a time with an empty storage, while clients keep working. Every shard must have three replicas.
   * After a failure the cluster serves with mixed storages, and the swap can be repeated.
   */
  async swapStorage(storage: string, onStep: (step: string) => void): Promise<SwapResult> {
    const [from, oldDirectories] = [this.parts, this.#hostDirectories()]
    onStep('Checking the hosts')
    await this.#untilReady()
    const { generation, directory } = await this.#newGeneration()
    // The old directories become stale, so only a backup outlives a cluster in memory.
    const backup = storage === 'memory' ? join(directory, BACKUP) : undefined
    if (backup !== undefined) await this.processes.order({ type: 'backup', file: backup })
    for (const [at, id] of this.#ids.entries()) {
      onStep(`Swapping host ${id} (${at + 1} of ${this.#ids.length})`)
      await this.#swapHost(id, { storage, generation }).catch((cause: Error) => {
        const message = `the swap stopped at host ${id} (${cause.message}); the other hosts have all data: repeat the swap`
        throw new QuorateError('UNAVAILABLE', message, { cause })
      })
    }
    await this.#save({ ...this.file, storage, generation, swapped: undefined })
    return { ...(await this.#markLiveSwap(from)), oldDirectories, newDirectory: directory, backup }
  }

  async #markLiveSwap(from: Parts): Promise<Pick<SwapResult, 'from' | 'to' | 'isRolling'>> {
    const swap = { from, to: this.parts, isRolling: true }
    const reply = await this.processes.order({ type: 'history' }).catch(() => undefined)
    await this.#passOn(reply?.history && withSwap(reply.history, swap))
    return swap
  }

  async #swapHost(id: string, place: HostPlace): Promise<void> {
    const before = this.file
    const table = (at: HostPlace): string => hostFilePath(this.#directoryOf(at), id)
    await copyFile(table(placeOf(before, id)), table(place))
    // Recorded first: once the host has caught up, its peers refuse its old directory.
    await this.#save({ ...before, swapped: { ...before.swapped, [id]: place } })
    this.#restarting = id
    try {
      await sleep(DRAIN_MS)
      await this.processes.act('restart', id).catch(async (error: unknown) => {
        // The new storage has not started, so the supervisor's next attempt can use the old one.
        await this.#save(before)
        throw error
      })
      await this.#untilReady()
    } finally {
      this.#restarting = undefined
    }
  }

  async #untilReady(): Promise<void> {
    for (const id of this.#ids) await this.processes.order({ type: 'ready' }, id)
  }

  get #ids(): readonly string[] {
    return Object.keys(this.processes.states())
  }

  #directoryOf({ generation }: HostPlace): string {
    return directoryOf(this.#context.options.data, generation)
  }

  #hostDirectories(): readonly string[] {
    return this.#ids.flatMap((id) => {
      const directory = this.#directoryOf(placeOf(this.file, id))
      return namesToSetAside(directory, id).map((name) => join(directory, name))
    })
  }

  /** Creates a directory that no host has used. */
  async #newGeneration(): Promise<{ generation: number; directory: string }> {
    const { data } = this.#context.options
    let generation = this.file.generation + 1
    while (existsSync(directoryOf(data, generation))) generation++
    const directory = directoryOf(data, generation)
    await mkdir(directory, { recursive: true, mode: 0o700 })
    return { generation, directory }
  }

  /**
   * Carries the data over to a new cluster. Clients are refused from before the backup until after the commit, so no
   * acknowledged write is left behind. After a failure the previous cluster serves again.
   *
   * @param member - the host that takes the backup, by default the first; it must not have left the cluster
   */
  async swap(to: Parts, onStep: (step: string) => void, member?: string): Promise<SwapResult> {
    const [old, oldDirectories] = [this.file, this.#hostDirectories()]
    const swap = { from: this.parts, to, isRolling: false }
    const { generation, directory } = await this.#newGeneration()
    const backup = join(directory, BACKUP)
    const hosts = { initial: this.#ids, added: [], swapped: undefined }
    const next = { ...old, ...to, ...hosts, generation, algorithm: undefined }
    await this.#system.writeDemoFile(join(directory, 'previous-demo.json'), old)
    try {
      onStep('Backing up the data')
      await this.#setGate(false)
      const { history } = await this.processes.order({ type: 'backup', file: backup }, member)
      try {
        onStep('Starting the new cluster')
        await this.#launch(next)
        onStep('Restoring the data')
        await this.processes.order({ type: 'restore', file: backup })
        await this.#save(next)
        await this.#passOn(history && withSwap(history, swap))
      } catch (cause) {
        onStep('Returning to the previous cluster')
        const outcome = await this.#rollBack(afterStop(old), backup)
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
    return { ...swap, oldDirectories, newDirectory: directory, backup }
  }

  /** A host that fails here copies the history from a peer when it restarts. */
  async #passOn(history: History | undefined): Promise<void> {
    if (history === undefined) return
    await Promise.allSettled(
      this.#ids.map((id) => this.processes.order({ type: 'inherit', history }, id)),
    )
  }

  async #rollBack(old: DemoFile, backup: string): Promise<string> {
    try {
      // A commit can fail after its rename. The next start would then drop all writes from now on.
      const saved = await readDemoFile(this.#path)
      if (saved !== undefined && saved.generation !== old.generation) await this.#save(old)
      this.file = old
      await this.#launch(old)
      if (old.storage === 'memory') await this.processes.order({ type: 'restore', file: backup })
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
    this.#launched = file
    const { consensus, storage } = file
    const data = directoryOf(options.data, file.generation)
    const planned = (ids: readonly string[]): PlannedHost[] =>
      planHosts(HOSTS_MAX, options.port).filter(({ id }) => ids.includes(id))
    const all = planned([...file.initial, ...file.added])
    await this.#system.checkPorts(all, options.bind)
    if (storage === 'memory')
      await Promise.all(all.map(({ id }) => rm(hostFilePath(data, id), { force: true })))
    const flags = (id: string): string[] => [
      `--demo-gate=${this.#isGateOpen ? 'open' : 'closed'}`,
      ...(options.stores ?? []).map((path) => `--stores=${path}`),
      ...(options.storeOrigins ? [`--store-origins=${options.storeOrigins.join(',')}`] : []),
      ...(this.#launched.hasServices ? SERVICES.map((name) => `--${name}`) : []),
      ...(this.#launched.swapped?.[id] ? ['--rejoin'] : []),
      ...(this.#isOutgrown(id) ? ['--no-bootstrap'] : []),
    ]
    const prepare = (id: string): Partial<ClusterOptions> => this.#prepare(id)
    const shards = this.shardsOf(file)
    const settings = { ...options, consensus, storage, shards, data, flags, prepare }
    this.#processes = await this.#system.startLocalCluster(
      cli,
      planned(file.initial),
      settings,
      report,
    )
    if (this.#isStopped) return this.stop()
    const joining = planned(file.added).map((host) =>
      this.processes.add(host).catch((error: unknown) => report((error as Error).message)),
    )
    await Promise.all(joining)
  }

  /** A cluster in memory is created anew at each start of the demo, and its hosts restart with `--rejoin`. */
  #isOutgrown(id: string): boolean {
    const { initial, added } = this.#launched
    const isDurable = placeOf(this.#launched, id).storage !== 'memory'
    return isDurable && added.length > 0 && isOneOfFew(id, initial)
  }

  #prepare(id: string): Partial<ClusterOptions> {
    const place = placeOf(this.#launched, id)
    const { storage, generation } = place
    const data = this.#directoryOf(place)
    // These files belong to a log that ended with the host's last process.
    if (storage === 'memory' && this.#launched.hasServices && !isUsed(join(data, id)))
      for (const path of [join(data, `${id}.topics`), join(data, id, 'blobs')])
        rmSync(path, { recursive: true, force: true })
    return {
      storage,
      data,
      // The demo's flags were given for its first storage.
      ...(generation > 0 && storage === 'memory' && { state: 'memory', records: 'memory' }),
      ...(generation > 0 && storage === 'sqlite' && { onDamage: 'halt' }),
    }
  }

  async #setGate(isOpen: boolean): Promise<void> {
    this.#isGateOpen = isOpen
    await Promise.all(
      this.#ids.map((id) =>
        this.processes.order({ type: 'gate', isOpen }, id).catch(async (error: unknown) => {
          if (!isOpen) throw error
          // The host may be starting with a closed gate. The supervisor retries a failed restart.
          await this.processes.act('restart', id).catch(() => {})
        }),
      ),
    )
  }

  async #save(file: DemoFile): Promise<void> {
    await this.#system.writeDemoFile(this.#path, file)
    this.file = file
    this.#launched = file
  }
}
