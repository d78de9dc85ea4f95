// Carries out a schedule under load. Steps overlap with the moves of earlier steps; only before a disk is lost does the
// operator wait until `status` reports full redundancy.
import type { NodeId } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { KvClient, ShardMap } from '@quorate/kv'
import { assert } from 'vitest'
import type { Driver, Workload } from './driver.ts'
import { pause, withClient } from './driver.ts'
import type { Mistake, Schedule, Step } from './schedule.ts'
import { ALL_HOSTS, REPLICAS } from './schedule.ts'

const POLL_MS = 250
/** Longer than an election and the wait for connected peers, so that a wrong quorum has time to form. */
const EXPOSURE_MS = 4_000
/** Ends a step that hangs. */
const STEP_MS = 90_000

/** Starts the initial members, and waits for full redundancy. */
export async function startCluster(driver: Driver, initial: readonly NodeId[]): Promise<void> {
  const operator = new Operator(driver, initial)
  await operator.start(initial)
  await operator.settle()
}

/** Runs a schedule, and resolves with the last members; throws if a step neither works nor is refused, or if a workload sees a wrong answer. */
export async function runSchedule(
  driver: Driver,
  schedule: Schedule,
  workloads: readonly Workload[],
  signal?: AbortSignal,
): Promise<readonly NodeId[]> {
  const operator = new Operator(driver, schedule.initial)
  const stop = new AbortController()
  const load = Promise.all(
    workloads.flatMap((workload) =>
      ALL_HOSTS.map((host) => keepBusy(driver, workload, host, stop.signal)),
    ),
  )
  const done = [`seed ${schedule.seed}, initial members ${schedule.initial.join()}`]
  async function operate(): Promise<void> {
    await startCluster(driver, schedule.initial)
    for (const step of schedule.steps) {
      done.push(`${Math.round(driver.clock.now())} ms ${JSON.stringify(step)}`)
      await operator.perform(step)
    }
    await operator.outlastDiskFaults()
    await operator.settle()
    stop.abort()
    await load
    for (const workload of workloads) await workload.verify(driver, operator.members)
  }
  const aborted = new Promise((_, reject) =>
    signal?.addEventListener('abort', () => reject(signal.reason as Error)),
  )
  try {
    await Promise.race([Promise.all([operate(), load]), aborted])
    return operator.members
  } catch (cause) {
    throw new Error([String(cause), ...done, driver.logs()].join('\n'), { cause })
  } finally {
    stop.abort()
  }
}

async function keepBusy(
  driver: Driver,
  workload: Workload,
  host: NodeId,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    if (['starting', 'running'].includes(driver.state(host))) {
      await workload.request(driver, host).catch((error: unknown) => {
        if (!isQuorateError(error)) throw error
      })
    }
    await pause(driver, workload.pauseMs)
  }
}

class Operator {
  members: readonly NodeId[]
  readonly #driver: Driver
  readonly #initial: readonly NodeId[]
  #factor = REPLICAS
  #disksWellAtMs = 0

  constructor(driver: Driver, initial: readonly NodeId[]) {
    this.#driver = driver
    this.#initial = initial
    this.members = initial
  }

  async perform(step: Step): Promise<void> {
    switch (step.type) {
      case 'join':
        return this.#join(step.host)
      case 'remove':
        return this.#remove(step.host, step.isDead)
      case 'restart':
        for (const host of step.hosts) await this.#driver.kill(host)
        await pause(this.#driver, step.downMs)
        return this.start(step.hosts)
      case 'wipe':
      case 'vanish':
        await this.settle()
        if (step.type === 'vanish') await this.#driver.vanish?.(step.host)
        await this.#wipe(step.host)
        return this.start([step.host])
      case 'wipe-beside-laggard':
        return this.#wipeBesideLaggard(step.host, step.laggard)
      case 'misconfigure':
        if (step.isWiped) await this.settle().then(() => this.#wipe(step.host))
        await this.#expose(step.host, step.mistake)
        return this.start([step.host])
      case 'start-removed':
        return this.#expose(step.host)
      case 'cancel-drain':
        await this.#order(({ admin }) => admin.drain(step.host))
        await pause(this.#driver, 1_000)
        return this.#order(({ admin }) => admin.join(step.host))
      case 'leave-undrained':
        return this.#leaveUndrained(step.host)
      case 'replicas':
        this.#factor = step.factor
        return this.#order(({ admin }) => admin.setReplicas(step.factor))
      case 'slow-disk':
      case 'hang-disk':
        if (this.#driver.disturbDisk === undefined)
          throw new Error('this driver has no disk faults')
        this.#driver.disturbDisk(step)
        this.#disksWellAtMs = Math.max(this.#disksWellAtMs, this.#driver.clock.now() + step.forMs)
        return pause(this.#driver, step.leadMs)
    }
  }

  /** Waits until all disks work, and the hosts that have failed run again. */
  async outlastDiskFaults(): Promise<void> {
    const leftMs = this.#disksWellAtMs - this.#driver.clock.now()
    if (leftMs > 0) await pause(this.#driver, leftMs)
    await this.#running(this.members)
  }

  /** Starts hosts with their usual commands, and waits until all members run. */
  async start(hosts: readonly NodeId[]): Promise<void> {
    for (const host of hosts) this.#driver.start(host)
    await this.#running(this.members)
  }

  #running(hosts: readonly NodeId[]): Promise<void> {
    return this.#until(() => {
      const waiting = hosts.filter((host) => this.#driver.state(host) !== 'running')
      return Promise.resolve(waiting.length === 0 || `${waiting.join()} must start`)
    })
  }

  /** Waits until exactly the members are in the cluster, nothing moves, and every group has all of its voters. */
  settle(): Promise<void> {
    const { length } = this.members
    // Below the replication factor, shards grow only to odd sizes.
    const copies = length >= this.#factor ? this.#factor : length - 1 + (length % 2)
    return this.#poll(async (client) => {
      const placement = await client.admin.placement()
      const { hosts, shards, map } = placement
      const isPlaced =
        Object.keys(hosts).join() === this.members.toSorted().join() &&
        map?.move === undefined &&
        shards.every(({ voters, move }) => move === undefined && voters.length === copies)
      if (!isPlaced) return `the placement must settle: ${JSON.stringify(placement)}`
      const status = await client.status()
      const isRedundant = (status.failuresTolerated ?? -1) >= Math.floor((copies - 1) / 2)
      return isRedundant || `all replicas must catch up: ${JSON.stringify(status)}`
    })
  }

  async #join(host: NodeId): Promise<void> {
    if (this.#initial.length < 3 && !this.#driver.disablesBootstrap) {
      this.#driver.disablesBootstrap = true
      await this.perform({ type: 'restart', hosts: this.#initial, downMs: 0 })
    }
    await this.#wipe(host)
    // No host dials a removed host, so the command of an initial member is not enough to add it again.
    const wasInitial = this.#initial.includes(host)
    if (wasInitial) await this.#expose(host).then(() => this.#wipe(host))
    this.members = [...this.members, host]
    this.#driver.start(host, wasInitial ? 'join' : undefined)
    await this.#running(this.members)
    await this.#poll(
      async ({ admin }) => host in (await admin.placement()).hosts || `${host} must join`,
    )
  }

  async #remove(host: NodeId, isDead: boolean): Promise<void> {
    if (isDead) await this.settle().then(() => this.#driver.kill(host))
    this.members = this.members.filter((id) => id !== host)
    await this.#order(({ admin }) => admin.drain(host))
    await this.#poll(async ({ admin }) => {
      const placement = await admin.placement()
      if (holdsReplicas(placement, host)) return `${host} must drain: ${JSON.stringify(placement)}`
      return (
        !(host in placement.hosts) ||
        (await this.#driver.leave(host, this.members)) ||
        `${host} must leave`
      )
    })
    await this.#driver.kill(host)
  }

  async #leaveUndrained(host: NodeId): Promise<void> {
    await this.#order(async ({ admin }) => {
      // Only a new move could take the last replica away while the request is in flight.
      await admin.pause()
      const { shards } = await admin.placement()
      if (shards.some(({ voters, move }) => move === undefined && voters.includes(host))) {
        assert.isFalse(
          await this.#driver.leave(host, this.members),
          `${host} has left with replicas`,
        )
      }
      await admin.resume()
    })
  }

  /** The empty host and the laggard are a majority that lacks acknowledged writes; the other hosts return later. */
  async #wipeBesideLaggard(host: NodeId, laggard: NodeId): Promise<void> {
    await this.settle()
    await this.#driver.kill(laggard)
    await pause(this.#driver, EXPOSURE_MS)
    const others = this.members.filter((id) => id !== host && id !== laggard)
    for (const id of others) await this.#driver.kill(id)
    await this.#wipe(host)
    this.#driver.start(laggard)
    this.#driver.start(host)
    await pause(this.#driver, EXPOSURE_MS)
    await this.start(others)
  }

  /** Runs a host that should not run like this. It may refuse or serve; the workloads check its answers. */
  async #expose(host: NodeId, mistake?: Mistake): Promise<void> {
    await this.#driver.kill(host)
    this.#driver.start(host, mistake)
    for (let ms = 0; ms < EXPOSURE_MS && this.#driver.state(host) !== 'refused'; ms += POLL_MS) {
      await pause(this.#driver, POLL_MS)
    }
    await this.#driver.kill(host)
  }

  async #wipe(host: NodeId): Promise<void> {
    await this.#driver.kill(host)
    await this.#driver.wipe(host)
  }

  /** Restarts members that have exited, as systemd does. */
  #supervise(): void {
    for (const host of this.members) {
      const state = this.#driver.state(host)
      if (state === 'unavailable') this.#driver.start(host)
      assert.notEqual(state, 'refused', `${host} is refused with its usual command`)
    }
  }

  #order(work: (client: KvClient) => Promise<unknown>): Promise<void> {
    return this.#poll((client) => work(client).then(() => true))
  }

  #poll(check: (client: KvClient) => Promise<true | string>): Promise<void> {
    return this.#until(() => withClient(this.#driver, this.members, check))
  }

  /** Retries until `check` returns `true` instead of what is still missing. */
  async #until(check: () => Promise<true | string>): Promise<void> {
    const deadline = this.#driver.clock.now() + (this.#driver.stepMs ?? STEP_MS)
    for (;;) {
      this.#supervise()
      const missing = await check().catch((error: unknown) => {
        if (!isQuorateError(error)) throw error
        return `${error.code}: ${error.message}`
      })
      if (missing === true) return
      if (this.#driver.clock.now() > deadline) throw new Error(`the step hangs: ${missing}`)
      await pause(this.#driver, POLL_MS)
    }
  }
}

function holdsReplicas({ shards, map }: ShardMap, host: NodeId): boolean {
  const groups = [...shards, { voters: map?.hosts ?? [], move: map?.move }]
  return groups.some(({ voters, move }) => [...voters, ...(move?.to ?? [])].includes(host))
}
