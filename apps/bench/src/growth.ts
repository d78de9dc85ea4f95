// A store of sorted ranges that grows and splits: its latency at a fixed rate, then a new store's throughput at saturation,
// then that of 16 hash shards. The stores cannot alternate, since splits would catch up in the pauses.
//
//   bench growth [--state memory] [--keys random] [--port 27931] [--profile DIRECTORY]
//     fixed rate: [--seconds 120] [--rate 400]
//     saturation: [--megabytes 600] [--hash-megabytes N] [--value-bytes 1000] [--shards auto,16] [--resize]
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import type { KvClient } from '@quorate/kv'
import { quorateAddresses, startQuorate } from './durable-puts/quorate.ts'
import { Load } from './growth/load.ts'
import { resize } from './growth/resize.ts'
import { record } from './record.ts'

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '120' },
    rate: { type: 'string', default: '400' },
    megabytes: { type: 'string', default: '600' },
    'hash-megabytes': { type: 'string' },
    'value-bytes': { type: 'string', default: '1000' },
    state: { type: 'string', default: 'memory' },
    keys: { type: 'string', default: 'random' },
    shards: { type: 'string', default: 'auto,16' },
    resize: { type: 'boolean', default: false },
    profile: { type: 'string' },
    port: { type: 'string', default: '27931' },
  },
})
const WRITERS = 128
const FIXED_RATE_VALUE_BYTES = 4_000
const WARM_UP_SECONDS = 10
const seconds = checkInteger('--seconds', Number(values.seconds), 0)
const rate = checkInteger('--rate', Number(values.rate), 1)
const { state, keys, profile } = values
const [port, valueBytes] = [Number(values.port), Number(values['value-bytes'])]

const results: Record<string, unknown> = { valueBytes }
function report(name: string, result: unknown): void {
  console.log(name, JSON.stringify((results[name] = result)))
}

async function withCluster(
  shards: string,
  measure: (kv: KvClient, data: string) => Promise<void>,
): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
  const hosts = await startQuorate(data, port, {
    consensus: 'raft',
    state,
    shards: shards === 'auto' ? shards : Number(shards),
    execArgv: profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profile}`],
  })
  try {
    await measure(hosts.client, data)
  } finally {
    await hosts.stop()
    rmSync(data, { recursive: true, force: true })
  }
}

async function measureLatency(kv: KvClient): Promise<void> {
  const load = new Load(kv, keys === 'random', FIXED_RATE_VALUE_BYTES)
  await load.runAtRate(rate, Math.min(seconds, WARM_UP_SECONDS))
  const observed = await load.runAtRate(rate, seconds)
  const keysReadBack = await load.readBack()
  report('fixedRate', { rate, valueBytes: FIXED_RATE_VALUE_BYTES, ...observed, keysReadBack })
}

async function saturate(shards: string, kv: KvClient, data: string): Promise<void> {
  const load = new Load(kv, keys === 'random', valueBytes)
  const megabytes = Number((shards !== 'auto' && values['hash-megabytes']) || values.megabytes)
  const isFull = (): boolean => load.count * valueBytes >= megabytes * 1e6
  report(shards, { megabytes, ...(await load.run(WRITERS, isFull)) })
  if (shards !== 'auto') return
  const joining = { data, state, cluster: 'bench', join: quorateAddresses(port)[0] as string }
  if (values.resize) report('resize', await resize(kv, load, joining))
  report('keysReadBack', await load.readBack())
}

if (seconds > 0) await withCluster('auto', measureLatency)
if (Number(values.megabytes) !== 0) {
  for (const shards of values.shards.split(','))
    await withCluster(shards, (kv, data) => saturate(shards, kv, data))
}
record(`growth-${state}-${keys}`, results)
