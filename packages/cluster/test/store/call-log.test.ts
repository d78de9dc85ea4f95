// The log line of a slow call, and the latency series of each function.
import { QuorateError, silentLogger } from '@quorate/core'
import { prometheusMetrics } from '@quorate/runtime'
import { expect, test, vi } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { CallLog } from '../../src/store/call-log.ts'
import { listenerOf, shardOf, simulated } from '../support/world.ts'

const HOSTS = ['a', 'b', 'c']
const notes = defineStore({
  name: 'notes',
  shards: 1,
  perKey: { text: '' },
  commands: { set: (note, text: string) => void (note.text = text) },
  queries: { text: (note) => note.text },
})

async function open(cluster: Cluster) {
  const store = hostStore(cluster, notes)
  await serveStores({ cluster, stores: [store], listener: listenerOf(cluster) })
  return store
}

test('embedded clients, remote clients and their hosts log a slow call without its key or arguments', () =>
  simulated(open, async ({ on, sim, pass }) => {
    await on('a').part.key('k').set('')
    await pass(15_000)
    const { clock, random, dialer } = sim.client('client')
    const logger = { ...silentLogger, warn: vi.fn<(...line: unknown[]) => void>() }
    const remote = await connectStore(notes, 'b', { clock, random, dialer, logger })
    await remote.key('k').set('')
    for (const id of HOSTS) {
      const { program } = shardOf(on(id).part)
      const submit = program.submit.bind(program)
      vi.spyOn(program, 'submit').mockImplementation(async (...given) => {
        await pass(1_200)
        return submit(...given)
      })
    }
    const ofHosts = ['a', 'b'].map((id) => vi.spyOn(on(id).cluster.host.logger, 'warn'))
    await Promise.all([on('a').part, remote].map((client) => client.key('secret').set('secret')))
    const fields = { alarm: 'slow', store: 'notes', function: 'set', shard: 0, suppressed: 0 }
    for (const { mock } of [logger.warn, ...ofHosts])
      expect(mock.calls).toEqual([[{ ...fields, ms: expect.any(Number) as number }, 'slow call']])
    await remote.close()
  }))

test('each function has one line in ten seconds, and a series only if the definition has it', () => {
  let nowMs = 0
  const [metrics, warn] = [prometheusMetrics(), vi.fn<(...line: unknown[]) => void>()]
  const context = { clock: { now: () => nowMs }, logger: { ...silentLogger, warn }, metrics }
  const log = new CallLog(context, {
    name: 'notes',
    program: { commands: { set: 0 }, queries: {} },
  })
  const call = (name: string, ms: number, error?: Error): void =>
    log.ended({ name }, 0, (nowMs += ms) - ms, error)
  for (const name of ['invented', 'constructor', 'set', 'set', 'set']) call(name, 2_000)
  call('set', 999)
  call('set', 10_000, new QuorateError('TIMEOUT', 'key "secret"'))
  expect(warn.mock.calls.map(([fields]) => fields)).toMatchObject([
    { function: 'set', ms: 2_000, suppressed: 0 },
    { function: 'set', ms: 10_000, suppressed: 2, code: 'TIMEOUT' },
  ])
  expect(metrics.text().match(/^quorate_store_call_seconds_count.*/gm)).toEqual([
    expect.stringMatching(/function="set".* 5$/),
  ])
})
