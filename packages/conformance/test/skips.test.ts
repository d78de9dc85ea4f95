// A check that did not run is reported as skipped, with its reason.
import { consensusConformance } from '@quorate/conformance/consensus'
import { kvConformance } from '@quorate/conformance/kv'
import { partitionerConformance, placementConformance } from '@quorate/conformance/partitioner'
import { storageConformance } from '@quorate/conformance/storage'
import type { StorageConformanceOptions, TestRunner } from '@quorate/conformance/storage'
import { transportConformance } from '@quorate/conformance/transport'
import { expect, it, vi } from 'vitest'
import { referenceHarness } from '../src/storage/broken.ts'
import { soundPartitioner, soundPlacement } from '../src/partitioner/broken.ts'

type Body = (this: unknown, context?: object) => unknown

const SYNC = 'after a failed sync nothing is acknowledged any more'
const NO_SYNC = 'needs the fault "sync"'

function registered(suite: (test: TestRunner) => void) {
  const bodies = new Map<string, Body>()
  const skipped: string[] = []
  const add = (name: string, body: Body): unknown => bodies.set(name, body)
  suite({
    describe: (_, body) => body(),
    it: Object.assign(add, { skip: (name: string) => skipped.push(name) }),
  })
  const reasonsOf = async (part: string): Promise<string[]> => {
    const reasons: string[] = []
    for (const [name, body] of bodies)
      if (name.includes(part)) await body({ skip: (reason: string) => reasons.push(reason) })
    return reasons
  }
  return { bodies, skipped, reasonsOf }
}

function storage(options?: Partial<StorageConformanceOptions>) {
  return registered((test) =>
    storageConformance({
      name: 'storage',
      test,
      async create() {
        const disk = await referenceHarness.create()
        const open = disk.storage.bind(disk)
        return Object.assign(disk, {
          faults: [],
          storage: () => Object.assign(open(), { identity: undefined }),
        })
      },
      ...options,
    }),
  )
}

it('vitest and node:test get the reason through the test context', async () => {
  expect(await storage().reasonsOf(SYNC)).toEqual([NO_SYNC])
  expect(await storage().reasonsOf('knows itself')).toEqual(['needs identity()'])
})

it('mocha gets the reason in the title of a test without a callback', async () => {
  const mocha = { skip: vi.fn<() => void>(), test: { title: SYNC } }
  const body = storage().bodies.get(SYNC)!
  await body.call(mocha)
  expect([body.length, mocha.skip.mock.calls.length, mocha.test.title]).toEqual([
    0,
    1,
    `${SYNC} (skipped: ${NO_SYNC})`,
  ])
})

it('jest gets a warning with the option that skips the check', async () => {
  using warn = vi.spyOn(console, 'warn').mockReturnValue()
  const skip = { [SYNC]: NO_SYNC }
  await storage().bodies.get(SYNC)!()
  expect(warn).toHaveBeenCalledWith(expect.stringContaining(JSON.stringify(skip)))
  expect(storage({ skip }).skipped).toEqual([`${SYNC} (skipped: ${NO_SYNC})`])
})

it('power loss checks are skipped if crash() is only a process exit', async () => {
  expect(await storage().reasonsOf('power')).toEqual([])
  expect(await storage({ crashKind: 'process-exit' }).reasonsOf('power')).toEqual(
    Array(5).fill(expect.stringContaining('process exit')),
  )
})

it('the transport suite skips an undeclared capability', async () => {
  const hosts = { transport: () => ({ supports: {}, close() {} }), close() {} }
  const { reasonsOf } = registered((test) =>
    transportConformance({ name: 'transport', test, create: async () => hosts as never }),
  )
  expect(await reasonsOf('with another storage is refused')).toEqual([
    expect.stringContaining('needs supports.'),
  ])
})

it.each([
  ['rejoin', consensusConformance, {}],
  ['transactions', kvConformance, {}],
  ['changes', partitionerConformance, soundPartitioner],
  ['weights', placementConformance, soundPlacement],
])('checks that need supports.%s are skipped without it', (needs, suite, subject) => {
  const skipped = (has: boolean): boolean =>
    registered((test) =>
      suite({ ...subject, test, supports: { [needs]: has } } as never),
    ).skipped.some((name) => name.endsWith(`needs supports.${needs})`))
  expect([skipped(false), skipped(true)]).toEqual([true, false])
})
