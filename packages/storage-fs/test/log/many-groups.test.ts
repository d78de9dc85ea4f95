// More groups than fit into the meta file. The remaining votes are stored only in the log, and no vote is ever
// replaced by an older vote.
import { crashFs } from '@quorate/sim'
import type { CrashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { RECORD_HEADER_BYTES, SEGMENT_HEADER_BYTES } from '../../src/format/layout.ts'
import { dumpStoreOn } from '../../src/repair/inspect.ts'
import type { DumpedRecord } from '../../src/repair/inspect.ts'
import { ALGORITHM, opened } from '../support/samples.ts'

const GROUPS = Array.from({ length: 150 }, (_, at) => `g${at}`)
const options = { segmentBytes: 262_144 }
const vote = (at: number, round: number): Uint8Array => new Uint8Array(40).fill(at).fill(round, 20)

/** What a power failure leaves of groups that have voted twice each, in order. */
async function voted(): Promise<CrashFs> {
  const fs = crashFs()
  const storage = await opened(fs, options)
  const logs = GROUPS.map((group) => storage.group(group, ALGORITHM))
  for (const seq of [1, 2]) {
    for (const [at, log] of logs.entries()) {
      await log.write({ seq, append: [], hardState: vote(at, seq) })
    }
  }
  return fs.afterCrash([])
}

async function expectVotes(fs: CrashFs): Promise<void> {
  await using storage = await opened(fs, options)
  const states = await Promise.all(GROUPS.map((group) => storage.group(group, ALGORITHM).load()))
  expect(states.map(({ hardState }) => hardState)).toEqual(GROUPS.map((_, at) => vote(at, 2)))
}

/** Damages the last vote of a group in the log. */
function damage(fs: CrashFs, at: number): CrashFs {
  const votes: DumpedRecord[] = []
  dumpStoreOn(fs, '/data', (record) => void (record.type === 'hard-state' && votes.push(record)))
  const { position } = votes[at - GROUPS.length + votes.length] as DumpedRecord
  const file = fs.open('/data/log/0000000001.seg', 'r+')
  file.writev([Uint8Array.of(0xee)], SEGMENT_HEADER_BYTES + position + RECORD_HEADER_BYTES)
  file.close()
  return fs
}

it('every group’s last vote survives a power failure, even if the meta file cannot hold all votes', async () => {
  await expectVotes(await voted())
})

it('with many groups, a damaged recent vote is restored from its copy in the meta file', async () => {
  await expectVotes(damage(await voted(), GROUPS.length - 10))
})

it('with many groups, a damaged vote without a copy in the meta file fails the startup', async () => {
  const opening = opened(damage(await voted(), 0), options)
  await expect(opening).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
})
