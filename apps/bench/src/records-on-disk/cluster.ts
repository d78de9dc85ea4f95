// Times the maintenance of three hosts, while a remote client in this process writes at a fixed rate.
import assert from 'node:assert/strict'
import { cpSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createRandom } from '@quorate/core'
import { connectStore } from 'quorate'
import { HOSTS, SLOW } from '../custom-store/processes.ts'
import { round } from '../record.ts'
import { FILL_HEAP_MIB, checkTotal, diskMiB, fillOnce } from './files.ts'
import type { Settings, Status } from './host.ts'
import { sampleMemory, startWrites } from './observe.ts'
import { HostProcess, MIB, progress, withDeadline } from './process.ts'
import { SHARDS, edit, inParallel, keyOf, newTally, ticketsOf, verify } from './tickets.ts'
import type { Tally, Tickets } from './tickets.ts'

export const STEPS = ['rebuild', 'reshard', 'migration', 'backup'] as const
const HEAP_MIB = 256
const STEADY_MS = 5_000

interface Plan {
  readonly steps: readonly (typeof STEPS)[number][]
  readonly rate: number
  /** The first of six ports. */
  readonly port: number
}

function hostsOf(settings: Settings, port: number, heapMiB: number): HostProcess[] {
  const peers = Object.fromEntries(HOSTS.map((id, at) => [id, `ws://127.0.0.1:${port + at}`]))
  return HOSTS.map((id, at) => {
    const member = { id, peers, clients: port + HOSTS.length + at }
    return new HostProcess({ ...settings, data: join(settings.data, id), member }, heapMiB)
  })
}

export function fillCluster(settings: Settings, port: number): Promise<void> {
  return fillOnce(settings, hostsOf(settings, port, FILL_HEAP_MIB))
}

/** Polls until all shards have all replicas, and the condition holds. */
async function until(host: HostProcess, isDone: (status: Status) => boolean): Promise<void> {
  for (let poll = 1; host.isRunning; poll++) {
    const status = await host.ask('status').catch((error: Error) => progress(error.message))
    if (status) {
      const { shards, reshard, underReplicated, unavailable, store } = status
      if (underReplicated.length + unavailable.length === 0 && isDone(status)) return
      const { records, problems } = store ?? {}
      const shown = { shards, reshard, underReplicated, unavailable, records, problems }
      if (poll % 20 === 0) progress(JSON.stringify(shown))
    }
    await sleep(500)
  }
  throw new Error(`host ${host.name} has ended`)
}

/** Runs on a copy of the filled directories, because a reshard and a migration cannot be repeated. */
export async function measureCluster(
  filled: Settings,
  { steps, rate, port }: Plan,
  scratch: string,
): Promise<Record<string, object>> {
  const { records, seed, timeoutMs } = filled
  const [data, file] = [join(scratch, 'cluster'), join(scratch, 'backup.qbk')]
  progress(`copying ${filled.data}`)
  cpSync(filled.data, data, { recursive: true })
  const hosts = hostsOf({ ...filled, data }, port, HEAP_MIB)
  const [a, , c] = hosts as [HostProcess, HostProcess, HostProcess]
  const death = new Promise<never>((_, reject) => hosts.forEach((host) => (host.onDeath = reject)))
  let version = 1
  const start = (host: HostProcess) => host.start(version).then(() => host.ask('ready'))
  await Promise.race([death, Promise.all(hosts.map(start))])
  const addresses = hosts.map((_, at) => `ws://127.0.0.1:${port + HOSTS.length + at}`)
  const client = await connectStore(ticketsOf(1), addresses)
  const patient: Tickets = (n) => client.key(keyOf(n), SLOW)
  const random = createRandom(seed)
  const rows: Record<string, object> = {}

  /** The writes have the default timeout, and go to records with even numbers. */
  async function timed(name: string, step: () => Promise<unknown>): Promise<void> {
    progress(`${name} begins`)
    const [tally, memory, beganMs] = [newTally(), sampleMemory(hosts), performance.now()]
    const endWrites = startWrites(rate, () =>
      edit((n) => client.key(keyOf(n)), tally, 2 * random.below(records >> 1)),
    )
    try {
      await withDeadline(name, timeoutMs, Promise.race([death, step()]))
    } finally {
      const seconds = round((performance.now() - beganMs) / 1_000)
      memory.stop()
      rows[name] = { seconds, ...memory.peaks, ...(await endWrites()) }
      progress(`${name} so far: ${JSON.stringify(rows[name])}`)
    }
    // A restore discards the writes that precede it.
    if (name === 'restore') for (const counter of tally.counters.values()) counter.min = 0
    await Promise.race([death, verify(patient, tally).then(() => checkTotal(a))])
    rows[name] = { ...rows[name], diskMiB: Math.max(...hosts.map(diskMiB)) }
    progress(`${name} is complete and verified`)
  }

  async function editOdd(): Promise<Tally> {
    const tally = newTally()
    await inParallel(500, (at) => edit(patient, tally, 2 * at + 1))
    return tally
  }

  const actions: Record<Plan['steps'][number], () => Promise<void>> = {
    async rebuild() {
      await c.kill()
      rmSync(c.settings.data, { recursive: true })
      await timed('rebuild', () => start(c).then(() => until(a, () => true)))
    },
    reshard: () =>
      timed('reshard', async () => {
        await a.ask('reshard', 2 * SHARDS)
        await until(a, ({ shards, reshard }) => shards === 2 * SHARDS && reshard === undefined)
      }),
    migration: () =>
      timed('migration', async () => {
        version = 2
        for (const host of hosts) {
          await host.stop().then(() => start(host))
          progress(`host ${host.name} is ready with version 2`)
        }
        await until(a, ({ store }) => {
          const { total, migrating, failed = 0 } = store?.records ?? {}
          assert(failed === 0, `the migration has failed for ${failed} records`)
          return total === records && migrating === 0 && store!.shards.every((s) => s.version === 2)
        })
      }),
    async backup() {
      const backedUp = await editOdd()
      await timed('backup', () => a.ask('backup', file))
      progress(`the backup has ${round(statSync(file).size / MIB)} MiB`)
      await editOdd()
      await timed('restore', async () => {
        await a.ask('restore', file)
        for (const host of hosts) await host.ask('ready')
      })
      await verify(patient, backedUp)
    },
  }
  try {
    await timed('steady', () => sleep(STEADY_MS))
    for (const step of steps) await actions[step]()
  } finally {
    await client.close()
  }
  return rows
}
