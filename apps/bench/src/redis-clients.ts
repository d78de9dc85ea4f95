// What Redis clients get: redis-benchmark's SET and GET through `quorate serve --redis`, beside a Redis that
// syncs every write as well. One process and one disk each, in turn in one run. `--requests` counts pipelines.
//
//   bench redis-clients [--requests 15000] [--rounds 3] [--port 17600] [--dir DIRECTORY]
import type { ChildProcess } from 'node:child_process'
import { execFile, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs, promisify } from 'node:util'
import { stopChildren } from './durable-puts/etcd.ts'
import { median, record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    requests: { type: 'string', default: '15000' },
    rounds: { type: 'string', default: '3' },
    port: { type: 'string', default: '17600' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const port = Number(values.port)
const CLIENTS = 50
const PIPELINES = [1, 16]

interface Rates {
  readonly pipeline: number
  readonly set: number
  readonly get: number
}

async function startQuorate(directory: string, shards: string): Promise<ChildProcess> {
  const cli = fileURLToPath(new URL('bin/quorate.mjs', import.meta.resolve('quorate/package.json')))
  const ports = ['--client-port', String(port + 1), '--peer-port', String(port + 2)]
  const options = [
    'serve',
    '--shards',
    shards,
    '--redis',
    String(port),
    '--data',
    directory,
    ...ports,
  ]
  const child = fork(cli, options, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'], execArgv: [] })
  await once(child, 'message')
  return child
}

async function startRedis(directory: string): Promise<ChildProcess> {
  const durable = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always']
  const options = ['--port', String(port), '--bind', '127.0.0.1', '--dir', directory, ...durable]
  const child = spawn('redis-server', options, { stdio: ['ignore', 'pipe', 'inherit'] })
  for await (const chunk of child.stdout) {
    if (/ready to accept connections/i.test(String(chunk))) break
  }
  return child
}

/** Runs redis-benchmark with each length of a pipeline. */
async function measure(start: (directory: string) => Promise<ChildProcess>): Promise<Rates[]> {
  const directory = await mkdtemp(join(values.dir, 'quorate-bench-'))
  const child = await start(directory)
  try {
    const target = ['-p', String(port), '-r', '10000', '-d', '256', '--csv']
    const rates: Rates[] = []
    for (const pipeline of PIPELINES) {
      const load = [
        '-n',
        String(Number(values.requests) * pipeline),
        '-c',
        String(CLIENTS),
        '-P',
        String(pipeline),
      ]
      const options = [...target, '-t', 'set,get']
      // The first run creates the keys and warms up the JIT compiler.
      await promisify(execFile)('redis-benchmark', [...options, ...load])
      const { stdout } = await promisify(execFile)('redis-benchmark', [...options, ...load])
      const rate = (name: string): number =>
        Number(new RegExp(`"${name}","([\\d.]+)"`).exec(stdout)?.[1])
      rates.push({ pipeline, set: rate('SET'), get: rate('GET') })
    }
    return rates
  } finally {
    await stopChildren([child])
    await rm(directory, { recursive: true, force: true })
  }
}

const ours: Rates[][] = []
const auto: Rates[][] = []
const theirs: Rates[][] = []
for (let turn = 0; turn < Number(values.rounds); turn++) {
  ours.push(await measure((directory) => startQuorate(directory, '16')))
  auto.push(await measure((directory) => startQuorate(directory, 'auto')))
  theirs.push(await measure(startRedis))
}
const rows = PIPELINES.flatMap((pipeline, at) =>
  (['set', 'get'] as const).map((command) => {
    const rate = (rounds: Rates[][]): number =>
      round(median(rounds.map((rates) => (rates[at] as Rates)[command])))
    return { command, pipeline, quorate: rate(ours), autoShards: rate(auto), redis: rate(theirs) }
  }),
)
console.table(rows)
record('redis-clients', { clients: CLIENTS, valueBytes: 256, rounds: ours.length, rows })
