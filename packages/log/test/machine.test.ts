// The state machine of a partition by itself: a crash at every step on the disk, its format, and its limits.
import { all, text } from '@quorate/test-support/log/records'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { describe, expect, it } from 'vitest'
import type { Command } from '@quorate/core'
import { ByteWriter, createRandom, encodeUtf8 } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { topicSettings } from '../src/checks.ts'
import type { Cleaned } from '../src/disk/compaction.ts'
import { compact } from '../src/disk/compaction.ts'
import { PartitionMachine } from '../src/disk/partition-machine.ts'
import type { PartitionCommand } from '../src/disk/partition-state.ts'
import { PartitionState } from '../src/disk/partition-state.ts'
import { SegmentWriter } from '../src/disk/segment-writer.ts'
import { SegmentFiles } from '../src/disk/segments.ts'
import { Roster } from '../src/replica/roster.ts'
import { blocksOf, makeBatch, makeBlock, recordsOf, writeRecord } from '../src/wire/batch.ts'
import { concat, pack, unpackReply } from '../src/wire/message.ts'

const { signal } = new AbortController()
const address = { topic: 1, partition: 0 }
const append = {
  op: 'append',
  ...address,
  producer: 'p',
  named: false,
  sequence: 0,
  since: 0,
  count: 1,
  timeMs: 5,
} as const
const heartbeat = { ...address, group: 'g', member: 'm', leaseMs: 100, fromNext: false }
const instant = async (): Promise<void> => {}

function record(key: string, value: string): Uint8Array {
  const writer = new ByteWriter()
  writeRecord(writer, { key: encodeUtf8(key), value: encodeUtf8(value) })
  return writer.finish()
}

const keyAt = (index: number): string => (index % 2 === 0 ? 'even' : `${index}`)
const commands: Command[] = Array.from({ length: 20 }, (_, at) => ({
  index: at + 1,
  payload: pack({ ...append, sequence: at }, record(keyAt(at), `${at}`.padEnd(400))),
}))

const open = (fs: CrashFs, pace = instant): Promise<PartitionMachine> =>
  PartitionMachine.open(
    simFiles({ fs, pace }),
    '/p',
    topicSettings({ segmentBytes: 1_024, compact: true }, 1),
  )

/** The last offset of each key. */
const latest = (machine: PartitionMachine): Promise<Map<string, number>> =>
  machine.read(async (view) => {
    const records = (await all(view.scan({ offset: 0 }))).flatMap((batch) => [...recordsOf(batch)])
    return new Map(records.map(({ key, offset }) => [text(key), offset]))
  })
const latestAt = (index: number): Map<string, number> =>
  new Map(commands.slice(0, index).map((_, at) => [keyAt(at), at]))

function applier() {
  const state = new PartitionState()
  return (head: PartitionCommand) =>
    unpackReply(state.apply(state.index + 1, { head, body: record('', '') }, [])).head
}

describe('a partition on disk', () => {
  it('recovers a flushed state after a crash at every step', async () => {
    const donor = await open(crashFs())
    await donor.apply(commands.slice(0, 16))
    const fs = crashFs()
    const random = createRandom(1)
    let [flushed, steps] = [0, 0]
    const crash = async (): Promise<void> => {
      steps++
      for (const share of [0, 0.5, 0.5, 1]) {
        const recovered = await open(
          fs.afterCrash(
            fs.effects.filter(() => random.fraction() < share),
            random,
          ),
        )
        expect(recovered.appliedIndex).toBeGreaterThanOrEqual(flushed)
        expect(await latest(recovered)).toEqual(latestAt(recovered.appliedIndex))
        await recovered.apply(commands.slice(recovered.appliedIndex))
        expect(await latest(recovered)).toEqual(latestAt(20))
      }
    }
    const machine = await open(fs, crash)
    for (const index of [4, 8]) {
      await machine.apply(commands.slice(index - 4, index))
      await machine.flush(index)
      flushed = index
    }
    await Promise.all([machine.clean(0, signal), machine.apply(commands.slice(8, 12))])
    flushed = 0
    await machine.restore(donor.snapshot())
    await machine.flush(16)
    flushed = 16
    await crash()
    await machine.close()
    expect(steps).toBeGreaterThan(80)
    expect(fs.openFiles).toBe(0)
  })

  it.each(['read', 'snapshot', 'flush', 'clean'])(
    'holds back a small append until a %s',
    async (step) => {
      const fs = crashFs()
      const machine = await open(fs)
      const size = (): Promise<number> => simFiles({ fs, pace: instant }).size('/p/1.segment')
      await machine.apply(commands.slice(0, 1))
      const firstBytes = machine.recordBytes()
      await machine.apply(commands.slice(1, 2))
      expect(await size()).toBe(firstBytes)
      if (step === 'read') await latest(machine)
      if (step === 'snapshot') await all(machine.snapshot())
      if (step === 'flush') await machine.flush(2)
      if (step === 'clean') await machine.clean(undefined, signal)
      expect(await size()).toBe(machine.recordBytes())
    },
  )

  it('keeps the files of a snapshot while retention deletes them', async () => {
    const fs = crashFs()
    const [machine, copy] = [await open(fs), await open(crashFs())]
    await machine.apply(commands.slice(0, 10))
    const snapshot = machine.snapshot()
    await machine.apply([
      ...commands.slice(10),
      { index: 21, payload: pack({ op: 'trim', offset: 20 }) },
    ])
    await machine.clean(0, signal)
    await copy.restore(snapshot)
    expect(await latest(copy)).toEqual(latestAt(10))
    await machine.clean(0, signal)
    expect(fs.readdir('/p')).toEqual(['manifest'])
  })

  it('drops a compaction that a restore has overtaken', async () => {
    const [machine, donor] = [await open(crashFs()), await open(crashFs())]
    await machine.apply(commands.slice(0, 10))
    await donor.apply(commands)
    await donor.clean(0, signal)
    await Promise.all([
      machine.clean(0, signal),
      machine.read(instant).then(() => machine.restore(donor.snapshot())),
    ])
    expect(await latest(machine)).toEqual(latestAt(20))
  })

  it('remembers its removed tombstones after a restart, and passes them on in a snapshot', async () => {
    const fs = crashFs()
    const machine = await open(fs)
    const tombstone = new ByteWriter()
    writeRecord(tombstone, { key: encodeUtf8('gone'), value: null })
    const payload = pack({ ...append, producer: 'other' }, tombstone.finish())
    await machine.apply([{ index: 1, payload }, ...commands.slice(1)])
    for (const nowMs of [0, 1e9]) await machine.clean(nowMs, signal)
    const copy = await open(crashFs())
    await copy.restore(machine.snapshot())
    for (const each of [await open(fs), copy])
      expect(await each.read(({ dropped }) => dropped)).toBe(1)
  })

  it('compacts in several passes if the keys exceed their memory', async () => {
    const store = new SegmentFiles(simFiles({ fs: crashFs(), pace: instant }), '')
    const input = new SegmentWriter(store, 50)
    for (let base = 0; base < 20; base++)
      await input.add(
        makeBatch({ base, end: base + 1, timeMs: 0, records: record(`${base % 7}`, '') }),
      )
    await input.sync()
    let { segments } = input
    let passes = 0
    for (let cleaned: Cleaned = { offset: 0 }; cleaned.offset < 20; passes++) {
      const output = new SegmentWriter(store, 50)
      const done = await compact(
        store,
        { segments, cleaned, nowMs: 0, tombstoneMs: 0, signal, keysBytesMax: 200 },
        output,
      )
      segments = output.segments.concat(segments.slice(done.replaced.length))
      cleaned = done.cleaned
    }
    expect(passes).toBe(7)
    expect((await all(store.scan(segments, { offset: 0 }))).map(({ base }) => base)).toEqual([
      13, 14, 15, 16, 17, 18, 19,
    ])
  })

  it('keeps its format', async () => {
    const fs = crashFs()
    const machine = await open(fs)
    const payloads = [
      pack(append, record('k', 'v')),
      pack({ op: 'acquire', ...heartbeat, fence: 0 }),
    ]
    await machine.apply(payloads.map((payload, at) => ({ index: at + 1, payload })))
    await machine.flush(3)
    const files = simFiles({ fs, pace: instant })
    const parts = [
      await files.read('/p/manifest', 0, 999),
      await files.read('/p/1.segment', 0, 999),
      ...(await all(machine.snapshot())),
    ]
    const shown = parts.map((part) =>
      Array.from(part, (byte) =>
        byte > 32 && byte < 127 ? String.fromCodePoint(byte) : `<${byte}>`,
      ).join(''),
    )
    await expect(`${shown.join('\n')}\n`).toMatchFileSnapshot('testdata/format.txt')
  })

  it('finds blocks in chunks of any size, and every damaged byte', async () => {
    const blocks = ['a', 'b'.repeat(20), 'c'].map((content) => makeBlock(encodeUtf8(content)))
    const bytes = concat(blocks)
    expect(
      await all(
        blocksOf(
          Array.from(bytes, (byte) => Uint8Array.of(byte)),
          '',
        ),
      ),
    ).toEqual(blocks)
    for (const [at, byte] of bytes.entries()) {
      expect(await all(blocksOf([bytes.subarray(0, at), bytes.subarray(at)], ''))).toEqual(blocks)
      await expect(all(blocksOf([bytes.with(at, byte ^ 1)], ''))).rejects.toMatchObject({
        code: 'STORAGE_CORRUPT',
      })
    }
  })
})

describe('the state of a partition', () => {
  it('refuses the commit of an earlier owner', () => {
    const apply = applier()
    apply({ op: 'acquire', ...heartbeat, fence: 0 })
    expect(apply({ op: 'acquire', ...heartbeat, member: 'n', fence: 0 })).toEqual({})
    expect(apply({ op: 'acquire', ...heartbeat, member: 'n', fence: 1 })).toMatchObject({
      grant: { fence: 3 },
    })
    expect(() => apply({ op: 'commit', ...heartbeat, fence: 1, offset: 0 })).toThrow(
      'no longer owns',
    )
    expect(apply({ op: 'commit', ...heartbeat, fence: 3, offset: 0 })).toEqual({})
  })

  it('refuses a retry whose session it has evicted', () => {
    const apply = applier()
    for (let at = 0; at <= 4_096; at++) apply({ ...append, producer: `${at}` })
    expect(apply({ ...append, producer: '1' })).toEqual({ offset: 1 })
    expect(() => apply({ ...append, producer: '0' })).toThrow('no longer knows')
    expect(apply({ ...append, producer: '0', sequence: 1, since: 1 })).toEqual({ offset: 4_097 })
  })

  it('does not renew a lease while the change to another owner is pending', () => {
    const roster = new Roster(1, 0)
    const owner = { member: 'n', leaseMs: 100 }
    const beat = (member: string, nowMs: number): string =>
      roster.heartbeat({ ...heartbeat, member, owned: [] }, owner, nowMs)
    expect([beat('n', 0), beat('o', 100)]).toEqual(['keep', 'acquire'])
    // Both propose a change from the same fence, so only one gets a grant.
    expect(beat('n', 101)).toBe('acquire')
    expect([beat('m', 102), beat('n', 103)]).toEqual(['acquire', 'wait'])
  })

  it("a provisional leader counts an earlier leader's lease from the end of that state", () => {
    const roster = new Roster(2, 1_000)
    const beat = (nowMs: number): string => {
      roster.noteProvisional(nowMs < 2_200, nowMs)
      return roster.heartbeat({ ...heartbeat, owned: [] }, { member: 'other', leaseMs: 500 }, nowMs)
    }
    expect([2_000, 2_200, 2_699, 2_700].map(beat)).toEqual(['wait', 'wait', 'wait', 'acquire'])
  })

  it('honours the lease that an earlier leader granted', () => {
    const roster = new Roster(2, 1_000)
    const owner = { member: 'other', leaseMs: 500 }
    expect(
      [1_499, 1_500].map((nowMs) => roster.heartbeat({ ...heartbeat, owned: [] }, owner, nowMs)),
    ).toEqual(['wait', 'acquire'])
  })
})
