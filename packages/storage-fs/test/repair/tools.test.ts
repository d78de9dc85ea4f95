// What verify, dump, truncation and salvage report for a store with known damage, and how they handle a failing disk.
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { describe, expect, it } from 'vitest'
import { repairStoreOn } from '../../src/repair/cut.ts'
import { dumpStoreOn, verifyStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { toolFailed } from '../../src/repair/tool-errors.ts'
import { ALGORITHM, entry, failure, snapshotAt } from '../support/samples.ts'
import {
  FIRST_SEGMENT,
  FRAME_BYTES,
  callsOf,
  damage,
  flip,
  flipIn,
  positionOf,
  recordsIn,
  store,
  storeWith,
} from '../support/stores.ts'

const closedWith = async (last: number): Promise<CrashFs> => (await storeWith(last)).closed()
/** Where the frame of an entry of `closedWith` begins, from the second on. */
const frameOf = (index: number): number => 48 + (index - 1) * FRAME_BYTES
const salvage = (fs: CrashFs, dryRun = false) =>
  salvageStoreOn(fs, '/data', { dryRun, segmentBytes: 16_384 })
const loaded = async (fs: CrashFs) => (await store({ onDamage: 'repair' }, fs)).log.load()

describe('verifyStore', () => {
  const findings = (fs: CrashFs): unknown[] =>
    verifyStoreOn(fs, '/data').findings.map(({ kind, position }) => [kind, position])

  it('reports the owner, segments and groups of an intact store', async () => {
    const one = await storeWith(14)
    const snapshot = await snapshotAt(one.log, 5)
    await one.write({ snapshot, compactTo: 4 })
    await one.storage.group('dropped', ALGORITHM).write({ seq: 1, append: [] })
    const next = await store({}, await one.closed())
    await next.storage.drop('dropped')
    expect(verifyStoreOn(await next.closed(), '/data')).toEqual({
      cluster: 'c',
      host: 'a',
      segments: 2,
      bytes: 4096 + frameOf(13) + 16_384,
      groups: [{ id: 'g', firstIndex: 5, lastIndex: 14, snapshot: snapshot.id }],
      findings: [],
    })
  })

  it('reports an invalid last frame as a torn write after a crash, but as damage after a clean close', async () => {
    const one = await storeWith(3)
    const [unproven, proven] = [one.crashed(), await one.closed()]
    for (const fs of [unproven, proven]) flip(fs, frameOf(3) + 8)
    const before = unproven.signature()
    expect(findings(unproven)).toEqual([['torn', frameOf(3)]])
    expect(findings(proven)).toEqual([['damage', frameOf(3)]])
    expect([unproven.signature(), unproven.openFiles]).toEqual([before, 0])
  })

  it.each([
    ['first', 100],
    ['second', 4196],
  ])(
    'reports an invalid slot of the meta file as a torn write if only the %s slot is invalid',
    async (_, at) => {
      const fs = await closedWith(3)
      flipIn(fs, '/data/meta', at)
      expect(findings(fs)).toEqual([['torn', undefined]])
      expect(findings(await (await store({}, fs)).closed())).toEqual([])
    },
  )

  it('reports a corrupt record as "replaced" if it is obsolete, and as "damage" if it is still needed', async () => {
    const one = await storeWith(4)
    await one.write({ hardState: Uint8Array.of(1) })
    await one.write({ truncateFrom: 4, append: [entry(4)], hardState: Uint8Array.of(2) })
    await one.write({ snapshot: await snapshotAt(one.log, 1), compactTo: 1 })
    const fs = await one.closed()
    const records = recordsIn(fs).filter(({ type }) => type === 'entry' || type === 'hard-state')
    for (const { position } of records) flip(fs, position + 32)
    const kinds = ['replaced', 'damage', 'damage', 'replaced', 'replaced', 'damage', 'damage']
    expect(findings(fs)).toEqual(records.map(({ position }, at) => [kinds[at], position]))
  })

  it.each<[string, RegExp, (fs: CrashFs) => unknown]>([
    [
      'a damaged frame in a finished segment',
      /frame within the log/,
      (fs) => flip(fs, frameOf(3) + 8),
    ],
    ['a damaged segment header', /no valid header/, (fs) => flipIn(fs, FIRST_SEGMENT, 20)],
    ['a missing segment', /one between them/, (fs) => fs.unlink('/data/log/0000000002.seg')],
    ['a missing last segment', /follows is missing/, (fs) => fs.unlink('/data/log/0000000003.seg')],
    ['a missing first segment', /has gaps/, (fs) => fs.unlink(FIRST_SEGMENT)],
    ['a missing meta file', /meta cannot be read/, (fs) => fs.unlink('/data/meta')],
    [
      'a meta file with two damaged slots',
      /meta cannot be read/,
      (fs) => [100, 4196].map((at) => flipIn(fs, '/data/meta', at)),
    ],
    [
      'entries that a salvage has marked as lost',
      /entries 3 to 3 of group g are lost/,
      (fs) => [damage(fs, 'entry', 3), salvage(fs)],
    ],
  ])('reports %s as damage', async (_, message, change) => {
    const fs = await closedWith(30)
    change(fs)
    const [first] = verifyStoreOn(fs, '/data').findings
    expect(first).toMatchObject({ kind: 'damage', message: expect.stringMatching(message) })
  })
})

describe('dumpStore', () => {
  it('continues past damaged payloads and damaged headers', async () => {
    const fs = await closedWith(13)
    damage(fs, 'entry', 2)
    flip(fs, frameOf(3) + 8)
    const common = { type: 'entry', group: 1, epoch: 1, bytes: 900 }
    expect(recordsIn(fs).slice(2)).toEqual([
      { ...common, position: frameOf(2) + 48, segment: 1, lsn: 2, index: 2, sound: false },
      { ...common, position: frameOf(13) + 48, segment: 2, lsn: 13, index: 13, sound: true },
    ])
    expect(fs.openFiles).toBe(0)
  })
})

describe('a truncation', () => {
  it.each([
    ['the last byte of entry 4 keeps entries 1 to 3', frameOf(5) - 1, 3],
    ['the first byte of entry 5 keeps entries 1 to 4', frameOf(5), 4],
    ['the last byte of entry 5 keeps entries 1 to 4', frameOf(6) - 1, 4],
    ['the last byte of a segment’s last entry removes that entry', frameOf(13) - 1, 11],
    ['the start of the second segment keeps all entries of the first', frameOf(13), 12],
  ])('at %s', async (_, truncateAt, last) => {
    const fs = await closedWith(14)
    const position = frameOf(last + 1)
    expect(repairStoreOn(fs, '/data', truncateAt)).toMatchObject({
      position,
      removedBytes: frameOf(13) + 16_384 - 4096 - position,
    })
    const one = await store({}, fs.afterCrash([]))
    expect((await one.log.load()).lastIndex).toBe(last)
    await one.append(last + 1, last + 1)
  })

  it('beyond a damaged frame ends the log at the damaged frame', async () => {
    const fs = await closedWith(9)
    flip(fs, frameOf(4) + 8)
    const reports = [0, 1, 2].map(() => repairStoreOn(fs, '/data', frameOf(8)))
    expect(reports).toMatchObject(
      ['', '-2', '-3'].map((n) => ({
        position: frameOf(4),
        kept: [`${FIRST_SEGMENT}.broken${n}`],
      })),
    )
  })

  it('before the start of the log is refused and changes nothing', async () => {
    const fs = await closedWith(14)
    fs.unlink(FIRST_SEGMENT)
    const before = fs.signature()
    expect(() => repairStoreOn(fs, '/data', frameOf(13) - 1)).toThrow(
      expect.objectContaining({ code: 'INVALID_ARGUMENT' }),
    )
    expect([fs.signature(), fs.openFiles]).toEqual([before, 0])
  })
})

describe('a salvage', () => {
  const group = { id: 'g', firstIndex: 1, lastIndex: 6, faulty: [], uncertain: false }

  it('in a dry run reports a lost frame and its entry, and writes nothing', async () => {
    const one = await store()
    await one.write({ append: [entry(1)], hardState: Uint8Array.of(1) })
    const fs = await (await one.append(2, 6)).closed()
    const position = positionOf(fs, 'entry', 3) - 48
    flip(fs, position + 8)
    const before = fs.signature()
    expect(salvage(fs, true)).toEqual({
      lost: [{ position, bytes: FRAME_BYTES }],
      groups: [{ ...group, faulty: [{ first: 3, last: 3 }] }],
      namelessGroups: 0,
      kept: undefined,
    })
    expect(fs.signature()).toBe(before)
  })

  it('reports a group as uncertain if its last acknowledged write is lost', async () => {
    const fs = await closedWith(6)
    flip(fs, frameOf(6) + 8)
    expect(salvage(fs)).toMatchObject({
      lost: [{ position: frameOf(6), bytes: FRAME_BYTES }],
      groups: [{ ...group, lastIndex: 5, uncertain: true }],
    })
  })

  it('does not report an unfinished write as a loss', async () => {
    const fs = (await storeWith(7)).crashed()
    flip(fs, frameOf(7) + 8)
    expect(salvage(fs)).toMatchObject({ lost: [], groups: [group] })
  })

  it.each([
    ['restores a damaged vote from its copy in the meta file', false, 2],
    [
      'reports a group as uncertain if its last vote is damaged and the meta file is missing',
      true,
      1,
    ],
  ])('%s', async (_, uncertain, vote) => {
    const one = await storeWith(6)
    for (const value of [1, 2]) await one.write({ hardState: Uint8Array.of(value) })
    const fs = await one.closed()
    flip(fs, recordsIn(fs).at(-1)!.position + 32)
    if (uncertain) fs.unlink('/data/meta')
    expect(salvage(fs).groups).toEqual([{ ...group, uncertain }])
    expect((await loaded(fs)).hardState).toEqual(Uint8Array.of(vote))
  })

  it('drops a group whose state record is lost, and counts it in namelessGroups', async () => {
    const one = await storeWith(6)
    await one.storage.group('h', ALGORITHM).write({ seq: 1, append: [entry(1)] })
    const fs = await one.closed()
    damage(fs, 'state')
    expect(salvage(fs)).toMatchObject({ namelessGroups: 1, groups: [{ id: 'h' }] })
    expect((await store({}, fs)).storage.groups()).toEqual([{ id: 'h', algorithm: ALGORITHM }])
  })

  it('of an intact log durably keeps all of its content', async () => {
    const one = await storeWith(20)
    await one.write({ snapshot: await snapshotAt(one.log, 5), compactTo: 4 })
    const last = { ...entry(18, 9), epoch: 2, kind: 'membership' } as const
    await one.write({ truncateFrom: 18, append: [last], hardState: Uint8Array.of(2) })
    const fs = await one.closed()
    const before = await loaded(fs.afterCrash([]))
    expect(salvage(fs).groups).toEqual([{ ...group, firstIndex: 5, lastIndex: 18 }])
    expect(await loaded(fs.afterCrash([]))).toEqual(before)
  })

  it('keeps the epoch of each damaged entry, even when run twice', async () => {
    const one = await store()
    for (const [at, epoch] of [1, 1, 2, 2, 5].entries())
      await one.write({ append: [{ ...entry(at + 1), epoch }] })
    const fs = await one.closed()
    for (const index of [2, 3, 4, 5]) damage(fs, 'entry', index)
    const { epochs, faulty } = await loaded(fs.afterCrash([]))
    expect([epochs.at(-1), faulty]).toEqual([{ from: 5, epoch: 5 }, [{ first: 2, last: 5 }]])
    for (let round = 0; round < 2; round++) {
      salvage(fs)
      expect(await loaded(fs.afterCrash([]))).toMatchObject({ epochs, faulty })
    }
  })

  it('refuses a directory without a store, and a store without a readable segment', async () => {
    const empty = crashFs()
    empty.mkdir('/data')
    expect(() => salvage(empty)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }))
    const fs = await closedWith(1)
    flipIn(fs, FIRST_SEGMENT, 20)
    expect(() => salvage(fs)).toThrow(expect.objectContaining({ code: 'STORAGE_CORRUPT' }))
    expect(fs.openFiles).toBe(0)
  })
})

it.each<[string, (fs: CrashFs) => unknown]>([
  ['verifyStore', (fs) => verifyStoreOn(fs, '/data')],
  ['dumpStore', (fs) => dumpStoreOn(fs, '/data', () => {})],
  ['a truncation', (fs) => repairStoreOn(fs, '/data', frameOf(3))],
  ['a salvage', (fs) => salvage(fs)],
])('%s leaves no file open, whichever file system call fails', async (_, run) => {
  const sound = await closedWith(13)
  for (const call of ['open', 'read', 'writev', 'sync', 'rename', 'syncDir', 'readdir'] as const) {
    const counted = sound.afterCrash([])
    const calls = callsOf(counted, call)
    run(counted)
    for (const [k, path] of calls.entries()) {
      const fs = sound.afterCrash([])
      let seen = 0
      fs.hook = ({ name }) => {
        if (name === call && seen++ === k) throw failure('EIO')
      }
      try {
        run(fs)
      } catch (error) {
        if ((error as { code?: string }).code !== 'EIO') throw error
      }
      expect(fs.openFiles, `${call} ${k} of ${path}`).toBe(0)
    }
  }
})

it.each([
  ['EMFILE', 'another attempt', 'run it again'],
  ['ENOMEM', 'another attempt', 'run it again'],
  ['EIO', 'using a healthy disk', 'a sound disk'],
])('an offline tool that fails with %s advises %s', (code, _, remedy) => {
  const message = expect.stringContaining(remedy)
  expect(toolFailed('/data', failure(code))).toMatchObject({ code: 'STORAGE_FAILED', message })
})

it('an offline tool that cannot allocate a buffer names memory as the cause', () => {
  const error = toolFailed('/data', new RangeError('Array buffer allocation failed'))
  expect(error).toMatchObject({ code: 'STORAGE_FAILED', message: expect.stringMatching(/memory/) })
})
