// Truncating a damaged log: the store opens afterwards, keeps the data before the position, and an interrupted
// truncation can be repeated.
import { crc32c, isQuorateError } from '@quorate/core'
import { expect, it } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { repairStoreOn } from '../../src/repair/cut.ts'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { ALGORITHM, entry, opened, workOn } from '../support/samples.ts'
import { damage, flip, positionOf, recordsIn, store, storeWith } from '../support/stores.ts'

async function lastIndexOf(fs: CrashFs): Promise<number | string> {
  fs.endProcess()
  try {
    const storage = await opened(fs)
    const { lastIndex } = await storage.group('g', ALGORITHM).load()
    await storage.close()
    return lastIndex
  } catch (error) {
    return isQuorateError(error) ? error.message : String(error)
  }
}

/** Forty entries in four segments. */
async function filled(): Promise<CrashFs> {
  const fs = crashFs()
  const storage = await opened(fs)
  const log = storage.group('g', ALGORITHM)
  for (let index = 1; index <= 40; index++) await log.write({ seq: index, append: [entry(index)] })
  await storage.close()
  fs.endProcess()
  return fs.afterCrash(fs.effects)
}

/** What a file holds, as a checksum. */
function contentOf(fs: CrashFs, path: string): number {
  const file = fs.open(path, 'r')
  const bytes = new Uint8Array(file.size())
  file.read(bytes, 0)
  file.close()
  return crc32c(bytes)
}

it('a store that lacks its last segment opens after truncation at the position that verifyStore reports', async () => {
  const fs = await filled()
  fs.unlink('/data/log/0000000004.seg')
  const [finding] = verifyStoreOn(fs, '/data').findings
  repairStoreOn(fs, '/data', finding!.position!)
  expect(await lastIndexOf(fs)).toBe(36)
})

it('truncation keeps the original segments as .broken files, even if it is run twice', async () => {
  const fs = await filled()
  const names = ['0000000003.seg', '0000000004.seg']
  const originals = names.map((name) => contentOf(fs, `/data/log/${name}`))
  // A wrong position first, and then the right one.
  const { kept } = repairStoreOn(fs, '/data', 25_000)
  expect(kept).toEqual(names.map((name) => `/data/log/${name}.broken`))
  repairStoreOn(fs, '/data', 30_000)
  expect(kept.map((path) => contentOf(fs, path))).toEqual(originals)
  expect(fs.openFiles).toBe(0)
})

it('a truncation that a crash has interrupted can be run again', async () => {
  const fs = await filled()
  const whole = fs.afterCrash([])
  repairStoreOn(whole, '/data', 26_000)
  const expected = await lastIndexOf(whole)
  const states: CrashFs[] = []
  fs.hook = () => void states.push(fs.afterCrash([]), fs.afterCrash(fs.effects))
  repairStoreOn(fs, '/data', 26_000)
  for (const state of states) {
    const names = state.readdir('/data/log').join()
    repairStoreOn(state, '/data', 26_000)
    expect(`${names}: ${await lastIndexOf(state)}`).toBe(`${names}: ${expected}`)
  }
})

/** Expects that a cut at the first finding of a check is refused, and changes nothing. */
function expectRefusal(fs: CrashFs): void {
  const [finding] = verifyStoreOn(fs, '/data').findings
  const before = fs.signature()
  expect(() => repairStoreOn(fs, '/data', finding!.position!)).toThrow(
    expect.objectContaining({ code: 'INVALID_ARGUMENT' }),
  )
  expect([fs.signature(), fs.openFiles]).toEqual([before, 0])
}

it('truncation is refused at an entry that a salvage has marked as lost', async () => {
  const host = await storeWith(1)
  await host.storage.group('other', ALGORITHM).write({ seq: 1, append: [entry(1)] })
  const fs = await (await host.append(2, 5)).closed()
  flip(fs, positionOf(fs, 'entry', 4))
  salvageStoreOn(fs, '/data', { dryRun: false })
  expectRefusal(fs)
})

it('truncation is refused if it would remove the only record with the name of a group', async () => {
  const host = await store()
  await workOn(host.log, 44)
  const fs = await host.closed()
  const [first] = recordsIn(fs)
  const state = positionOf(fs, 'state')
  const early = recordsIn(fs).findLast(({ type, position }) => type === 'entry' && position < state)
  expect(early!.position).toBeGreaterThan(first!.position)
  damage(fs, 'entry', early!.index)
  expectRefusal(fs)
})

it('truncation succeeds even if the log is also damaged before the truncation point', async () => {
  const fs = await filled()
  const position = positionOf(fs, 'entry', 30)
  flip(fs, positionOf(fs, 'entry', 5))
  repairStoreOn(fs, '/data', position)
  const { groups } = salvageStoreOn(fs, '/data', { dryRun: true })
  expect(groups).toMatchObject([{ lastIndex: 29, faulty: [{ first: 5, last: 5 }] }])
})

it('a second truncation removes older damage that the first truncation has exposed', async () => {
  const host = await store()
  for (let index = 1; index <= 40; index++) {
    const hardState = index % 20 === 0 ? Uint8Array.of(index) : undefined
    await host.write({ append: [entry(index)], hardState })
  }
  const fs = await host.closed()
  const positions = [damage(fs, 'entry', 30), damage(fs, 'hard-state')]
  for (const position of positions) {
    const found = verifyStoreOn(fs, '/data').findings.filter(({ kind }) => kind === 'damage')
    expect(found).toMatchObject([{ position }])
    repairStoreOn(fs, '/data', position)
  }
  expect(await lastIndexOf(fs)).toBe(19)
})

it.each([
  ['in an undamaged log', false],
  ['even if earlier damage requires a salvage afterwards', true],
])(
  'truncation restores the last hard state before the truncation point %s',
  async (_, salvages) => {
    const host = await store()
    // The hard state stands for a commit index.
    for (let index = 1; index <= 40; index++)
      await host.write({ append: [entry(index)], hardState: Uint8Array.of(index) })
    const fs = await host.closed()
    const position = positionOf(fs, 'entry', 30)
    if (salvages) flip(fs, positionOf(fs, 'entry', 5))
    repairStoreOn(fs, '/data', position)
    if (salvages) salvageStoreOn(fs, '/data', { dryRun: false })
    const { lastIndex, hardState } = await (await store({ onDamage: 'repair' }, fs)).log.load()
    expect([lastIndex, hardState?.[0]]).toEqual([29, 29])
  },
)
