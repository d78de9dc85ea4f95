// chaos: a cluster of real processes under faults from a seed, and a check of all that its clients saw.
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import { randomSeed } from '@quorate/core/internal'
import { kv, renderHtml, writeNdjson } from '@quorate/linearizability'
import { sqliteDriver } from '@quorate/storage-sqlite'
import type { Finding } from '../../dev/chaos/checks.ts'
import { checkHistory, linearizablePart } from '../../dev/chaos/checks.ts'
import { reportPage } from '../../dev/chaos/page.ts'
import { LOOPBACK } from '../../dev/chaos/proxy.ts'
import type { ChaosRun, RunOptions } from '../../dev/chaos/run.ts'
import { runChaos } from '../../dev/chaos/run.ts'
import type { FaultKind } from '../../dev/chaos/schedule.ts'
import { faultKinds } from '../../dev/chaos/schedule.ts'
import { consensusChoices } from '../../host/choices.ts'
import { checkPorts, planHosts } from '../../dev/supervisor/local-cluster.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { unwritable } from '../../output/output-error.ts'
import type { OutputOptions } from '../../output/report.ts'
import { counted, printNote, printResult, table } from '../../output/report.ts'
import { untilStopped } from '../../process/until-stopped.ts'
import { integer, integerOr, withOutput } from '../options/options.ts'

/** The history is checked in memory. */
const CALLS_MAX = 1_000_000
/** Windows cannot pause a process by a signal. */
const POSSIBLE = faultKinds.filter((kind) => kind !== 'pause' || process.platform !== 'win32')
/** With a swap or a reshard, a run would no longer test only the choices of `--consensus` and `--shards`. */
const DEFAULT_FAULTS = POSSIBLE.filter((kind) => kind !== 'swap' && kind !== 'reshard')
const REPEATED = [
  'seed',
  'consensus',
  'storage',
  'seconds',
  'nodes',
  'shards',
  'replicas',
  'clients',
  'rate',
  'faults',
] as const
const ENDS = {
  violated: { headline: 'a guarantee is violated', exit: 'failed' },
  undecided: { headline: 'not every guarantee could be checked', exit: 'unknown' },
  holds: { headline: 'all guarantees hold', exit: 'ok' },
} as const

interface ChaosOptions
  extends OutputOptions, Omit<RunOptions, 'cli' | 'planned' | 'signal' | 'onFault'> {
  readonly nodes: number
  readonly port: number
}

export function addChaos(program: Command): void {
  const description =
    'run a new cluster on this machine under faults, and check its guarantees; exit code 1 if one is violated'
  withOutput(program.command('chaos').description(description))
    .addOption(
      new Option('--consensus <name>', 'the algorithm')
        .choices(Object.keys(consensusChoices))
        .default('raft'),
    )
    .addOption(
      new Option('--storage <name>', 'the storage').choices(['fs', 'sqlite']).default('fs'),
    )
    .option('--seconds <count>', 'how long faults are injected', integer(1, 86_400), 60)
    .addOption(
      new Option('--seed <seed>', 'the seed of faults and calls')
        .argParser(integer(0, 2 ** 32 - 1))
        .default(randomSeed(), 'a random one'),
    )
    .addOption(
      new Option(
        '--faults <list>',
        'the kinds of faults, separated by commas; add swap to change the algorithm, or reshard to change the number of shards',
      )
        .argParser(parseFaults)
        .default(DEFAULT_FAULTS, DEFAULT_FAULTS.join(',')),
    )
    .option('--nodes <count>', 'hosts', integer(3, 9), 3)
    .option(
      '--shards <count>',
      'hash shards, or auto: ranges that are split and merged during the run',
      integerOr('auto', 1, 256),
      4,
    )
    .option('--replicas <count>', 'the initial replication factor', integer(1, 9), 3)
    .option('--clients <count>', 'clients, each with one call at a time', integer(1, 64), 9)
    .option('--rate <count>', 'most calls per second of all clients', integer(1, 100_000), 250)
    .option(
      '--recovery <seconds>',
      'how long recovery may take after the last fault',
      integer(1, 3_600),
      120,
    )
    .option(
      '--port <port>',
      'the first client port; connections between hosts use ports 100 above',
      integer(1_024, 65_000),
      7_601,
    )
    .option(
      '--out <directory>',
      'a new or empty directory for the report, logs and data (default: chaos-SEED)',
    )
    .action((given: Omit<ChaosOptions, 'out'> & { readonly out?: string }) =>
      chaos({ ...given, out: resolve(given.out ?? `chaos-${given.seed}`) }),
    )
}

function parseFaults(text: string): readonly FaultKind[] {
  return text.split(',').map((name) => {
    const kind = POSSIBLE.find((one) => one === name.trim())
    if (kind === undefined)
      throw new InvalidArgumentError(`It takes some of ${POSSIBLE.join(',')}.`)
    return kind
  })
}

async function chaos(options: ChaosOptions): Promise<void> {
  if (options.seconds * options.rate > CALLS_MAX) {
    throw new CommandEnd('usage', `a run has at most ${CALLS_MAX} calls: lower --seconds or --rate`)
  }
  if (options.replicas > options.nodes) {
    throw new CommandEnd('usage', 'each replica needs a host: lower --replicas or raise --nodes')
  }
  if (options.shards === 'auto' && options.faults.includes('reshard')) {
    throw new CommandEnd('usage', 'the fault reshard needs hash shards: give --shards a number')
  }
  // Reports a missing driver here, and not in the log of each host.
  if (options.storage === 'sqlite') sqliteDriver()
  const planned = planHosts(options.nodes + 1, options.port)
  await checkPorts(planned, LOOPBACK)
  await makeEmptyDirectory(options.out)
  const note = (line: string): void => void (options.json === true || printNote(line))
  note(
    `seed ${options.seed}, ${options.seconds} s, logs in ${options.out}; ctrl-C ends the faults early`,
  )
  const interrupted = new AbortController()
  const interrupt = (): void => interrupted.abort()
  untilStopped().then(interrupt, interrupt)
  const run = await runChaos({
    ...options,
    // In the directory of the bundled module.
    cli: fileURLToPath(new URL('./cli.js', import.meta.url)),
    planned,
    signal: interrupted.signal,
    onFault: ({ startMs, description }) =>
      note(`${(startMs / 1_000).toFixed(1).padStart(7)} s  ${description}`),
  })
  await report(run, options).catch((error: unknown) => {
    throw unwritable(options.out, error)
  })
}

async function makeEmptyDirectory(path: string): Promise<void> {
  await mkdir(path, { recursive: true }).catch((error: unknown) => {
    throw unwritable(path, error)
  })
  if ((await readdir(path)).length === 0) return
  throw new CommandEnd('config', `${path} is not empty: remove it, or choose another --out`)
}

async function report(run: ChaosRun, options: ChaosOptions): Promise<void> {
  const { out, seed } = options
  const { search, findings: ofHistory } = checkHistory(run)
  const findings = [...ofHistory, ...run.findings]
  const verdict = worstOf(findings)
  const { headline, exit } = ENDS[verdict]
  const command = `quorate chaos ${REPEATED.map((name) => `--${name} ${String(options[name])}`).join(' ')}`
  const page = join(out, 'report.html')
  const { faults, operations, lists, transactions } = run
  if (verdict !== 'violated') await rm(join(out, 'data'), { recursive: true, force: true })
  await writeFile(page, reportPage(run, { headline, command, findings }))
  await writeFile(join(out, 'linearizability.html'), renderHtml(kv(), search))
  await writeFile(
    join(out, 'history.ndjson'),
    writeNdjson(linearizablePart(operations), { model: 'kv' }),
  )
  for (const [name, calls] of Object.entries({ calls: operations, transactions: lists })) {
    await writeFile(
      join(out, `${name}.ndjson`),
      calls.map((one) => `${JSON.stringify(one)}\n`).join(''),
    )
  }
  // After the files, because a closed pipe ends the process.
  printResult(
    options,
    { verdict, seed, calls: operations.length, findings, faults, transactions, report: page },
    () => [
      table([
        ['guarantee', 'verdict', 'checked'],
        ...findings.map((one) => [one.guarantee, one.verdict, String(one.checked)]),
      ]),
      ...findings.flatMap(({ violations }) => violations.map((line) => `  ${line}`)),
      '',
      `${headline}: ${counted(operations.length, 'call')}, ${counted(faults.length, 'fault')}, seed ${seed}`,
      `report: ${page}`,
    ],
  )
  if (exit !== 'ok') throw new CommandEnd(exit)
}

function worstOf(findings: readonly Finding[]): Finding['verdict'] {
  const verdicts = new Set(findings.map(({ verdict }) => verdict))
  if (verdicts.has('violated')) return 'violated'
  return verdicts.has('undecided') ? 'undecided' : 'holds'
}
