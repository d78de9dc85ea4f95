// A reshard waits for the last host and client of release 0.5.0, and then keeps that release off its data.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import * as current from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_5_0 } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const CALL = { timeoutMs: 60_000 }
const POLL = { timeout: 60_000 }
const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at}`)

function tallyOf({ defineStore }: typeof current) {
  return defineStore({
    name: 'tally',
    shards: 2,
    perKey: { count: 0 },
    commands: { add: (state) => ++state.count },
  })
}

const currentTally = tallyOf(current)

// Without git history, the release cannot be built. Of two hosts, only a has the shard map.
test.skipIf(!hasReleases()).each([
  ['a', 'b'],
  ['b', 'a'],
])(
  'a reshard is refused until host %s and the clients are upgraded',
  { timeout: 300_000 },
  async (oldId, newId) => {
    const released = (await import((await buildRelease(V0_5_0)).library)) as typeof current
    const releasedTally = tallyOf(released)
    const data = await mkdtemp(join(tmpdir(), 'quorate-reshard-'))
    const [a, b, clients] = await freePorts(3)
    const url = `ws://127.0.0.1:${clients}`
    const open = (release: typeof current, id: string): Promise<current.RunningStore> =>
      release.openStore({
        id,
        data,
        peers: { a: `ws://127.0.0.1:${a}`, b: `ws://127.0.0.1:${b}` },
        shards: 2,
        stores: [release === current ? currentTally : releasedTally],
        host: { logger: silentLogger },
        ...(id === newId && { clients }),
      })
    const stores = await Promise.all([open(current, newId), open(released, oldId)])
    const callers: { close(): unknown }[] = []
    onTestFinished(async () => {
      await Promise.all([...callers, ...stores].map(async (part) => part.close()))
      await rm(data, { recursive: true, force: true })
    })
    const [{ kv }] = stores
    const oldKeys = await released.connect(url)
    const oldTally = await released.connectStore(releasedTally, url)
    callers.push(oldKeys, oldTally)
    for (const key of KEYS) {
      await oldKeys.increment(key, 1, CALL)
      await oldTally.key(key, CALL).add()
    }
    const refusals = (force: boolean): Promise<string[]> =>
      Promise.all(
        [{}, { store: 'tally' }].map((what) =>
          kv.admin.reshard!(4, { ...what, force }).then(String, String),
        ),
      )
    const both = (text: string): unknown[] =>
      [0, 1].map(() => expect.stringContaining(text) as unknown)
    await expect.poll(() => refusals(true), POLL).toEqual(both('runs an earlier release'))

    await stores[1].close()
    stores[1] = await open(current, oldId)
    await stores[1].ready(CALL)
    await expect.poll(() => refusals(false), POLL).toEqual(both('client(s) of an earlier release'))

    await kv.admin.reshard!(4, { force: true })
    await kv.admin.reshard!(4, { force: true, store: 'tally' })
    const steps = async () =>
      (await kv.admin.placement()).reshards?.map(({ floors }) => floors.length)
    await expect.poll(steps, POLL).toEqual([2, 2])
    const tally = stores[0].use(currentTally)
    for (const key of KEYS) {
      const refusal = { code: 'WIRE_VERSION_MISMATCH' }
      await expect(oldKeys.increment(key)).rejects.toMatchObject(refusal)
      await expect(oldTally.key(key).add()).rejects.toMatchObject(refusal)
      expect([Number(await kv.increment(key)), await tally.key(key).add()]).toEqual([2, 2])
    }

    await stores[1].close()
    const downgrade = async (): Promise<void> => {
      stores[1] = await open(released, oldId)
      await stores[1].ready({ timeoutMs: 5_000 })
    }
    await expect(downgrade()).rejects.toMatchObject({ name: 'QuorateError' })
    await stores[1].close()
    stores[1] = await open(current, oldId)
    for (const key of KEYS) {
      const counts = [await kv.increment(key, 1, CALL), await tally.key(key, CALL).add()]
      expect(counts.map(Number)).toEqual([3, 3])
    }
  },
)
