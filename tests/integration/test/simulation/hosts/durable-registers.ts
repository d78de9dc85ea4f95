// The simulator's registers as a durable state machine: one file, replaced by each flush and after some commands.
import type { DurableStateMachine } from '@quorate/core'
import { ByteReader, ByteWriter } from '@quorate/core'
import type { MachineFiles } from '@quorate/sim'
import { registerMap } from '@quorate/sim'

/** How often state machines were called, and how often they started from a file. */
export type Counts = Record<'flush' | 'snapshot' | 'restore' | 'recovered', number>

export const noCounts = (): Counts => ({ flush: 0, snapshot: 0, restore: 0, recovered: 0 })

/** `unsynced`: a flush does not sync the directory. `stale-index`: commands are saved under an earlier index. */
export type Defect = 'unsynced' | 'stale-index'

export async function durableRegisters(
  { fs, pace }: MachineFiles,
  group: string,
  counts: Counts,
  defect?: Defect,
): Promise<DurableStateMachine> {
  const state = registerMap()
  const has = (name: string): boolean => fs.readdir('/').includes(name)
  let appliedIndex = 0
  await pace('read')
  if (has(group)) {
    const file = fs.open(`/${group}`, 'r')
    const bytes = new Uint8Array(file.size())
    file.read(bytes, 0)
    file.close()
    appliedIndex = new ByteReader(bytes).uint53()
    await state.restore(
      (async function* () {
        yield bytes.subarray(8)
      })(),
    )
    counts.recovered++
  }
  let saved = Promise.resolve()
  const save = (index: number): Promise<void> => {
    const writer = new ByteWriter()
    writer.uint53(index)
    for (const chunk of state.snapshot() as Iterable<Uint8Array>) writer.raw(chunk)
    saved = saved.then(async () => {
      await pace('write')
      if (has(`${group}.new`)) fs.unlink(`/${group}.new`)
      const file = fs.open(`/${group}.new`, 'wx+')
      file.writev([writer.finish()], 0)
      await pace('sync')
      file.sync()
      file.close()
      fs.rename(`/${group}.new`, `/${group}`)
      await pace('sync')
      if (defect !== 'unsynced') fs.syncDir('/')
    })
    return saved
  }
  let running: string | undefined
  const alone = async (name: keyof Counts, job: () => Promise<void>): Promise<void> => {
    if (running !== undefined) throw new Error(`${name} overlaps ${running}`)
    running = name
    counts[name]++
    await job().finally(() => (running = undefined))
  }
  return {
    snapshots: 'on-demand',
    appliedIndex,
    async apply(commands) {
      const results = await state.apply(commands)
      const index = commands.at(-1)?.index ?? 0
      if (index % 23 === 0) await save(defect === 'stale-index' ? index - 1 : index)
      return results
    },
    query: (query) => state.query(query),
    flush: (index) => alone('flush', () => save(index)),
    snapshot() {
      const chunks = state.snapshot()
      return (async function* () {
        await alone('snapshot', () => pace('sync'))
        yield* chunks
      })()
    },
    restore: (chunks) =>
      alone('restore', async () => {
        await pace('name')
        if (has(group)) fs.unlink(`/${group}`)
        await pace('sync')
        await state.restore(chunks)
      }),
  }
}
