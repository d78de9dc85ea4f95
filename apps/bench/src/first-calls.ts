// What a new user waits for: starting a process, the first put to a new store, and topic appends beside puts.
//
//   bench first-calls [--parts start,open,topics] [--rounds 9] [--seconds 0.4] [--dir DIRECTORY]
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs, promisify } from 'node:util'
import { openStore } from 'quorate'
import { timedLoop } from './durable-puts/load.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

type Trials = Readonly<Record<string, () => Promise<number>>>

const LIBRARY = JSON.stringify(import.meta.resolve('quorate'))
const COMMAND = fileURLToPath(
  new URL('bin/quorate.mjs', import.meta.resolve('quorate/package.json')),
)
const PARTS = { start: processStarts, open: firstPuts, topics: appends }

const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: 'start,open,topics' },
    rounds: { type: 'string', default: '9' },
    seconds: { type: 'string', default: '0.4' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const settings = { rounds: Number(values.rounds), seconds: Number(values.seconds) }
const parts = values.parts.split(',').map((part) => {
  if (Object.hasOwn(PARTS, part)) return PARTS[part as keyof typeof PARTS]
  throw new Error(`--parts must name start, open or topics, got "${part}"`)
})
const root = await mkdtemp(join(values.dir, 'quorate-bench-'))
const newDirectory = (): Promise<string> => mkdtemp(join(root, 'store-'))

/** One row per trial, with its ratio to the first trial. The first run of each is not counted. */
async function compare(unit: string, trials: Trials): Promise<object[]> {
  const [names, runs] = [Object.keys(trials), Object.values(trials)]
  for (const run of runs) await run()
  const slices = await alternate(runs, settings.rounds, async (run) => ({ figure: await run() }))
  return slices.map((own, at) => ({
    name: names[at],
    median: round(median(own.map(({ figure }) => figure))),
    unit,
    ...(at > 0 && { ratio: ratio(own, slices[0]!, 'figure'), ratioTo: names[0] }),
  }))
}

async function processMs(...args: string[]): Promise<number> {
  const startMs = performance.now()
  await promisify(execFile)(process.execPath, args)
  return performance.now() - startMs
}

async function processStarts(): Promise<object[]> {
  await using store = await openStore({ data: await newDirectory(), shards: 'auto', clients: 0 })
  await store.kv.put('key', 'value')
  const programMs = (code: string): Promise<number> => processMs('--input-type=module', '-e', code)
  return await compare('ms', {
    'empty process': () => programMs(''),
    "import 'quorate'": () => programMs(`import ${LIBRARY}`),
    'quorate --help': () => processMs(COMMAND, '--help'),
    'quorate get': () => processMs(COMMAND, 'get', 'key', '--connect', store.clientAddress!),
    // The import leaves the host's code to `openStore`, so only this row includes its compilation.
    'import, open, put and close': async () =>
      programMs(`
        import { openStore } from ${LIBRARY}
        const store = await openStore({ data: ${JSON.stringify(await newDirectory())}, shards: 'auto' })
        await store.kv.put('key', 'value')
        await store.close()`),
  })
}

async function firstPutMs(data: string): Promise<number> {
  const startMs = performance.now()
  await using store = await openStore({ data, shards: 'auto' })
  await store.kv.put('key', 'value')
  return performance.now() - startMs
}

async function firstPuts(): Promise<object[]> {
  const existing = await newDirectory()
  return compare('ms', {
    'reopen and put': () => firstPutMs(existing),
    'open a new store and put': async () => firstPutMs(await newDirectory()),
  })
}

async function appends(): Promise<object[]> {
  await using store = await openStore({ data: await newDirectory(), shards: 'auto', topics: true })
  await store.topics.createTopic('events', { partitions: 1 })
  const value = new Uint8Array(100)
  let puts = 0
  const rows: object[] = []
  for (const callers of [64, 1]) {
    const rateOf = async (call: () => unknown): Promise<number> =>
      (await timedLoop(call, callers, settings.seconds)).perSecond
    const compared = await compare('calls/s', {
      [`puts by ${callers}`]: () => rateOf(() => store.kv.put(`key/${puts++ % 1_000}`, value)),
      [`appends by ${callers}`]: () => rateOf(() => store.topics.append('events', [{ value }])),
    })
    rows.push(...compared)
  }
  return rows
}

try {
  const rows: object[] = []
  for (const part of parts) rows.push(...(await part()))
  console.table(rows)
  // Node parses these certificates at every start, which lowers all ratios to an empty process.
  const hasExtraCertificates = Boolean(process.env['NODE_EXTRA_CA_CERTS'])
  record('first-calls', { ...settings, hasExtraCertificates, rows })
} finally {
  await rm(root, { recursive: true, force: true })
}
