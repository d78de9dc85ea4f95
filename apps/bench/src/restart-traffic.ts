// How much 1,000 queries per second prolong a restart with 60 MB: for records and keys, from embedded and remote callers,
// on one host and on three. Every host and the remote caller have their own process, and starts with and without traffic
// alternate. A start is over when every shard has answered the caller.
//
//   bench restart-traffic [--rounds 2] [--megabytes 60] [--rate 1000] [--only records/remote/3]
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts } from './free-ports.ts'
import { median, record, round } from './record.ts'
import { runPart } from './restart/traffic.ts'
import type { Part } from './restart/traffic.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '2' },
    megabytes: { type: 'string', default: '60' },
    rate: { type: 'string', default: '1000' },
    only: { type: 'string', default: '' },
    part: { type: 'string' },
  },
})

type Setup = Omit<Part, 'host' | 'task' | 'rate'>

let running: ChildProcess[] = []

function start(setup: Setup, part: Partial<Part>): ChildProcess {
  return fork(import.meta.filename, ['--part', JSON.stringify({ ...setup, ...part })])
}

async function kill(children: readonly ChildProcess[]): Promise<void> {
  await Promise.all(
    children.filter((child) => child.kill('SIGKILL')).map((one) => once(one, 'exit')),
  )
}

async function reportOf(child: ChildProcess): Promise<void> {
  const ended = once(child, 'exit').then(() => Promise.reject(new Error('a process has failed')))
  await Promise.race([once(child, 'message'), ended])
}

/** Replaces all hosts, and resolves with the seconds until the task is done. Host 0 is the embedded caller. */
async function run(setup: Setup, task: Part['task'], rate = 0, isRemote = false): Promise<number> {
  const remote = isRemote ? start(setup, { task, rate }) : undefined
  // A remote caller is connected before the hosts stop.
  if (remote !== undefined) await reportOf(remote)
  await kill(running)
  const beganMs = performance.now()
  remote?.send('query')
  running = setup.ports.map((_, host) =>
    start(setup, { host, ...(host === 0 && !isRemote && { task, rate }) }),
  )
  await reportOf(remote ?? running[0]!)
  const seconds = (performance.now() - beganMs) / 1_000
  if (remote !== undefined) await kill([remote])
  return seconds
}

async function fill(setup: Setup): Promise<void> {
  await run(setup, 'fill')
  for (const host of running) host.send('snapshot')
  await Promise.all(running.map(reportOf))
}

async function measure(setup: Setup, isRemote: boolean): Promise<object> {
  const [quiet, busy]: [number[], number[]] = [[], []]
  for (let turn = 0; turn < Number(values.rounds); turn++)
    for (const side of turn % 2 === 0 ? [quiet, busy] : [busy, quiet])
      side.push(await run(setup, 'query', side === busy ? Number(values.rate) : 0, isRemote))
  return {
    quietSeconds: round(median(quiet)),
    busySeconds: round(median(busy)),
    ratio: round(median(busy.map((seconds, turn) => seconds / quiet[turn]!))),
  }
}

async function compare(directory: string): Promise<Record<string, object>> {
  const results: Record<string, object> = {}
  for (const kind of ['records', 'keys'] as const)
    for (const hosts of [1, 3]) {
      const nameOf = (caller: string): string => `${kind}/${caller}/${hosts}`
      const callers = ['embedded', 'remote'].filter((one) => nameOf(one).match(values.only))
      if (callers.length === 0) continue
      const data = join(directory, `${kind}-${hosts}`)
      const setup = {
        kind,
        data,
        megabytes: Number(values.megabytes),
        ports: await freePorts(hosts),
      }
      await fill(setup)
      for (const caller of callers) {
        results[nameOf(caller)] = await measure(setup, caller === 'remote')
        console.error(nameOf(caller), results[nameOf(caller)])
      }
    }
  return results
}

if (values.part === undefined) {
  const directory = mkdtempSync(join(tmpdir(), 'restart-traffic-'))
  try {
    record('restart-traffic', { ...values, cases: await compare(directory) })
  } finally {
    await kill(running)
    rmSync(directory, { recursive: true, force: true })
  }
} else await runPart(JSON.parse(values.part) as Part)
