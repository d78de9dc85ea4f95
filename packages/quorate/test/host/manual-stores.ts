// Embedded stores on a manual clock, with disks that survive a restart and can pause or fail.
import { createRandom, silentLogger } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import type { MemoryDisk } from '@quorate/storage-memory'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import type { HostStorage } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { onTestFinished } from 'vitest'
import { loadClients } from '../../src/client/connect.ts'
import type { RunningStore, StoreOptions } from '../../src/index.ts'
import { openStore } from '../../src/index.ts'

/** Each write of the log completes only after `gate`, and fails with it. */
export function gated(
  storage: HostStorage,
  gate: (group: string) => Promise<void> | undefined,
): HostStorage {
  const logOf = storage.group.bind(storage)
  storage.group = (...given) => {
    const log = logOf(...given)
    const write = log.write.bind(log)
    log.write = (batch) => write(batch).then(() => gate(given[0]))
    return log
  }
  return storage
}

/** `openStore` loads its code in real time, during which a manual clock must not advance. */
async function untilHostCodeLoaded(): Promise<void> {
  await import('../../src/host/start-embedded.ts')
  await loadClients()
  // The same import of `openStore` may have been requested just after that one, but not after this one.
  await loadClients()
}

export function manualStores(members: readonly string[]) {
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const disks = new Map<string, MemoryDisk>()
  const gates = new Map<string, Promise<void>>()
  const stores = new Map<string, RunningStore>()
  let starts = 0
  /** Advances the clock until a task has ended. */
  const run = async <T>(task: Promise<T>): Promise<T> => {
    const ended = task.then(
      () => true,
      () => true,
    )
    await untilHostCodeLoaded()
    for (let step = 0; !(await Promise.race([ended, clock.settle()])); step++) {
      if (step > 1_200) throw new Error('the task has not ended within a simulated minute')
      await clock.advance(50)
    }
    return task
  }
  /** Starts or restarts a host. */
  const start = async (id: string, options: StoreOptions = {}): Promise<RunningStore> => {
    await run(stores.get(id)?.close() ?? Promise.resolve())
    const disk = disks.get(id) ?? memoryDisk()
    disks.set(id, disk)
    const store = await run(
      openStore({
        id,
        storage: gated(memoryStorage({ disk }), () => gates.get(id)),
        transport: network.transport(),
        partitioner: hashRing({ members, shards: 2, replicas: Math.min(3, members.length) }),
        ...options,
        host: { clock, logger: silentLogger, random: createRandom(++starts), ...options.host },
      }),
    )
    stores.set(id, store)
    return store
  }
  const startAll = async (options?: StoreOptions): Promise<void> => {
    for (const id of members) await start(id, options)
    await run(Promise.all([...stores.values()].map((store) => store.ready())))
  }
  onTestFinished(async () => {
    await run(Promise.all([...stores.values()].map((store) => store.close())))
  })
  return { clock, network, disks, gates, run, start, startAll, on: (id: string) => stores.get(id)! }
}
