// Closing a log waits for the calls that began earlier, but never for a call that may not end.
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, MEMBERSHIP, entry, failure, settled, snapshotAt } from '../support/samples.ts'
import { codeOf, failing, store, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

const POSITION = { index: 3, epoch: 1, membership: MEMBERSHIP }

it.each([
  ['if the copy succeeds', undefined, ['written', 'closed']],
  ['even if the copy fails with EIO', 'EIO', ['STORAGE_FAILED', 'closed']],
  ['even if the disk is full', 'ENOSPC', ['closed']],
])(
  'closing a log completes while a vote is being copied to the meta file, %s',
  async (_, code, expected) => {
    const one = await storeWith(1)
    if (code !== undefined) failing(one.fs, 'writev', code, /\/meta$/)
    const order: string[] = []
    void codeOf(one.write({ hardState: Uint8Array.of(1) })).then((outcome) => order.push(outcome))
    await one.log.close()
    expect([...order, 'closed']).toEqual(expected)
  },
)

it('closing a group’s log does not wait for another group’s pending vote', async () => {
  const one = await storeWith(1)
  let resume = (): void => {}
  one.fs.hook = ({ name, path }) => {
    if (name === 'writev' && path.endsWith('/meta')) resume = one.stall()
  }
  const other = one.storage.group('other', ALGORITHM)
  const vote = codeOf(other.write({ seq: 1, append: [], hardState: Uint8Array.of(1) }))
  await settled()
  await one.log.close()
  expect(await Promise.race([vote, settled()])).toBeUndefined()
  resume()
  expect(await vote).toBe('written')
})

it('a snapshot file survives if the log closes while the snapshot is being rewritten', async () => {
  const one = await storeWith(3)
  await one.write({ snapshot: await snapshotAt(one.log, 3), compactTo: 3 })
  const resume = one.stall()
  const again = snapshotAt(one.log, 3)
  await settled()
  const closed = one.log.close()
  await Promise.race([closed, settled().then(resume)])
  await closed
  const writer = await one.storage.group('g', ALGORITHM).snapshotWriter(POSITION)
  await again
  await writer.close()
  const next = await store({}, await one.closed())
  expect((await next.log.load()).snapshot?.index).toBe(3)
})

it.each(['begin', 'write', 'finish', 'close'] as const)(
  'closing a log on a full disk waits for a snapshot writer’s pending %s call',
  async (call) => {
    const one = await storeWith(3, { ballastBytes: 16_384 })
    const begin = () => one.log.snapshotWriter({ ...POSITION, id: 'sent' })
    const writer = call === 'begin' ? undefined : await begin()
    await writer?.write(Uint8Array.of(1))
    failing(one.fs, 'writev', 'ENOSPC')
    const calls = {
      begin,
      write: () => writer?.write(new Uint8Array(4 << 20)),
      finish: () => writer?.finish(),
      close: () => writer?.close({ keep: true }),
    }
    let hasEnded = false
    const end = (): void => void (hasEnded = true)
    void calls[call]()?.then(end, end)
    await one.log.close()
    expect(hasEnded).toBe(true)
  },
)

it('a log closes even if a snapshot writer and a snapshot reader were abandoned', async () => {
  const one = await storeWith(3)
  const snapshot = await snapshotAt(one.log, 3)
  await one.write({ snapshot })
  await one.log.readSnapshot(snapshot.id)[Symbol.asyncIterator]().next()
  await (await one.log.snapshotWriter(POSITION)).write(Uint8Array.of(1))
  await one.log.close()
  expect((await one.storage.group('g', ALGORITHM).load()).lastIndex).toBe(3)
})

/** Closes the log while a batch, whose first 4 KiB the disk has taken, waits for another segment. The rest of it is zeros. */
async function closedWithPartOfBatch(ringBytes: number) {
  const one = await (await store({ ringBytes })).append(1, 1)
  failing(one.fs, 'writev', 'ENOSPC', /spare-3/)
  await one.append(2, 26)
  await settled()
  let writes = 0
  one.fs.hook = ({ name }) => {
    if (name !== 'writev') return undefined
    if (writes++ === 0) return 4096
    throw failure('ENOSPC')
  }
  const payload = new Uint8Array(5000).fill(7, 0, 100)
  const outcome = codeOf(one.write({ append: [{ ...entry(27), payload }] }))
  await settled()
  await one.log.close()
  return { one, outcome }
}

it.each([
  ['exceeds', 4096],
  ['fits in', 65_536],
])(
  'a partly written batch that %s the ring buffer is not rejected while crash recovery could still restore it',
  async (_, ringBytes) => {
    const { one, outcome } = await closedWithPartOfBatch(ringBytes)
    const lastAfterCrash = async (): Promise<number> =>
      (await (await store({}, one.fs.afterCrash(one.fs.effects))).log.load()).lastIndex
    expect(await lastAfterCrash()).toBe(27)
    expect(await Promise.race([outcome, settled()])).toBeUndefined()
    one.fs.hook = undefined
    await one.clock.pass(1000)
    expect(await outcome).toBe('NO_SPACE')
    expect(await lastAfterCrash()).toBe(26)
  },
)
