// LevelDB must never flush a write that is newer than an open iterator or snapshot.
import { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DiskShard } from '../../src/disk/disk-shard.ts'
import { EntryCache } from '../../src/disk/entry-cache.ts'
import { digest } from '../support/disk-shard.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { Log, put, remove } from '../support/machine.ts'

test.each([
  // `+` requests a call and `-` ends it. After each step, the listed calls are running.
  ['a second write waits for an older iterator', '+i:i +w:iw -w:i +w:i -i:w'],
  ['an iterator that opens during a write delays the next', '+w:w +i:iw +w:iw -w:i -i:w'],
  ['a compaction waits for an iterator older than a write', '+i:i +w:iw -w:i +c:i -i:c'],
  [
    'iterators and writes alternate during a compaction',
    '+c:c +i:ci +w:ci -i:cw +w:cw +i:cw -w:ci -i:cw',
  ],
  ['iterators do not wait after a compaction', '+c:c -c: +w:w +i:iw'],
  ['getMany counts as an iterator', '+g:g +w:gw -w:g +w:g -g:w'],
  ['clear is a write', '+d:d +w:d -d:w'],
])('%s, also across stores', async (_, steps) => {
  const running: { name: string; end(): void }[] = []
  const run = (name: string) => () => new Promise<void>((end) => void running.push({ name, end }))
  const fake = Object.assign(new FakeDatabase(), {
    batch: run('w'),
    clear: run('d'),
    supports: {},
    getMany: run('g'),
    compactRange: run('c'),
    keys: () => ({ all: run('i') }),
  })
  for (const step of steps.split(' ')) {
    const database = new CheckedDatabase(fake)
    if (step[0] === '-')
      running
        .splice(
          running.findIndex(({ name }) => name === step[1]),
          1,
        )[0]!
        .end()
    else if (step[1] === 'w') void database.write([])
    else if (step[1] === 'd') void database.clear('a', 'b')
    else if (step[1] === 'c') void database.compact('a', 'b')
    else if (step[1] === 'g') void database.getManySealed(['a'])
    else void database.keys('a', 'b')
    await setImmediate()
    expect(
      step.slice(0, 3) +
        running
          .map(({ name }) => name)
          .sort()
          .join(''),
    ).toBe(step)
  }
})

test('a large range is deleted in steps', async () => {
  const fake = new FakeDatabase(
    Array.from({ length: 9_000 }, (_, at) => [`a${at}`, Uint8Array.of(1)]),
  )
  const sizes: number[] = []
  fake.beforeWrite = async () => void sizes.push(fake.values.size)
  await new CheckedDatabase(fake).purge('a', 'b')
  expect([...sizes, fake.values.size]).toEqual([9_000, 4_904, 808, 0])
})

test('a capture on ClassicLevel survives deletes without a snapshot of LevelDB', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-level-'))
  const level = new ClassicLevel(directory)
  await level.open()
  const snapshot = vi.spyOn(level, 'snapshot')
  const records = new ShardStorage(new CheckedDatabase(level), 'kv', 0)
  const shard = await DiskShard.open({ shard: 0 }, records, new EntryCache(0))
  onTestFinished(async () => {
    await shard.close()
    await level.close()
    rmSync(directory, { recursive: true })
  })
  const log = new Log()
  const session = log.open()
  log.run(session, 1, [put('short', 'v'), put('long', 'v'.repeat(600))])
  const expected = await digest(log.machine.snapshot())
  log.run(session, 2, [remove('short'), remove('long')])
  log.run(session, 3, [put('new', 'v')])
  const commands = log.payloads.map((payload, at) => ({ index: at + 1, payload }))
  await shard.durable().apply(commands.slice(0, 2))
  await shard.durable().flush(2)
  const captured = shard.snapshot()
  await shard.durable().apply(commands.slice(2))
  await records.writing
  expect(await digest(captured)).toBe(expected)
  expect(snapshot).not.toHaveBeenCalled()
})
