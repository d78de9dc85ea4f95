// What the demo buttons of the console do. Actions run one at a time, with the credentials of the user who asked.
import { setTimeout as sleep } from 'node:timers/promises'
import { connectStore } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import type { ConnectOptions, KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import type { Log } from '@quorate/log'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import { storesAddress } from '../../client/addresses.ts'
import { choose, consensusChoices, storageChoices } from '../../host/choices.ts'
import { ROLLING_REPLICAS_MIN } from '../../host/storage-swap.ts'
import { TOPICS_PATH } from '../../server/topics/names.ts'
import type { HostAction, HostReady } from '../supervisor/local-cluster.ts'
import type { DemoCluster } from './demo-cluster.ts'
import type { DemoAction, DemoView, Parts, SwapResult } from './demo-view.ts'
import { PART_NAMES } from './part-names.ts'
import { loadSampleBlobs, loadSampleKeys, loadSampleTopic } from './sample-data.ts'
import { sampleSeats } from './sample-seats.ts'
import type { Traffic } from './sample-traffic.ts'
import { startTraffic } from './sample-traffic.ts'

type Connect = (options: ConnectOptions) => Promise<KvClient>

const ATTEMPTS = 5

/** The `authorization` header of a user; empty without users. */
export type Credentials = Readonly<Record<string, string>>

/** The controls of one demo. */
export class DemoActions {
  readonly #cluster: DemoCluster
  readonly #connectKv: Connect
  #step: string | undefined
  #lastSwap: SwapResult | undefined
  #swaps = 0
  #traffic: Traffic | undefined
  #isClosed = false

  constructor(cluster: DemoCluster, connectKv: Connect = connect) {
    this.#connectKv = connectKv
    this.#cluster = cluster
  }

  view(): DemoView {
    const { generation, hasServices } = this.#cluster.file
    const progress = {
      hasTraffic: this.#traffic !== undefined,
      step: this.#step,
      swaps: this.#swaps,
      lastSwap: this.#lastSwap,
    }
    return {
      ...this.#cluster.parts,
      hashShards: this.#cluster.hashShards,
      generation,
      hasServices,
      hosts: this.#cluster.processes.states(),
      ...progress,
    }
  }

  /** Runs a command such as `quorate kill`. */
  act(action: HostAction, id: string): Promise<void> {
    return this.#exclusively(() => this.#cluster.processes.act(action, id))
  }

  /**
   * Runs the action of a button.
   *
   * @throws QuorateError `CONFLICT` during another action, `INVALID_ARGUMENT`
   */
  run(request: DemoAction, user: Credentials): Promise<void> {
    return this.#exclusively(async () => {
      switch (request.action) {
        case 'kill':
        case 'restart':
        case 'pause':
        case 'resume':
          return this.#cluster.processes.act(request.action, request.host, { staysDown: true })
        case 'drain':
        case 'undrain':
          return this.#withClient(user, (kv) =>
            setDraining(kv, request.host, request.action === 'drain'),
          )
        case 'add':
          return this.#add(user)
        case 'load':
          this.#step = 'Loading sample data'
          return this.#withClient(user, loadSampleKeys)
        case 'enable-services':
          return this.#withoutTraffic(user, () => this.#enableServices(user))
        case 'swap':
          this.#lastSwap = await this.#swap(request, user)
          this.#swaps++
          return
        case 'start-traffic':
          return this.#startTraffic(user)
        case 'stop-traffic':
          return this.#stopTraffic()
        default:
          throw new QuorateError('INVALID_ARGUMENT', 'the demo has no such action: reload the page')
      }
    })
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#stopTraffic()
  }

  async #exclusively(action: () => Promise<void>): Promise<void> {
    if (this.#step !== undefined)
      throw new QuorateError(
        'CONFLICT',
        `the demo is busy (${this.#step}): retry when it has finished`,
      )
    this.#step = 'Working'
    await action().finally(() => (this.#step = undefined))
  }

  async #add(user: Credentials): Promise<void> {
    if ('authorization' in user)
      throw new QuorateError(
        'CONFLICT',
        'a host needs a token to join a cluster with users: run "quorate node --id NAME --join --token-file FILE"',
      )
    this.#step = 'Starting a host'
    await this.#cluster.add(await this.#members(user))
  }

  async #enableServices(user: Credentials): Promise<void> {
    this.#requireAllHosts()
    if (this.#cluster.file.storage === 'memory' && !(await this.#withClient(user, isReplicated)))
      throw new QuorateError(
        'CONFLICT',
        'restarting hosts in memory with fewer than three replicas would lose data: swap the storage first',
      )
    this.#step = 'Restarting the hosts with topics and blobs'
    await this.#cluster.enableServices()
    this.#step = 'Loading a topic and blobs'
    await retried(async () => {
      const log = await this.#connectLog(user)
      try {
        await loadSampleTopic(log)
      } finally {
        await log.close()
      }
    })
    await retried(() => loadSampleBlobs(this.#running()[0]?.dashboard ?? '', user))
  }

  async #swap(change: Partial<Parts>, user: Credentials): Promise<SwapResult> {
    this.#requireAllHosts()
    const map = await this.#withClient(user, (kv) => kv.admin.placement())
    // The command `quorate consensus` changes the algorithm without the demo.
    if (map.consensus !== undefined) await this.#cluster.recordAlgorithm(map.consensus)
    const from = this.#cluster.parts
    const { consensus, storage, partitioner } = { ...from, ...change }
    choose(consensusChoices, consensus, 'consensus')
    choose(PART_NAMES.partitioner, partitioner, 'partitioner')
    // Making a storage touches no file, but reports a missing driver while the cluster still serves.
    choose(
      storageChoices,
      storage,
      'storage',
    )({ directory: this.#cluster.directory, onDamage: 'halt' })
    const onStep = (step: string): void => void (this.#step = step)
    if (
      consensus !== from.consensus &&
      storage === from.storage &&
      partitioner === from.partitioner
    )
      return this.#withClient(user, (kv) =>
        this.#countingCalls(() => this.#cluster.swapConsensus(kv, consensus, onStep)),
      )
    const members = Object.keys(map.hosts)
    const foreign = members.find((id) => !Object.hasOwn(this.view().hosts, id))
    // Its clients could write after the backup.
    if (foreign !== undefined)
      throw new QuorateError(
        'CONFLICT',
        `the demo does not run host ${foreign}: drain and remove it before a swap`,
      )
    const isStorageOnly = consensus === from.consensus && partitioner === from.partitioner
    // A host that has left the cluster would never become ready.
    const areAllMembers = members.length === Object.keys(this.view().hosts).length
    if (isStorageOnly && areAllMembers && (await this.#withClient(user, isReplicated)))
      return this.#countingCalls(() => this.#cluster.swapStorage(storage, onStep))
    return this.#withoutTraffic(user, () =>
      this.#cluster.swap({ consensus, storage, partitioner }, onStep, members[0]),
    )
  }

  #countingCalls(swap: () => Promise<SwapResult>): Promise<SwapResult> {
    return this.#traffic?.during(swap) ?? swap()
  }

  #requireAllHosts(): void {
    for (const [id, state] of Object.entries(this.view().hosts))
      if (state !== 'running')
        throw new QuorateError(
          'CONFLICT',
          `host ${id} is ${state}: ${state === 'paused' ? 'resume' : 'start'} it first`,
        )
  }

  async #withoutTraffic<T>(user: Credentials, job: () => Promise<T>): Promise<T> {
    const hadTraffic = this.#traffic !== undefined
    await this.#stopTraffic()
    try {
      return await job()
    } finally {
      // If the traffic does not start again, its button shows that.
      if (hadTraffic) await this.#startTraffic(user).catch(() => {})
    }
  }

  async #startTraffic(user: Credentials): Promise<void> {
    if (this.#traffic !== undefined || this.#isClosed) return
    const kv = await this.#connect(user)
    const log = this.#cluster.file.hasServices
      ? await this.#connectLog(user).catch(() => undefined)
      : undefined
    const addresses = this.#cluster.running.map(({ clientAddress }) => clientAddress)
    const dialer = webSocketDialer({ headers: user })
    const seats = await connectStore(sampleSeats, addresses.map(storesAddress), { dialer }).catch(
      () => undefined,
    )
    this.#traffic = startTraffic(kv, log, seats)
    if (this.#isClosed) await this.#stopTraffic()
  }

  async #stopTraffic(): Promise<void> {
    const traffic = this.#traffic
    this.#traffic = undefined
    await traffic?.close()
  }

  #members(user: Credentials): Promise<readonly string[]> {
    return this.#withClient(user, async (kv) => Object.keys((await kv.admin.placement()).hosts))
  }

  async #withClient<T>(user: Credentials, job: (kv: KvClient) => Promise<T>): Promise<T> {
    const kv = await this.#connect(user)
    try {
      return await job(kv)
    } finally {
      await kv.close()
    }
  }

  #running(): readonly HostReady[] {
    const { running } = this.#cluster
    if (running.length > 0) return running
    throw new QuorateError('UNAVAILABLE', 'no host is running: start or resume the hosts first')
  }

  #connect(headers: Credentials): Promise<KvClient> {
    const addresses = this.#running().map(({ clientAddress }) => clientAddress)
    return this.#connectKv({ addresses, dialer: webSocketDialer({ headers }) })
  }

  #connectLog(headers: Credentials): Promise<Log> {
    const addresses = this.#running().map(
      ({ clientAddress }) => new URL(TOPICS_PATH, clientAddress).href,
    )
    return connectLog({ addresses, dialer: webSocketDialer({ headers }) })
  }
}

/** Whether every shard, topic and custom store keeps its quorum while one host is empty. */
async function isReplicated(kv: KvClient): Promise<boolean> {
  const [{ shards }, { sets = [] }] = await Promise.all([kv.admin.placement(), kv.status()])
  const counts = [
    ...shards.map(({ voters }) => voters.length),
    ...sets.map(({ replicas }) => replicas),
  ]
  return counts.every((count) => count >= ROLLING_REPLICAS_MIN)
}

async function setDraining(kv: KvClient, host: string, isDraining: boolean): Promise<void> {
  const {
    hosts,
    shards,
    replicationFactor = shards[0]?.voters.length ?? 1,
  } = await kv.admin.placement()
  if (!Object.hasOwn(hosts, host))
    throw new QuorateError('INVALID_ARGUMENT', `the cluster has no host ${JSON.stringify(host)}`)
  const others = Object.keys(hosts).filter((id) => id !== host && hosts[id] === 'active')
  if (isDraining && others.length < replicationFactor)
    throw new QuorateError(
      'CONFLICT',
      `no other host can take over the replicas of ${host}: add a host first`,
    )
  await (isDraining ? kv.admin.drain(host) : kv.admin.join(host))
}

/** Restarted hosts take a moment to register their services. */
async function retried(job: () => Promise<void>): Promise<void> {
  for (let attempt = 1; ; attempt++, await sleep(1_000)) {
    try {
      return await job()
    } catch (error) {
      if (attempt === ATTEMPTS) throw error
    }
  }
}
