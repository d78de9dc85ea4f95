// A store of sorted ranges that grows under constant writes, and then the same writes on 16 hash shards. The two cannot
// alternate, since splits would catch up in the pauses.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { quorateAddresses, startQuorate } from './durable-puts/quorate.ts'
import { Load } from './growth/load.ts'
import { resize } from './growth/resize.ts'
import { record } from './record.ts'

const { values } = parseArgs({
  options: {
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
const { state, keys, profile } = values
const [port, valueBytes] = [Number(values.port), Number(values['value-bytes'])]

const results: Record<string, unknown> = { valueBytes }
function report(name: string, result: unknown): void {
  console.log(name, JSON.stringify((results[name] = result)))
}

for (const shards of values.shards.split(',')) {
  const data = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
  const hosts = await startQuorate(data, port, {
    consensus: 'raft',
    state,
    shards: shards === 'auto' ? shards : Number(shards),
    execArgv: profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profile}`],
  })
  try {
    const load = new Load(hosts.client, keys === 'random', valueBytes)
    const megabytes = Number((shards !== 'auto' && values['hash-megabytes']) || values.megabytes)
    const isFull = (): boolean => load.count * valueBytes >= megabytes * 1e6
    report(shards, { megabytes, ...(await load.run(WRITERS, isFull)) })
    if (shards !== 'auto') continue
    const joining = { data, state, cluster: 'bench', join: quorateAddresses(port)[0] as string }
    if (values.resize) report('resize', await resize(hosts.client, load, joining))
    report('keysReadBack', await load.readBack())
  } finally {
    await hosts.stop()
    rmSync(data, { recursive: true, force: true })
  }
}
record(`growth-${state}-${keys}`, results)
