// Hosts on a busy machine replace their disks in turn. Each restart outlasts the default timeout of a call, so any
// group that the other two hosts do not serve makes a call fail.
import { createRandom } from '@quorate/core'
import type { Clock, Random, Transport } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { expect, test } from 'vitest'
import { defineStore } from '../../src/index.ts'
import { manualStores } from './manual-stores.ts'

const HOSTS = ['a', 'b', 'c']
const FIRST_SEED = Number(process.env['SIM_FIRST_SEED'] ?? 1)
const SEEDS = Array.from(
  { length: Number(process.env['ROLLING_SEEDS'] ?? 20) },
  (_, at) => FIRST_SEED + at,
)
const RESTART_MS = 12_000
/** With stalls as long as the election timeout, leaders step down, and two voters can split their votes for seconds. */
const STALL_MS = 400
const counter = defineStore({
  name: 'counter',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (state) => ++state.count },
})

/** Reads its connections late, in order: mostly by milliseconds, and now and then by up to `STALL_MS`. */
function busy(transport: Transport, clock: Clock, random: Random): Transport {
  const start = transport.start.bind(transport)
  const waiting: (() => void)[] = []
  const later = (event: () => void): void => {
    if (waiting.push(event) > 1) return
    clock.setTimer(random.below(random.below(25) === 0 ? STALL_MS : 40), () => {
      for (const each of waiting.splice(0)) each()
    })
  }
  transport.start = (context, handlers) =>
    start(context, {
      ...handlers,
      onFrame: (from, frame) => later(() => handlers.onFrame(from, frame)),
      onPeer: (peer, state) => later(() => handlers.onPeer(peer, state)),
      onGone: (peer) => later(() => handlers.onGone?.(peer)),
    })
  return transport
}

test.for(SEEDS)(
  'no call fails while busy hosts replace their disks in turn, seed %i',
  async (seed) => {
    const { clock, network, disks, run, start, on } = manualStores(HOSTS)
    const random = createRandom(seed)
    const open = (id: string, rejoin: boolean) =>
      start(id, { stores: [counter], rejoin, transport: busy(network.transport(), clock, random) })
    const allReady = () => run(Promise.all(HOSTS.map((id) => on(id).ready())))
    for (const id of HOSTS) await open(id, false)
    await allReady()
    const failures: string[] = []
    let added = 0
    for (const replaced of HOSTS) {
      let isReplacing = true
      const call = async (id: string): Promise<void> => {
        const [store, key] = [on(id), `key/${random.below(8)}`]
        await Promise.all([store.kv.put(key, id), store.use(counter).key('all').add()])
        added++
      }
      const traffic = HOSTS.filter((id) => id !== replaced).map(async (id) => {
        while (isReplacing) {
          await call(id).catch((error: Error) => failures.push(`${replaced}: ${error.message}`))
          await sleep(clock, 300)
        }
      })
      await run(on(replaced).close())
      await run(sleep(clock, RESTART_MS))
      disks.delete(replaced)
      await open(replaced, true)
      await allReady()
      isReplacing = false
      await run(Promise.all(traffic))
    }
    expect(failures).toEqual([])
    expect(await run(on('a').use(counter).key('all').add())).toBe(added + 1)
  },
)
